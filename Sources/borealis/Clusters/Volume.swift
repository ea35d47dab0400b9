// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Glibc
internal import Region

struct Volume: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "volume",
        abstract: "Inspect and maintain volumes.",
        subcommands: [
            Dump.self, Stat.self, Verify.self, DetachCache.self, Open.self, Export.self, Replace.self, RotateKey.self,
        ])
}

/// Options shared by the volume commands.
struct VolumeTarget: ParsableArguments {
    @OptionGroup var region: RegionOptions
    @Option(
        help: ArgumentHelp("The volume's cluster. Default: the only one, or demo.", valueName: "id"))
    var cluster: String?
    @Flag(help: "Print JSON.") var json = false

    /// Sends the command and prints what comes back, line by line.
    func perform(_ command: VolumeCommand) throws {
        var command = command
        command.json = json
        let reply = try region.client.send(AdminRequest(.volume, volume: command), timeoutSeconds: 3600) { part in
            if let line = part.line { print(line) }
            if let progress = part.progress { Terminal.note(progress) }
        }
        if let note = reply.note { json ? try ["note": note].printJSON() : print(note) }
    }
}

extension Volume {
    struct Dump: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "dump",
            abstract: "Print the volume's log records, one per line.",
            discussion: """
                Only the most recent part of the log is available. Once merged into layers, data is stored by block \
                rather than by record.
                """)
        @OptionGroup var target: VolumeTarget
        @Option(help: ArgumentHelp("Start after this LSN, such as 0/16B3740.", valueName: "lsn")) var from: LSNArgument?
        @Option(help: ArgumentHelp("End at this LSN.", valueName: "lsn")) var to: LSNArgument?
        @Option(help: ArgumentHelp("The maximum number of records to print.", valueName: "count")) var limit: Int?

        func run() throws {
            var command = VolumeCommand(.dump, cluster: target.cluster)
            command.fromLSN = from?.value
            command.toLSN = to?.value
            command.limit = limit
            try target.perform(command)
        }
    }

    struct Stat: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "stat",
            abstract: "Show a volume's size, protection groups, layers and copies.")
        @OptionGroup var target: VolumeTarget
        func run() throws { try target.perform(VolumeCommand(.stat, cluster: target.cluster)) }
    }

    struct Verify: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Read every block from every copy, check it, and check that the copies agree.",
            discussion: """
                Reads the layers and journals from the nodes' disks, not from memory. Exits with an error if a copy is \
                damaged, differs from another or cannot be read. Damaged copies are repaired from a peer. The volume \
                stays available during the check.
                """)
        @OptionGroup var target: VolumeTarget
        func run() throws { try target.perform(VolumeCommand(.verify, cluster: target.cluster)) }
    }

    struct DetachCache: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "detach-cache",
            abstract: "Stop the engine, discard its local cache and reattach the volume.")
        @OptionGroup var target: ClusterTarget

        func run() throws {
            let cluster = try target.find()
            let command = VolumeCommand(.detachCache, cluster: target.cluster)
            let reply = try target.send(AdminRequest(.volume, volume: command))
            let note = reply.note ?? "done"
            // Until the epoch changes, "available" refers to the old engine. A backtrack restarts the epochs.
            let epoch = reply.epoch ?? cluster.epoch ?? 0
            _ = try target.wait(for: cluster.id, in: cluster.id) { now -> StatusReport.Cluster? in
                now.status == .available && ((now.epoch ?? 0) > epoch || now.volume != cluster.volume) ? now : nil
            }
            target.json ? try ["note": note].printJSON() : print(note)
        }
    }

    struct Replace: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "replace",
            abstract: "Replace a storage node whose disk is lost with a new node, in every volume.",
            discussion: """
                The new node is created in the same zone under a new name, and copies its data from its peers while \
                writes continue. The old node is permanently fenced and its files are removed. After ^C, the \
                replacement continues in the background. If the new node loses its disk before it finishes, replace \
                the new node.
                """)

        @Argument(help: "The node to replace, such as b2.") var node: String
        @OptionGroup var region: RegionOptions
        @Option(
            help: ArgumentHelp(
                """
                An empty directory for the new node's segments, for example on another disk. Default: next to the \
                other nodes.
                """,
                valueName: "dir"))
        var directory: String?
        @Flag(help: "Cancel a replacement of this node that is in progress.") var undo = false
        @Flag(help: "Print JSON.") var json = false

        func validate() throws {
            if undo, directory != nil { throw ValidationError("--undo cannot be used with --directory") }
        }

        func run() throws {
            var command = NodeCommand(node: node)
            command.directory = directory.map(DataDirectory.resolve)
            command.undo = undo
            let reply = try region.client.send(AdminRequest(.replaceNode, node: command), timeoutSeconds: 3600) {
                part in
                if let progress = part.progress, !json { Terminal.note(progress) }
            }
            let new = try reply.required(\.node, "node")
            let note = try reply.required(\.note, "note")
            json ? try ["replaced": node, "node": new, "note": note].printJSON() : print(note)
        }
    }

    struct RotateKey: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate-key",
            abstract: "Rotate the region's master key and re-encrypt the keys and secrets that it protects.",
            discussion: "No volume data is rewritten. To rotate customer managed keys, use the AWS API.")
        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let note = try region.client.send(AdminRequest(.rotateKeys), timeoutSeconds: 300).note ?? "done"
            json ? try ["note": note].printJSON() : print(note)
        }
    }

    struct Open: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "open",
            abstract: "Run the engine on a copy-on-write mount of the volume at an LSN, in the foreground.",
            discussion: """
                The engine's writes stay local and are discarded on exit. ^C stops it. The copy has the writer's \
                settings and version, but the accounts of that LSN: the printed password may be a later one.
                """)
        @OptionGroup var target: VolumeTarget
        @Option(help: ArgumentHelp("The LSN. Default: the latest durable LSN.", valueName: "lsn")) var at: LSNArgument?
        @Option(help: ArgumentHelp("The port on 127.0.0.1. Default: any free port.", valueName: "port"))
        var port: Int?
        @Option(
            help: ArgumentHelp(
                "An empty directory for the local files. Default: inside the data directory.", valueName: "dir"))
        var directory: String?

        func validate() throws {
            try validatePort(port)
            if at?.value == 0 { throw ValidationError("a volume has no files at LSN 0: omit --at for the latest LSN") }
        }

        func run() throws {
            var command = VolumeCommand(nil, cluster: target.cluster)
            command.at = at?.value
            command.port = port
            let own = target.region.directory.instance("mount-\(ProcessInfo.processInfo.processIdentifier)")
            command.directory = directory.map(DataDirectory.resolve) ?? own
            let configuration = try target.region.client.send(AdminRequest(.mount, volume: command))
                .required(\.path, "configuration")
            let json = target.json
            try Mount.run(configuration, in: target.region.directory) { text in
                if !json { Terminal.note(text) }
            } ready: { url in
                json
                    ? try? ["url": url].printJSON()
                    : print("a copy accepts connections:\n  \(ClientLine.text(for: url))")
                fflush(nil)
            }
        }
    }
}
