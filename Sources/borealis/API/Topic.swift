// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Files
internal import Region

/// Manages the SNS topic receivers that the region's operator configures.
struct Topic: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic",
        abstract: "Route the SNS topics of event subscriptions and alarms to HTTP receivers.",
        discussion: """
            Unlike with `aws sns subscribe`, the receiver does not confirm a subscription, its certificate may come \
            from any CA, and the topic does not have to exist. Changes take effect with the next message.
            """,
        subcommands: [List.self, Set.self, Remove.self], defaultSubcommand: List.self)

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the topics and their URLs, with passwords omitted.")

        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let topics = try Topics.load(region.existingDirectory().topics).topics.map { topic in
                var shown = topic
                shown.url = Topics.withoutPassword(topic.url)
                shown.certificates = nil
                return shown
            }
            if json { return try topics.printJSON() }
            Terminal.table(["TOPIC", "ADDRESS"], topics.map { [$0.arn, $0.url] })
        }
    }

    struct Set: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "set",
            abstract: "Route a topic to a receiver, which gets POST requests in the SNS format.")

        @Argument(help: "arn:aws:sns:REGION:ACCOUNT:NAME") var arn: String
        @Argument(help: "An http:// or https:// URL. A user name and password in it are sent as basic authentication.")
        var url: String
        @OptionGroup var region: RegionOptions
        @Option(
            help: ArgumentHelp(
                "CA certificates (PEM) for verifying an HTTPS receiver. Default: the system trust store.",
                valueName: "file"))
        var ca: String?

        func validate() throws {
            guard Topics.isTopic(arn) else { throw ValidationError("\(arn) is not arn:aws:sns:REGION:ACCOUNT:NAME") }
            guard Topics.Topic(arn: arn, url: url, authority: nil) != nil else {
                throw ValidationError("the URL must start with http://host or https://host")
            }
        }

        func run() throws {
            let directory = try region.settingsDirectory()
            let file = ca.map(DataDirectory.resolve)
            guard var topic = Topics.Topic(arn: arn, url: url, authority: file) else { return }
            try topic.copyAuthority()
            try PrivateFile.withLock(directory.topics) {
                var topics = try Topics.load(directory.topics)
                topics.set(topic)
                try ConfigurationFile.save(topics, to: directory.topics)
            }
        }
    }

    struct Remove: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove a topic's receiver. Its SNS subscriptions are unaffected.")

        @Argument(help: "The topic's ARN, as shown by `list`.") var arn: String
        @OptionGroup var region: RegionOptions

        func run() throws {
            let directory = try region.settingsDirectory()
            try PrivateFile.withLock(directory.topics) {
                var topics = try Topics.load(directory.topics)
                guard topics.remove(arn) else {
                    throw RegionError("there is no topic \(arn)", remedy: "see `borealis topic list`")
                }
                try ConfigurationFile.save(topics, to: directory.topics)
            }
        }
    }
}
