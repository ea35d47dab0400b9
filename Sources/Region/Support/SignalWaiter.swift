// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Synchronization

/// Receives termination signals on an ordinary thread instead of in a handler: SIGINT, SIGTERM, and the SIGHUP of a
/// closed terminal, unless that is ignored as under `nohup`.
///
/// Create it on the first thread before any other starts: it blocks the signals, and new threads inherit the mask.
/// Spawned programs get an empty mask.
package struct SignalWaiter: Sendable {
    private static let isStopping = Atomic(false)
    private let set: sigset_t

    package init() {
        var hangUp = sigaction()
        sigaction(SIGHUP, nil, &hangUp)
        // No handler has been installed yet, so any non-default disposition is `SIG_IGN`.
        self.init(only: [SIGINT, SIGTERM] + (hangUp.__sigaction_handler.sa_handler == nil ? [SIGHUP] : []))
    }

    /// Receives these signals instead, even if they are ignored. `requestStop` is not for such a process.
    package init(only numbers: [Int32]) {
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
        Self.isStopping.store(true, ordering: .relaxed)
        return number
    }

    /// Wakes this process's waiter, unless it is already shutting down. A second signal would abort the shutdown.
    static func requestStop() {
        if !isStopping.exchange(true, ordering: .relaxed) { kill(getpid(), SIGTERM) }
    }
}
