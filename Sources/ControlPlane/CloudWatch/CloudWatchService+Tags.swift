// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Tags of alarms.
extension CloudWatchService {
    static let alarmTagHandlers: [String: Handler] = [
        "ListTagsForResource": { service, input in
            let alarm = try service.tagged(try input.required("ResourceARN"), in: service.keeper.state)
            return ["Tags": AWSValue(tags: alarm.tags)]
        },
        "TagResource": { try await $0.retag($1, TagChange(added: $1.tags())) },
        "UntagResource": { try await $0.retag($1, TagChange(removed: Set($1.strings("TagKeys") ?? []))) },
    ]

    private func tagged(_ arn: String, in state: DesiredState) throws(AWSError) -> AlarmRecord {
        guard let alarm = state.alarms.values.first(where: { $0.arn(account) == arn }) else {
            throw fault("ResourceNotFoundException", "There is no alarm \(arn.prefix(300)).")
        }
        return alarm
    }

    private func retag(_ input: Input, _ change: TagChange) async throws -> AWSValue {
        let arn = try input.required("ResourceARN")
        try await keeper.update { state in
            let alarm = try tagged(arn, in: state)
            state.alarms[alarm.id]?.tags = try change.applied(to: alarm.tags, or: AWSError.invalidValue)
        }
        return [:]
    }
}
