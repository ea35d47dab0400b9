// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// A call of the API as CloudTrail records it, with a hash of the record before.
///
/// <https://docs.aws.amazon.com/awscloudtrail/latest/userguide/cloudtrail-event-reference-record-contents.html>
package struct AuditRecord: Encodable, Sendable {
    struct Identity: Codable, Sendable {
        /// `Root`, `IAMUser`, `AssumedRole`, or `Unknown` for a caller whose signature was not right.
        var type: String
        var principalId: String?
        var arn: String?
        var accountId: String?
        /// Of an `Unknown` caller only what the request claims.
        var accessKeyId: String?
        var userName: String?
    }

    /// Longer user agents and messages are cut, as CloudTrail does.
    private static let textLengthMax = 1024
    /// Of the parameters of a call, and of one that its caller is not allowed.
    private static let parametersBytesMax = 100 << 10
    private static let refusedBytesMax = 2 << 10
    private static let noOperation = "Unknown"
    static let management = "Management"
    private static let data = "Data"

    let eventVersion = "1.11"
    var eventType = "AwsApiCall"
    /// `Data` for calls of the Data API, of which neither what they ask nor what they are told is kept.
    private(set) var eventCategory = AuditRecord.management
    private(set) var managementEvent = true
    let eventID = UUID().uuidString.lowercased()
    /// When the call was answered, UTC, to the second.
    var eventTime = ""
    var eventSource = ""
    var eventName = AuditRecord.noOperation
    var readOnly = false
    let awsRegion: String
    let recipientAccountId: String
    var userIdentity = Identity(type: "Unknown")
    let sourceIPAddress: String
    let vpcEndpointId: String?
    let userAgent: String?
    /// As the client gets it.
    let requestID: String
    var requestParameters = AuditValue.null
    /// Of a call that changes something.
    var responseElements = AuditValue.null
    var errorCode: String?
    var errorMessage: String?
    /// Of an event that is no call.
    var serviceEventDetails: [String: Int]?
    /// Nil in a trail's first record.
    var previousRecordHash: String?

    /// A request of which nothing is believed yet.
    package init(_ request: HTTPRequestMessage, from origin: CallOrigin, to model: ServiceModel, in account: Account) {
        awsRegion = account.region
        recipientAccountId = account.id
        sourceIPAddress = origin.address
        vpcEndpointId = origin.endpoint?.id
        userAgent = request.header("user-agent").map(Self.short)
        requestID = UUID().uuidString.lowercased()
        classify(model)
    }

    private static func short(_ text: String) -> String {
        String(decoding: text.utf8.prefix(textLengthMax), as: UTF8.self)
    }

    private mutating func classify(_ model: ServiceModel) {
        let isData = model.name == "rds-data"
        eventSource = isData ? "rdsdataapi.amazonaws.com" : "\(model.signingName).amazonaws.com"
        eventType = isData ? "Rds Data Service" : "AwsApiCall"
        eventCategory = isData ? Self.data : Self.management
        managementEvent = !isData
    }

    /// `2026-12-20`
    var day: String { String(eventTime.prefix(10)) }

    /// Whether it is from somebody who has no key of the region.
    var isFromStranger: Bool { userIdentity.type == "Unknown" }

    var isData: Bool { eventCategory == Self.data }

    /// Notes who has signed the request.
    package mutating func identify(_ principal: Principal, accessKey: String, in account: Account) {
        let (type, name): (String, String?) =
            switch principal.kind {
            case .account: ("Root", nil)
            case .user: ("IAMUser", principal.identity?.name)
            case .session(let session): ("AssumedRole", session)
            }
        userIdentity = Identity(
            type: type, principalId: principal.userID, arn: principal.arn, accountId: account.id,
            accessKeyId: accessKey,
            userName: name)
    }

    /// Notes what is asked for.
    package mutating func begin(_ operation: String, _ input: AWSValue, of model: ServiceModel) {
        classify(model)
        eventName = operation
        readOnly = Self.isRead(operation)
        requestParameters = AuditValue(input, as: model.operations[operation]?.input, of: model).cut(
            to: Self.parametersBytesMax)
    }

    /// Notes the answer to a call that changes something. RDS's answers have their one structure without its name there.
    package mutating func complete(_ output: AWSValue, of model: ServiceModel) {
        guard !readOnly, !isData else { return }
        let answer = AuditValue(output, as: model.operations[eventName]?.output, of: model)
        responseElements = model.wireProtocol == .query ? answer.unwrapped : answer
    }

    /// Notes why a request is refused, and what is known of one that could not be read.
    package mutating func refuse(_ error: AWSError, _ request: HTTPRequestMessage, to model: ServiceModel) {
        errorCode = error.code
        // Whoever has a key could push the oldest records out with what he is not allowed to do.
        if error.status == 403 { requestParameters = requestParameters.cut(to: Self.refusedBytesMax) }
        // What an engine says of a statement may have values of rows.
        errorMessage = isData ? nil : Self.short(error.message)
        if eventName == Self.noOperation, let operation = WireCodec.operation(of: request, model) {
            eventName = operation.name
            readOnly = Self.isRead(operation.name)
        }
        if isFromStranger {
            let claim = (request.header("authorization") ?? "") + request.query
            let key = claim.firstMatch(of: /Credential=([A-Z0-9]{16,128})(?:\/|%2F)/)
            userIdentity.accessKeyId = key.map { String($0.1) }
        }
    }

    /// How operations begin that change nothing. Those that use a key of KMS are among them, as at AWS.
    private static let readings = [
        "Describe", "Get", "List", "Lookup", "Filter", "Download", "BatchGet",
        "Encrypt", "Decrypt", "ReEncrypt", "Generate", "Derive", "Sign", "Verify",
    ]

    private static func isRead(_ operation: String) -> Bool { readings.contains { operation.hasPrefix($0) } }

    /// What takes the place of records that are not written.
    func replacing(_ count: Int) -> AuditRecord {
        let nothing = HTTPRequestMessage(method: "", path: "", query: "", headers: [], body: [])
        var event = AuditRecord(
            nothing, from: CallOrigin(address: "cloudtrail.amazonaws.com"), to: .cloudTrail,
            in: Account(id: recipientAccountId, region: awsRegion))
        event.eventType = "AwsServiceEvent"
        event.eventName = "RecordsOmitted"
        event.userIdentity = Identity(type: "AWSService")
        event.eventTime = eventTime
        event.serviceEventDetails = ["omitted": count]
        return event
    }
}

