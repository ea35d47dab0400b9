// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Logging
internal import Region

struct HostCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "host", abstract: "Run one zone of a region whose supervisor is on another machine.",
        discussion: """
            `borealis up --host b=ADDRESS` writes an invitation file for each host. Pass it on the first start; it is \
            remembered. Storage nodes start automatically, and the supervisor decides what else runs here. ^C or \
            `borealis down` stops everything on this machine.

            If the supervisor stops responding, this machine may take over. `borealis host` then acts as `borealis \
            up`, including on later starts, so install the same engine binaries as on the supervisor's machine.
            """)

    @Argument(
        help: ArgumentHelp(
            "The invitation file that `up` wrote for this machine. Default: the one last used.", valueName: "file"))
    var invitation: String?
    @OptionGroup var region: RegionOptions
    @Flag(help: "Run in the background, and return once the host is listening.") var detach = false
    @OptionGroup(title: "Engine binaries and account") var programs: EnginePrograms
    @Option(help: ArgumentHelp("With --detach: how long to wait for startup.", valueName: "seconds")) var timeout =
        60
    @OptionGroup var log: LogOptions

    private var start: MachineStart { MachineStart(region: region, programs: programs, logLevel: log.logLevel) }

    func run() throws {
        try ResourceLimits.check()
        guard !detach else { return try startDetached() }
        let file = invitation.map(DataDirectory.resolve)
        let keepsRole = file.map { MachineRole.isRedundant(invitation: $0, in: region.directory) } ?? true
        if keepsRole, let role = try MachineRole(region.directory), case .supervisor = role {
            try start.become(role)
        }
        Terminal.bootstrapLogging()
        var logger = Logger(label: "borealis")
        logger.logLevel = log.level
        var options = UpOptions(directory: region.directory.path)
        programs.apply(to: &options)
        let goesOn = try HostAgent.run(
            options, invitation: file, executable: Executable.path(),
            environment: ProcessInfo.processInfo.environment, logger: logger)
        guard goesOn, let role = try MachineRole(region.directory) else { return }
        start.keepShim()
        try start.become(role, isSuccessor: true)
    }

    private func startDetached() throws {
        let arguments = ["host"] + (invitation.map { [DataDirectory.resolve($0)] } ?? []) + start.commonArguments
        let report = try DetachedStart.run(
            directory: region.directory, arguments: arguments, timeoutSeconds: timeout, isHost: true
        ) { _ in }
        print(report.host == nil ? "this machine is the supervisor and is starting the region" : "the host is running")
    }
}
