// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Tags of alarms.
extension CloudWatchService {
    static let alarmTagHandlers: [String: Handler] = [
        "ListTagsForResource": { service, input in
            let alarm = try service.tagged(try input.required("ResourceARN"), in: service.keeper.state)
            return ["Tags": RDSService.tagList(alarm.tags)]
        },
        "TagResource": { service, input in
            let added = try input.tags()
            return try await service.changeTags(input) { RDSService.merge(added, into: $0) }
        },
        "UntagResource": { service, input in
            let keys = Set(input.strings("TagKeys") ?? [])
            return try await service.changeTags(input) { tags in tags.filter { !keys.contains($0.key) } }
        },
    ]

    private func tagged(_ arn: String, in state: DesiredState) throws(AWSError) -> AlarmRecord {
        guard let alarm = state.alarms.values.first(where: { $0.arn(account) == arn }) else {
            throw fault("ResourceNotFoundException", "There is no alarm \(arn.prefix(300)).")
        }
        return alarm
    }

    private func changeTags(
        _ input: Input, _ change: @escaping @Sendable ([Tag]) -> [Tag]
    ) async throws -> AWSValue {
        let arn = try input.required("ResourceARN")
        try await keeper.update { state in
            let alarm = try tagged(arn, in: state)
            let tags = change(alarm.tags)
            guard tags.count <= Quota.tagsPerResource else {
                throw AWSError.invalidValue("A resource has at most \(Quota.tagsPerResource) tags.")
            }
            state.alarms[alarm.id]?.tags = tags
        }
        return [:]
    }
}
