// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Region

struct Fault: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fault",
        abstract: "Inject real faults into the region, or heal them.",
        subcommands: [
            KillZone.self, KillNode.self, StartNode.self, SlowDisk.self, Corrupt.self, Partition.self, CrashWriter.self,
            FreezeWriter.self, PartitionWriter.self, Heal.self,
        ])
}

/// What all faults share: the region, and how the answer is printed.
private protocol FaultSubcommand: ParsableCommand {
    var target: FaultTarget { get }
    var command: FaultCommand { get }
}

struct FaultWriter: ParsableArguments {
    @Option(help: ArgumentHelp("The writer's cluster. Default: the only one, or demo.", valueName: "id"))
    var cluster: String?
}

struct FaultTarget: ParsableArguments {
    @OptionGroup var region: RegionOptions
    @Flag(help: "Print JSON.") var json = false
}

extension FaultSubcommand {
    func run() throws {
        let note =
            try target.region.client.send(AdminRequest(.fault, fault: command), timeoutSeconds: 60).note ?? "done"
        if target.json { return try ["fault": command.text, "note": note].printJSON() }
        print(note)
    }
}

extension Fault {
    struct KillZone: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "kill-az", abstract: "Take down an availability zone until `fault heal`.",
            discussion: """
                Kills the zone's storage nodes and instances. A cluster's only instance is spared, and so is one that \
                starts later.
                """)
        @Argument(help: "The zone: a, b or c.") var zone: String
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.killAZ, zone: zone) }
    }

    struct KillNode: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "kill-node",
            abstract: "Take down a storage node until `fault heal` or `fault start-node`.",
            discussion: "The node loses its memory and unflushed writes. Its process, which hosts others too, lives on."
        )
        @Argument(help: "A node, such as b2.") var node: String
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.killNode, node: node) }
    }

    struct StartNode: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "start-node", abstract: "Start a storage node that was killed.")
        @Argument(help: "A node, such as b2.") var node: String
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.startNode, node: node) }
    }

    struct SlowDisk: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "slow-disk", abstract: "Delay every disk flush in a zone.",
            discussion: "In the compact layout all zones share one journal, so every commit is delayed.")
        @Argument(help: "The zone: a, b or c.") var zone: String
        @Option(name: .customLong("ms"), help: "The delay in milliseconds; 0 removes it.") var milliseconds: Int
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.slowDisk, zone: zone, milliseconds: milliseconds) }
    }

    struct Corrupt: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "corrupt", abstract: "Flip bits in a storage node's blocks.")
        @Argument(help: "A node, such as a1.") var node: String
        @Option(help: "The number of blocks to corrupt.") var blocks = 1
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.corrupt, node: node, blocks: blocks) }
    }

    struct Partition: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "partition",
            abstract: "Disconnect a zone from the network until `fault heal`.")
        @Argument(help: "The zone: a, b or c.") var zone: String
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.partition, zone: zone) }
    }

    struct CrashWriter: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "crash-writer", abstract: "SIGKILL all of the writer's engine processes.")
        @OptionGroup var writer: FaultWriter
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.crashWriter, cluster: writer.cluster) }
    }

    struct FreezeWriter: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "freeze-writer",
            abstract: "SIGSTOP the writer's engine (in the zones layout, also its instance process) until `fault heal`."
        )
        @OptionGroup var writer: FaultWriter
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.freezeWriter, cluster: writer.cluster) }
    }

    struct PartitionWriter: FaultSubcommand {
        static let configuration = CommandConfiguration(
            commandName: "partition-writer",
            abstract: "Disconnect the writer from all storage nodes until `fault heal`. Clients can still reach it.")
        @OptionGroup var writer: FaultWriter
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.partitionWriter, cluster: writer.cluster) }
    }

    struct Heal: FaultSubcommand {
        static let configuration = CommandConfiguration(commandName: "heal", abstract: "Undo every fault.")
        @OptionGroup var target: FaultTarget
        var command: FaultCommand { FaultCommand(.heal) }
    }
}
