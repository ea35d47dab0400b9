// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

extension TopicMessage {
    private static let explanations = "http://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/USER_Events.html"

    /// An event, in the format that RDS publishes to SNS.
    init(_ event: EventRecord, of account: Account) throws {
        let link =
            "https://console.aws.amazon.com/rds/home?region=\(account.region)#\(event.sourceType):id=\(event.source)"
        let content = [
            "Event Source": event.sourceType,
            "Event Time": String(event.date.iso8601.dropLast()).replacing("T", with: " "), "Identifier Link": link,
            "Source ID": event.source, "Source ARN": event.sourceARN,
            "Event ID": "\(Self.explanations)#\(event.event)", "Event Message": event.message,
        ]
        self.init(date: event.date, subject: "RDS Notification Message", text: try Self.json(content))
        attributes = ["EventID": Attribute(value: event.event), "Resource": Attribute(value: event.sourceARN)]
    }
}
