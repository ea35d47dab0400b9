// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// CloudTrail's event history: `LookupEvents` finds calls of this region's API.
///
/// <https://docs.aws.amazon.com/awscloudtrail/latest/APIReference/API_LookupEvents.html>
struct CloudTrailService: AWSService {
    private static let pageMax = 50
    /// A page ends after this many files, even if it is not full.
    private static let filesPerPageMax = 4

    let model = ServiceModel.cloudTrail
    let trail: AuditTrail

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        guard operation == "LookupEvents" else {
            throw AWSError.unavailable(operation)
        }
        let wanted = try query(input)
        let start = try place(input)
        let count = input.integer("MaxResults") ?? Self.pageMax
        guard (1...Self.pageMax).contains(count) else {
            throw fault("InvalidMaxResultsException", "MaxResults must be between 1 and \(Self.pageMax).")
        }
        // There are no CloudTrail Insights events.
        guard !input.has("EventCategory") else { return ["Events": []] }
        let page = try await Blocking.run {
            // If the flush fails, the older records can still be read.
            try? trail.flush()
            return try trail.log.page(wanted, from: start, count: count, filesMax: Self.filesPerPageMax)
        }
        var answer: [String: AWSValue] = ["Events": .list(page.events.map(Self.value))]
        if let next = page.next { answer["NextToken"] = .string("\(next)") }
        return .structure(answer)
    }

    private func query(_ input: Input) throws(AWSError) -> AuditQuery {
        let (start, end) = (input.timestamp("StartTime"), input.timestamp("EndTime"))
        if let start, let end, start > end {
            throw fault("InvalidTimeRangeException", "StartTime is after EndTime.")
        }
        let oldest = Timestamp(seconds: Timestamp.now.seconds - AuditLog.secondsKept)
        var query = AuditQuery()
        query.hasData = false
        query.start = max(start ?? oldest, oldest).date
        query.end = end?.date
        let attributes = input.structures("LookupAttributes") ?? []
        guard attributes.count <= 1 else {
            throw fault("InvalidLookupAttributesException", "Only one lookup attribute is allowed.")
        }
        for attribute in attributes {
            guard let key = AuditQuery.Attribute(rawValue: attribute.string("AttributeKey") ?? "") else {
                throw fault("InvalidLookupAttributesException", "The AttributeKey is not a valid lookup attribute.")
            }
            query.attributes[key] = attribute.string("AttributeValue")
        }
        return query
    }

    private func place(_ input: Input) throws(AWSError) -> AuditLog.Place? {
        guard let token = input.string("NextToken") else { return nil }
        guard let place = AuditLog.Place(token) else {
            throw fault("InvalidNextTokenException", "NextToken was not issued by this region.")
        }
        return place
    }

    private static func value(_ event: AuditEvent) -> AWSValue {
        var fields: [String: AWSValue] = [
            "EventId": .string(event.eventID), "EventName": .string(event.eventName),
            "EventSource": .string(event.eventSource), "EventTime": .timestamp(event.time),
            "ReadOnly": .string("\(event.readOnly)"), "CloudTrailEvent": .string(event.json),
            "Resources": .list(
                event.resources.map { ["ResourceType": .string($0.type), "ResourceName": .string($0.name)] }),
        ]
        if let user = event.user { fields["Username"] = .string(user) }
        if let key = event.accessKey { fields["AccessKeyId"] = .string(key) }
        return .structure(fields)
    }
}
