// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Foundation
internal import Glibc
internal import Synchronization

/// What to start: one program, with an environment of its own.
package struct Launch: Sendable {
    package var path: String
    package var arguments: [String]
    package var environment: [String: String]
    package var directory: String?
    /// The account it runs under; nil keeps the caller's.
    package var account: EngineAccount?
    /// stdout and stderr are appended to this file, which with an `account` must not be a link; nil inherits both.
    package var outputFile: String?
    /// A descriptor of this process that the child inherits under the same number.
    package var keptDescriptor: Int32?
    /// SIGKILL when the *thread* that spawned it ends: spawn from one that waits for it.
    package var diesWithParent = true
    /// Out of reach of the terminal's ^C.
    package var newSession = true
    /// `SCHED_BATCH` (sched(7)): on waking, the process does not preempt running ones.
    package var isBatch = false
    /// Runs this process's own executable, even if the file has been replaced or removed. `path` is only its name.
    package var isOwnProgram = false

    package init(path: String, arguments: [String] = [], environment: [String: String] = [:]) {
        self.path = path
        self.arguments = arguments
        self.environment = environment
    }
}

/// A started program, until it is waited for.
package final class ChildProcess: Sendable {
    /// How a process ended.
    package enum Exit: Sendable, Equatable, CustomStringConvertible {
        case code(Int32)
        case signal(Int32)

        package var description: String {
            switch self {
            case .code(let code): "exit code \(code)"
            case .signal(let number): "signal \(number)"
            }
        }
    }

    private static let ownProgram = "/proc/self/exe"

    package let pid: Int32
    /// Nil while the process runs. Guards `signal` against process id reuse.
    private let ended = Mutex<Exit?>(nil)

    private init(pid: pid_t) { self.pid = pid }

    /// Starts a program. Throws when it cannot be executed at all.
    package static func spawn(_ launch: Launch) throws -> ChildProcess {
        guard let file = launch.outputFile else { return try spawn(launch, streams: (-1, -1, -1)) }
        let output = try open(file, for: launch.account)
        defer { close(output) }
        let null = Glibc.open("/dev/null", O_RDONLY | O_CLOEXEC)
        defer { if null >= 0 { close(null) } }
        return try spawn(launch, streams: (null, output, output))
    }

    /// The descriptors for stdin, stdout and stderr; -1 inherits one.
    typealias Streams = (Int32, Int32, Int32)

    static func spawn(_ launch: Launch, streams: Streams) throws -> ChildProcess {
        let pid = withCStrings([launch.path] + launch.arguments) { arguments in
            withCStrings(launch.environment.map { "\($0.key)=\($0.value)" }) { environment in
                start(launch, arguments, environment, streams)
            }
        }
        guard pid > 0 else {
            let code = errno
            let account = launch.account?.name ?? "this account"
            throw EngineError(
                "cannot start \(launch.path): \(Errno.text(code))",
                remedy: code == EAGAIN
                    ? "raise `ulimit -u`, or the container's limit on processes"
                    : "check that it exists and that \(account) may execute it")
        }
        return ChildProcess(pid: pid)
    }

    /// Runs this process's own executable again (exec), keeping its process id, environment and output. Its threads
    /// end, and so do the children that were set to die with them. `path` is only its name.
    package static func become(_ path: String, arguments: [String]) throws -> Never {
        closeDescriptorsOnExec()
        withCStrings([path] + arguments) { _ = execv(ownProgram, $0) }
        throw EngineError(
            "cannot start \(path): \(Errno.text(errno))",
            remedy: "check that it exists and that this account may execute it")
    }

    private static func open(_ file: String, for account: EngineAccount?) throws -> Int32 {
        let flags = O_WRONLY | O_CREAT | O_APPEND
        guard let account else {
            let fd = Glibc.open(file, flags | O_CLOEXEC, 0o600)
            if fd < 0 { throw EngineFile.failure(file) }
            return fd
        }
        let fd = try EngineFile.open(file, flags)
        fchown(fd, uid_t(account.uid), gid_t(account.gid))
        return fd
    }

    /// NIO does not mark its sockets close-on-exec, so the next program would keep their ports.
    private static func closeDescriptorsOnExec() {
        let names = (try? Directory.names(in: "/proc/self/fd")) ?? []
        for fd in names.compactMap({ Int32($0) }) where fd > 2 { _ = fcntl(fd, F_SETFD, FD_CLOEXEC) }
    }

    private typealias CStrings = UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>

    private static func start(_ launch: Launch, _ argv: CStrings, _ envp: CStrings, _ streams: Streams) -> pid_t {
        let program = launch.isOwnProgram ? ownProgram : launch.path
        return program.withCString { path in
            let spawn = { (directory: UnsafePointer<CChar>?) -> pid_t in
                var what = bx_spawn(
                    path: path, argv: UnsafePointer(argv), envp: UnsafePointer(envp), directory: directory,
                    uid: launch.account?.uid ?? -1, gid: launch.account?.gid ?? -1, streams: streams,
                    kept_fd: launch.keptDescriptor ?? -1,
                    die_with_parent: launch.diesWithParent ? 1 : 0, new_session: launch.newSession ? 1 : 0,
                    is_batch: launch.isBatch ? 1 : 0)
                return bx_spawn_process(&what)
            }
            return launch.directory?.withCString { spawn($0) } ?? spawn(nil)
        }
    }

    /// Blocks until the process ends.
    @discardableResult
    package func wait() -> Exit {
        while true {
            if let exit = ended.withLock({ $0 }) { return exit }
            var info = siginfo_t()
            // Wait without reaping, so that the process id cannot be reused before the lock is held.
            let found = waitid(P_PID, id_t(pid), &info, WEXITED | WNOWAIT)
            if found != 0 && errno == EINTR { continue }
            return ended.withLock { reap(&$0) }
        }
    }

    /// The exit status, or nil while the process runs. Does not block.
    package func poll() -> Exit? {
        ended.withLock { exit in
            if let exit { return exit }
            var status: Int32 = 0
            guard waitpid(pid, &status, WNOHANG) == pid else { return nil }
            exit = Self.decode(status)
            return exit
        }
    }

    private func reap(_ exit: inout Exit?) -> Exit {
        if let exit { return exit }
        var status: Int32 = 0
        var reaped: pid_t
        repeat { reaped = waitpid(pid, &status, 0) } while reaped < 0 && errno == EINTR
        let decoded = reaped == pid ? Self.decode(status) : Exit.code(-1)
        exit = decoded
        return decoded
    }

    private static func decode(_ status: Int32) -> Exit {
        status & 0x7f == 0 ? .code(status >> 8 & 0xff) : .signal(status & 0x7f)
    }

    /// Whether the process has installed a handler for a signal: proc_pid_status(5).
    package func handles(_ number: Int32) -> Bool {
        let line = KernelFile.text("/proc/\(pid)/status").split(separator: "\n").first { $0.hasPrefix("SigCgt:") }
        let mask = line?.split(separator: "\t").last.flatMap { UInt64($0, radix: 16) } ?? 0
        return mask & 1 << (number - 1) != 0
    }

    /// Sends a signal unless the process has ended.
    package func signal(_ number: Int32) {
        ended.withLock { if $0 == nil { _ = kill(pid, number) } }
    }
}

/// Calls `body` with a NULL-terminated array of C strings.
private func withCStrings<R>(
    _ strings: [String], _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> R
) -> R {
    var pointers: [UnsafeMutablePointer<CChar>?] = strings.map { strdup($0) }
    pointers.append(nil)
    defer { for pointer in pointers { free(pointer) } }
    return pointers.withUnsafeMutableBufferPointer { buffer in
        guard let base = buffer.baseAddress else { preconditionFailure("the array holds at least the terminator") }
        return body(base)
    }
}
