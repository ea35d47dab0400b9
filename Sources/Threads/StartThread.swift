// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc
internal import Synchronization

/// Starts a thread that `top -H` shows by name. Whichever thread starts it, it has the process's file permissions and
/// no higher priority than the process.
///
/// Blocks while no thread can be created, as when an engine's sessions have used up the limit on processes.
/// Foundation's `Thread` would drop the work in silence.
package func startThread(_ name: String, _ body: @escaping @Sendable () -> Void) {
    // The new thread takes over this reference.
    let work = Unmanaged.passRetained(Work(name: name, body: body)).toOpaque()
    var thread = pthread_t()
    while pthread_create(&thread, nil, { Work.run($0) }, work) != 0 {
        if !hasWarned.exchange(true, ordering: .relaxed) {
            let warning = "cannot start a thread; waiting (raise `ulimit -u`, or the container's limit on processes)\n"
            _ = write(STDERR_FILENO, warning, warning.utf8.count)
        }
        usleep(10_000)
    }
    pthread_detach(thread)
}

private let hasWarned = Atomic<Bool>(false)

private final class Work {
    private let name: String
    private let body: @Sendable () -> Void

    init(name: String, body: @escaping @Sendable () -> Void) { (self.name, self.body) = (name, body) }

    static func run(_ reference: UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer? {
        guard let work = reference.map({ Unmanaged<Work>.fromOpaque($0).takeRetainedValue() }) else { return nil }
        bx_thread_begins(work.name)
        work.body()
        return nil
    }
}
