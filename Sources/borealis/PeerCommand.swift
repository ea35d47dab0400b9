// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Glibc
internal import Region

/// The regions that this one can have global clusters with.
struct PeerCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "peer", abstract: "Have two regions know each other, for global clusters.",
        discussion: """
            borealis peer invite us.json            in one region; copy the file to the other one's machine, and there
            borealis peer join us.json

            Both need `borealis up --network`, and names of their own: `borealis up --region-name`.
            """,
        subcommands: [List.self, Invite.self, Join.self, Remove.self], defaultSubcommand: List.self)

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Print the regions that this one knows.")

        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        private struct Printed: Encodable {
            var region: String
            var endpoint: String
            var hasAnswered: Bool
        }

        func run() throws {
            let peers = try KnownRegions.load(region.readableDirectory().peers).peers.map {
                Printed(region: $0.region, endpoint: $0.endpoint, hasAnswered: $0.hasAnswered)
            }
            if json { return try peers.printJSON() }
            Terminal.table(
                ["REGION", "ADDRESS", "HAS ANSWERED"],
                peers.map { [$0.region, $0.endpoint, $0.hasAnswered ? "yes" : "no"] })
        }
    }

    struct Invite: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Write a file with which one other region joins this one.",
            discussion: "It is a secret: whoever has it can pass for that region. It is good once.")

        @Argument(help: "The file to write.") var file: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let keys = try region.accessKeys()
            guard let endpoint = keys.networkEndpoint else {
                throw RegionError(
                    "other machines do not reach this region", remedy: "start it with `borealis up --network RANGE`")
            }
            let authority = try String(contentsOfFile: region.directory.authorityFile, encoding: .utf8)
            let peer = try KnownRegions.change(region.directory.peers) {
                $0.invite(from: keys.region, endpoint: endpoint, authority: authority)
            }
            try ConfigurationFile.save(peer, to: DataDirectory.resolve(file))
        }
    }

    struct Join: ParsableCommand {
        static let configuration = CommandConfiguration(abstract: "Take another region's invitation.")
        private static let patience: Duration = .seconds(15)

        @Argument(help: "The file that `peer invite` has written there.") var file: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let keys = try region.accessKeys()
            let path = DataDirectory.resolve(file)
            guard let data = FileManager.default.contents(atPath: path),
                let peer = try? JSONDecoder().decode(KnownRegions.Peer.self, from: data)
            else { throw RegionError("\(path) is no invitation", remedy: "name a file of `borealis peer invite`") }
            guard peer.region != keys.region else {
                throw RegionError(
                    "both regions are called \(peer.region)",
                    remedy: "a region gets its name when it is made: `borealis up --region-name NAME`")
            }
            guard keys.networkEndpoint != nil else {
                throw RegionError(
                    "other machines do not reach this region", remedy: "start it with `borealis up --network RANGE`")
            }
            try KnownRegions.change(region.directory.peers) { known in
                known.peers.removeAll { $0.region == peer.region }
                known.peers.append(peer)
            }
            let end = ContinuousClock.now + Self.patience
            while try KnownRegions.load(region.directory.peers).peers.first(where: { $0.key == peer.key })?.hasAnswered
                != true
            {
                guard ContinuousClock.now < end else {
                    throw RegionError(
                        "\(peer.region) does not answer at \(peer.endpoint)",
                        remedy: "it is asked on; the log of this region's control plane says why")
                }
                usleep(100_000)
            }
            print("\(keys.region) and \(peer.region) know each other")
        }
    }

    struct Remove: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Forget a region.",
            discussion: "Do the same there. Global clusters that the two share stop replicating.")

        @Argument(help: "The region's name, as `list` prints it.") var name: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let wasKnown = try KnownRegions.change(region.readableDirectory().peers) { known in
                defer { known.peers.removeAll { $0.region == name } }
                return known.peers.contains { $0.region == name }
            }
            guard wasKnown else { throw RegionError("no region \(name) is known", remedy: "see `borealis peer list`") }
        }
    }
}
