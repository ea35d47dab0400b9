// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// An API call as CloudTrail records it, plus the hash of the previous record.
///
/// <https://docs.aws.amazon.com/awscloudtrail/latest/userguide/cloudtrail-event-reference-record-contents.html>
package struct AuditRecord: Encodable, Sendable {
    struct Identity: Codable, Sendable {
        /// `Root`, `IAMUser`, `AssumedRole`, or `Unknown` for a caller without a valid signature.
        var type: String
        var principalId: String?
        var arn: String?
        var accountId: String?
        /// For an `Unknown` caller, this is only what the request claims.
        var accessKeyId: String?
        var userName: String?
    }

    /// Longer user agents and messages are truncated, as in CloudTrail.
    private static let textLengthMax = 1024
    /// Size limits for the parameters of an ordinary call and of a denied one.
    private static let parametersBytesMax = 100 << 10
    private static let refusedBytesMax = 2 << 10
    private static let noOperation = "Unknown"
    static let management = "Management"
    private static let data = "Data"

    let eventVersion = "1.11"
    var eventType = "AwsApiCall"
    /// `Data` for Data API calls, whose statements and results are not recorded.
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
    /// The id that is returned to the client.
    let requestID: String
    var requestParameters = AuditValue.null
    /// Set only for mutating calls.
    var responseElements = AuditValue.null
    var errorCode: String?
    var errorMessage: String?
    /// Set only for events that are not API calls.
    var serviceEventDetails: [String: Int]?
    /// Nil in a trail's first record.
    var previousRecordHash: String?

    /// Starts the record of a request that has not been authenticated yet.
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

    /// Whether the caller is unauthenticated.
    var isFromStranger: Bool { userIdentity.type == "Unknown" }

    var isData: Bool { eventCategory == Self.data }

    /// Records who signed the request.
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

    /// Records the operation and its parameters.
    package mutating func begin(_ operation: String, _ input: AWSValue, of model: ServiceModel) {
        classify(model)
        eventName = operation
        readOnly = Self.isRead(operation)
        requestParameters = AuditValue(input, as: model.operations[operation]?.input, of: model).cut(
            to: Self.parametersBytesMax)
    }

    /// Records the response to a mutating call. The single structure in an RDS response is recorded without its name.
    package mutating func complete(_ output: AWSValue, of model: ServiceModel) {
        guard !readOnly, !isData else { return }
        let answer = AuditValue(output, as: model.operations[eventName]?.output, of: model)
        responseElements = model.wireProtocol == .query ? answer.unwrapped : answer
    }

    /// Records why a request was refused and, if it could not be parsed, whatever is known about it.
    package mutating func refuse(_ error: AWSError, _ request: HTTPRequestMessage, to model: ServiceModel) {
        errorCode = error.code
        // Otherwise any key holder could evict the oldest records by sending large requests that fail.
        requestParameters = requestParameters.cut(to: Self.refusedBytesMax)
        // An engine's error message may contain row values.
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

    /// Name prefixes of read-only operations. As on AWS, these include the operations that use a KMS key.
    private static let readings = [
        "Describe", "Get", "List", "Lookup", "Filter", "Download", "BatchGet",
        "Encrypt", "Decrypt", "ReEncrypt", "Generate", "Derive", "Sign", "Verify",
    ]

    private static func isRead(_ operation: String) -> Bool { readings.contains { operation.hasPrefix($0) } }

    /// The event that stands in for `count` dropped records.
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

/// Request parameters or a response as recorded: member names start in lower case, and secrets are redacted.
package struct AuditValue: Encodable, Sendable {
    static let null = AuditValue(value: nil)
    /// The minimum share of a truncated value for each item or member. Those that do not fit are dropped.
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

    /// The value's only member if that member is a structure, otherwise the value itself.
    var unwrapped: AuditValue {
        guard let members = value?.structure, members.count == 1, let only = members.values.first,
            only.structure != nil
        else { return self }
        return AuditValue(value: only)
    }

    /// Truncates to about `bytesMax`. Long values cannot displace short ones, so padding cannot hide a call's target.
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
        // Map keys are chosen by the caller and stay unchanged.
        case (.map(_, let target, _, _, _), .structure(let entries)):
            return .structure(entries.mapValues { show($0, model.shape(target), model) })
        case (.list(let item, _, _), .list(let items)):
            return .list(items.map { show($0, model.shape(item), model) })
        case (_, .blob): return hidden(model)
        default: return value
        }
    }

    /// The placeholder for a secret.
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
        // JSON has no infinity, and a record that cannot be encoded would block all later ones.
        case .double(let number) where !number.isFinite: try container.encode("\(number)")
        case .double(let number): try container.encode(number)
        case .boolean(let flag): try container.encode(flag)
        case .timestamp(let moment): try container.encode(moment.iso8601)
        case .list(let items): try container.encode(items.map { AuditValue(value: $0) })
        case .structure(let members): try container.encode(members.mapValues { AuditValue(value: $0) })
        }
    }
}
