// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Region

/// Manages the access keys of the AWS API. Each user can have a separate key, which can be revoked on its own.
///
/// Users belong to IAM, so this command calls the running control plane, as `aws iam` does.
struct AccessKey: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "access-key", abstract: "Manage access keys for the AWS API, and their permissions.",
        discussion: """
            These are the same users as in `aws iam`. Changes take effect with the next request. The root key, which \
            `borealis env` prints, has full access and cannot be deleted.
            """,
        subcommands: [List.self, Create.self, Delete.self, Policy.self], defaultSubcommand: List.self)

    private struct Printed: Encodable {
        var user: String
        /// Nil if the user has no key.
        var accessKeyId: String?
        var secretAccessKey: String?
        var mayDo: String
    }

    private struct Users: Decodable {
        struct User: Decodable {
            var name: String
            var keys: [String]
            /// `everything`, `nothing`, or a note that policies decide.
            var rights: String
        }

        var users: [User]
    }

    private struct Made: Decodable {
        var accessKeyId: String
        var secretAccessKey: String
        var rights: String
    }

    private struct Document: Decodable { var policy: String }

    private struct Nothing: Decodable {}

    /// Reads a policy file.
    private static func document(_ file: String) throws -> String {
        let path = DataDirectory.resolve(file)
        guard let data = FileManager.default.contents(atPath: path), let text = String(data: data, encoding: .utf8)
        else {
            throw RegionError("cannot read \(path) as text", remedy: "check the path and its permissions")
        }
        return text
    }

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list", abstract: "List the access keys, without their secrets.")

        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let first = try region.accessKeys().accessKeyId
            let found: Users = try region.ask(.accessKeys, "ListUsers")
            var all = [Printed(user: "root", accessKeyId: first, mayDo: "everything")]
            for user in found.users {
                let keys = user.keys.isEmpty ? [nil] : user.keys.map(Optional.some)
                all += keys.map { Printed(user: user.name, accessKeyId: $0, mayDo: user.rights) }
            }
            if json { return try all.printJSON() }
            Terminal.table(["USER", "KEY", "MAY DO"], all.map { [$0.user, $0.accessKeyId ?? "-", $0.mayDo] })
        }
    }

    struct Create: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create", abstract: "Create an access key for a user and print it.")

        @OptionGroup var region: RegionOptions
        @Argument(help: "The user name: letters, digits and +=,.@_-.") var user: String
        @Option(
            help: ArgumentHelp(
                "The user's IAM policy (JSON). Default: unchanged, or full access for a new user.",
                valueName: "file"))
        var policy: String?
        @Flag(help: "Print JSON.") var json = false

        func validate() throws {
            guard user.wholeMatch(of: /[A-Za-z0-9+=,.@_-]{1,64}/) != nil else {
                throw ValidationError("a user name must consist of 1 to 64 letters, digits and +=,.@_-")
            }
        }

        func run() throws {
            var input = ["userName": user]
            input["policy"] = try policy.map(AccessKey.document)
            let made: Made = try region.ask(.accessKeys, "CreateKey", input)
            if json {
                return try Printed(
                    user: user, accessKeyId: made.accessKeyId, secretAccessKey: made.secretAccessKey, mayDo: made.rights
                ).printJSON()
            }
            print("export AWS_ACCESS_KEY_ID=\(made.accessKeyId)\nexport AWS_SECRET_ACCESS_KEY=\(made.secretAccessKey)")
        }
    }

    struct Delete: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "delete",
            abstract: "Delete a key, or a user with all their keys and policies.")

        @OptionGroup var region: RegionOptions
        @Argument(help: "The access key ID or user name, as shown by `list`.") var name: String

        func run() throws {
            let _: Nothing = try region.ask(.accessKeys, "Delete", ["keyOrUser": name])
        }
    }

    struct Policy: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "policy",
            abstract: "Print, set or remove a user's policy.",
            discussion: """
                The policy applies to all of the user's keys, including those created later. Policies added with `aws \
                iam` also apply.
                """)

        @OptionGroup var region: RegionOptions
        @Argument(help: "The user name, as shown by `list`.") var user: String
        @Option(
            name: .customLong("set"),
            help: ArgumentHelp("The user's new IAM policy (JSON).", valueName: "file"))
        var file: String?
        @Flag(help: "Remove the policy, which gives the user full access.") var remove = false

        func validate() throws {
            guard file == nil || !remove else { throw ValidationError("--set and --remove cannot be used together") }
        }

        func run() throws {
            guard file != nil || remove else {
                let found: Document = try region.ask(.accessKeys, "GetPolicy", ["userName": user])
                return print(found.policy)
            }
            var input = ["userName": user]
            input["policy"] = try file.map(AccessKey.document)
            let _: Nothing = try region.ask(.accessKeys, "SetPolicy", input)
        }
    }
}
