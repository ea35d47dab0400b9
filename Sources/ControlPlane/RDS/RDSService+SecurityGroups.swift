// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Which security groups clusters and proxies are in. `EC2Service` has what can be done with these.
extension RDSService {
    /// Those that a member of a request names; the default one if it names none.
    func securityGroups(_ input: Input, _ name: String, in state: DesiredState) throws(AWSError) -> [String] {
        let ids = input.strings(name) ?? []
        try checkSecurityGroups(ids, in: state)
        return ids.isEmpty ? [SecurityGroupRecord.defaultID] : ids
    }

    func checkSecurityGroups(_ ids: [String], in state: DesiredState) throws(AWSError) {
        guard let unknown = ids.first(where: { state.securityGroup($0) == nil }) else { return }
        throw .invalidValue(
            "Invalid security group, groupId= \(unknown.prefix(100)): this region has none of that identifier.")
    }
}
