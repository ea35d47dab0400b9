// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Takes the signals that ask a process to end in an ordinary thread instead of a handler: SIGINT, SIGTERM, and the SIGHUP of a
/// terminal that is closed, unless that is ignored as under `nohup`.
///
/// Make it in the first thread before any other starts: the signals are blocked there, and threads inherit that. Programs
/// that are spawned get an empty mask.
package struct SignalWaiter: Sendable {
    private let set: sigset_t

    package init() {
        var hangUp = sigaction()
        sigaction(SIGHUP, nil, &hangUp)
        // Nobody has set a handler yet, so one that is not the default is `SIG_IGN`.
        let numbers = [SIGINT, SIGTERM] + (hangUp.__sigaction_handler.sa_handler == nil ? [SIGHUP] : [])
        var set = sigset_t()
        sigemptyset(&set)
        for number in numbers { sigaddset(&set, number) }
        pthread_sigmask(SIG_BLOCK, &set, nil)
        signal(SIGPIPE, SIG_IGN)
        self.set = set
    }

    /// Blocks until one of the signals comes.
    package func wait() -> Int32 {
        var set = set
        var number: Int32 = 0
        while sigwait(&set, &number) != 0 {}
        return number
    }
}
