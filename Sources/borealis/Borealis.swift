// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Files
internal import Foundation
internal import Glibc
internal import NIOCore
internal import Region

/// The single executable: every process of a deployment runs one of its subcommands.
struct Borealis: ParsableCommand {
    static let version = "0.1.0"

    // Every subcommand states its `commandName`. Deriving the names by reflection took a third of the start-up time.
    static let configuration = CommandConfiguration(
        commandName: "borealis",
        abstract:
            "Unmodified PostgreSQL and MariaDB on log-structured volumes with six copies in three availability zones.",
        discussion: """
            Start a region on this machine with `borealis up`, connect with the psql or mysql command that it prints, \
            and inject failures with `borealis fault`.
            """,
        version: version,
        subcommands: [
            Up.self, Down.self, HostCommand.self, Status.self, Top.self, Instance.self, Failover.self, Fault.self,
            Volume.self, BackupCommand.self, Backtrack.self, Clone.self, Upgrade.self, ProxyRole.self, Env.self,
            AccessKey.self, AuditCommand.self, ActivityCommand.self, Compliance.self, UsageCommand.self, Topic.self,
            PeerCommand.self, Version.self, StorageRole.self, ControlRole.self, EndpointRole.self, FillRole.self,
        ])
}

@main
enum Program {
    /// Every client and engine needs file descriptors, and the default limit is kept low for old programs. The limit
    /// is capped because engines inherit it, and MariaDB allocates memory for as many files as it allows.
    private static let filesMax: rlim_t = 1 << 18

    /// A core dump would put master keys and decrypted pages on the disk. Linux ignores a limit of 0 if it pipes dumps
    /// to a program, but a limit of 1 stops those too.
    private static let noCoreDump: rlim_t = 1

    private static func changeLimit(_ resource: __rlimit_resource, to wanted: rlim_t) {
        let resource = __rlimit_resource_t(resource.rawValue)
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = min(limit.rlim_max, wanted)
        setrlimit(resource, &limit)
    }

    /// Opens /dev/null on any closed standard stream. Otherwise one of our files would get that descriptor and receive
    /// the printed output.
    private static func openStandardStreams() {
        for stream in Int32(0)...2 where fcntl(stream, F_GETFD) < 0 { _ = open("/dev/null", O_RDWR) }
    }

    /// Linux names a process after the path that started it, which for a region's processes is /proc/self/exe.
    private static func nameProcess() {
        let (file, name) = (open("/proc/self/comm", O_WRONLY), "borealis")
        guard file >= 0 else { return }
        _ = write(file, name, name.utf8.count)
        close(file)
    }

    /// NIO's default is one for each core. On a large machine, that would exceed the thread limit that a region accepts.
    private static let httpThreads = 2

    static func main() {
        openStandardStreams()
        // If this is inherited as ignored, Linux reaps children by itself and their exit codes are lost.
        signal(SIGCHLD, SIG_DFL)
        nameProcess()
        changeLimit(RLIMIT_NOFILE, to: filesMax)
        changeLimit(RLIMIT_CORE, to: noCoreDump)
        NIOSingletons.groupLoopCountSuggestion = httpThreads
        do {
            var command = try Borealis.parseAsRoot()
            try command.run()
            try StandardOutput.check()
        } catch let code as ExitCode {
            exit(code.rawValue)
        } catch {
            let code = Borealis.exitCode(for: error)
            if code == .success {
                print(Borealis.fullMessage(for: error))
                exit(0)
            }
            report(error, code: code)
            exit(code.rawValue)
        }
    }

    /// One line that says what is wrong and what to do.
    private static func report(_ error: any Error, code: ExitCode) {
        var text = code == .validationFailure ? Borealis.message(for: error) : "\(error)"
        text = text.split(separator: "\n").joined(separator: " ")
        if code == .validationFailure {
            // The parser's own text ends with: See 'borealis up --help' for more information.
            let help = Borealis.fullMessage(for: error).split(separator: "'").last { $0.hasSuffix(" --help") }
            text += " (see `\(help ?? "borealis --help")`)"
        }
        Terminal.note("error: \(text)")
    }
}

struct Version: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "version", abstract: "Print the version.")

    @Flag(help: "Print JSON.") var json = false

    func run() { print(json ? #"{"version":"\#(Borealis.version)"}"# : "borealis \(Borealis.version)") }
}
