// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Glibc
internal import Region

/// The regions that this one can have global clusters with.
struct PeerCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "peer", abstract: "Peer this region with another, for global clusters.",
        discussion: """
            borealis peer invite us.json    # in one region
            borealis peer join us.json      # in the other, after copying the file there

            Both regions need `borealis up --network` and distinct names (`borealis up --region-name`).
            """,
        subcommands: [List.self, Invite.self, Revoke.self, Join.self, Remove.self], defaultSubcommand: List.self)

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(commandName: "list", abstract: "List this region's peers.")

        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        private struct Printed: Encodable {
            var region: String
            var endpoint: String
            var hasAnswered: Bool
        }

        func run() throws {
            let peers = try KnownRegions.load(region.existingDirectory().peers).peers.map {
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
            commandName: "invite",
            abstract: "Write an invitation file that lets one other region peer with this one.",
            discussion: "Keep the file secret until it is used: anyone who has it can become a peer. It works once.")

        @Argument(help: "A new file.") var file: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let (directory, keys) = (try region.settingsDirectory(), try region.accessKeys())
            guard let endpoint = keys.networkEndpoint else {
                throw RegionError(
                    "this region is not reachable from other machines",
                    remedy: "start it with `borealis up --network RANGE`")
            }
            let path = DataDirectory.resolve(file)
            guard !FileManager.default.fileExists(atPath: path) else {
                throw RegionError("\(path) exists already", remedy: "choose another name, or remove it")
            }
            let authority = try String(contentsOfFile: directory.authorityFile, encoding: .utf8)
            let peer = try KnownRegions.change(directory.peers) {
                $0.invite(from: keys.region, endpoint: endpoint, authority: authority)
            }
            try ConfigurationFile.save(peer, to: path)
        }
    }

    struct Revoke: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "revoke", abstract: "Revoke all invitations that have not been used yet.")

        @OptionGroup var region: RegionOptions

        func run() throws {
            let count = try KnownRegions.change(region.settingsDirectory().peers) { known in
                defer { known.invitations = [] }
                return known.invitations.count
            }
            print("invitations revoked: \(count)")
        }
    }

    struct Join: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "join", abstract: "Accept another region's invitation.")
        private static let patience: Duration = .seconds(15)

        @Argument(help: "The file that `peer invite` wrote in the other region.") var file: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let (directory, keys) = (try region.settingsDirectory(), try region.accessKeys())
            let path = DataDirectory.resolve(file)
            guard let data = FileManager.default.contents(atPath: path),
                let peer = try? JSONDecoder().decode(KnownRegions.Peer.self, from: data)
            else { throw RegionError("\(path) is not an invitation", remedy: "create one with `borealis peer invite`") }
            guard peer.region != keys.region else {
                throw RegionError(
                    "both regions are called \(peer.region)",
                    remedy: "set a region's name when creating it: `borealis up --region-name NAME`")
            }
            guard keys.networkEndpoint != nil else {
                throw RegionError(
                    "this region is not reachable from other machines",
                    remedy: "start it with `borealis up --network RANGE`")
            }
            try KnownRegions.change(directory.peers) { try $0.join(peer) }
            let end = ContinuousClock.now + Self.patience
            func hasAnswered() throws -> Bool {
                try KnownRegions.load(directory.peers).peers.contains {
                    $0.region == peer.region && $0.hasAnswered
                }
            }
            while try !hasAnswered() {
                guard ContinuousClock.now < end else {
                    throw RegionError(
                        "\(peer.region) at \(peer.endpoint) is unreachable, or refuses this single-use invitation",
                        remedy: "retries continue in the background; see this region's control plane log for the cause")
                }
                usleep(100_000)
            }
            print("\(keys.region) and \(peer.region) are now peers")
        }
    }

    struct Remove: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove a peer region.",
            discussion: "Run this in both regions. Global clusters that they share stop replicating.")

        @Argument(help: "The region's name, as shown by `list`.") var name: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let wasKnown = try KnownRegions.change(region.settingsDirectory().peers) { known in
                defer { known.peers.removeAll { $0.region == name } }
                return known.peers.contains { $0.region == name }
            }
            guard wasKnown else {
                throw RegionError("region \(name) is not a peer", remedy: "see `borealis peer list`")
            }
        }
    }
}