/// Parameters or an answer as a record has them: members' names begin in lower case, and secrets are hidden.
package struct AuditValue: Encodable, Sendable {
    static let null = AuditValue(value: nil)
    /// In place of one that is too long.
    static let omitted = AuditValue(value: ["omitted": true])
    /// What an item or a member gets at least of a value that is cut, or else it is left out.
    private static let shareBytesMin = 64

    private let value: AWSValue?

    private init(value: AWSValue?) { self.value = value }

    /// An empty structure is `null`.
    ///
    /// - Parameter shape: the name of the value's shape
    package init(_ value: AWSValue, as shape: String?, of model: ServiceModel) {
        let shown = Self.show(value, model.shape(named: shape), model)
        self.init(value: shown == .structure([:]) ? nil : shown)
    }

    /// The structure that is its only member, if that is one.
    var unwrapped: AuditValue {
        guard let members = value?.structure, members.count == 1, let only = members.values.first,
            only.structure != nil
        else { return self }
        return AuditValue(value: only)
    }

    /// With about so many bytes at most. What is long gives way to what is short: no padding hides what a call was about.
    func cut(to bytesMax: Int) -> AuditValue { AuditValue(value: value.map { Self.cut($0, to: bytesMax) }) }

    private static func cut(_ value: AWSValue, to room: Int) -> AWSValue {
        guard size(value) > room else { return value }
        switch value {
        case .string(let text): return .string(String(decoding: text.utf8.prefix(room), as: UTF8.self) + "…")
        case .list(let items):
            let kept = items.prefix(room / shareBytesMin)
            return .list(kept.map { cut($0, to: room / kept.count) } + (kept.count < items.count ? ["…"] : []))
        case .structure(let members):
            let kept = members.sorted { $0.key < $1.key }.prefix(room / shareBytesMin)
            return .structure(
                Dictionary(
                    kept.map {
                        (
                            String(decoding: $0.key.utf8.prefix(shareBytesMin), as: UTF8.self),
                            cut($0.value, to: room / kept.count)
                        )
                    }
                ) { $1 })
        default: return value
        }
    }

    private static func size(_ value: AWSValue) -> Int {
        switch value {
        case .string(let text): text.utf8.count + 3
        case .list(let items): items.reduce(2) { $0 + size($1) }
        case .structure(let members): members.reduce(2) { $0 + $1.key.utf8.count + 3 + size($1.value) }
        default: 8
        }
    }

    private static func show(_ value: AWSValue, _ shape: Shape, _ model: ServiceModel) -> AWSValue {
        switch (shape, value) {
        case (.structure(let members), .structure(let fields)):
            var shown: [String: AWSValue] = [:]
            for member in members {
                guard let field = fields[member.name] else { continue }
                let name = "\(member.name.prefix(1).lowercased())\(member.name.dropFirst())"
                shown[name] = member.isSecret ? hidden(model) : show(field, model.shape(member.target), model)
            }
            return .structure(shown)
        // Its names are whoever's who calls, and stay as they are.
        case (.map(_, let target, _, _, _), .structure(let entries)):
            return .structure(entries.mapValues { show($0, model.shape(target), model) })
        case (.list(let item, _, _), .list(let items)):
            return .list(items.map { show($0, model.shape(item), model) })
        case (_, .blob): return hidden(model)
        default: return value
        }
    }

    /// What stands for a secret.
    private static func hidden(_ model: ServiceModel) -> AWSValue {
        switch model.name {
        case "rds": "****"
        case "rds-data": "**********"
        default: "HIDDEN_DUE_TO_SECURITY_REASONS"
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        switch value {
        case nil, .blob: try container.encodeNil()
        case .string(let text): try container.encode(text)
        case .integer(let number): try container.encode(number)
        // JSON has no infinity, and a record that cannot be written would hold back all that come later.
        case .double(let number) where !number.isFinite: try container.encode("\(number)")
        case .double(let number): try container.encode(number)
        case .boolean(let flag): try container.encode(flag)
        case .timestamp(let moment): try container.encode(moment.iso8601)
        case .list(let items): try container.encode(items.map { AuditValue(value: $0) })
        case .structure(let members): try container.encode(members.mapValues { AuditValue(value: $0) })
        }
    }
}
