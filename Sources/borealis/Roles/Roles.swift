// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Glibc
internal import Logging
internal import Region

/// A storage process, started by the supervisor, or by hand on a machine of its own.
struct StorageRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "storage", abstract: "Run storage nodes from a configuration file.", shouldDisplay: false)

    @Option(help: ArgumentHelp("The process's configuration.", valueName: "file")) var config: String

    func run() throws { try RoleCommand.run(config) }
}

/// An instance's process: its driver and its engine.
struct InstanceRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "run", abstract: "Run DB instances from a configuration file.", shouldDisplay: false)

    @Option(help: ArgumentHelp("The process's configuration.", valueName: "file")) var config: String?

    func run() throws {
        // Reached by `borealis instance` without arguments.
        guard let config else { throw CleanExit.helpRequest(Instance.self) }
        try RoleCommand.run(config)
    }
}

/// Fills a new volume from a backup, started by an instance.
struct FillRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fill", abstract: "Write the files of a backup into a new volume.", shouldDisplay: false)

    @Option(help: ArgumentHelp("The process's configuration.", valueName: "file")) var config: String

    func run() throws { try Fill.run(configurationPath: config) }
}

enum RoleCommand {
    static func run(_ path: String) throws {
        Terminal.bootstrapLogging()
        try RoleProcess.run(configurationPath: path, logger: Logger(label: "borealis"))
        // Exit rather than return: blocked threads must not keep the process alive.
        exit(EXIT_SUCCESS)
    }
}
