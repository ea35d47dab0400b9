// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Checks of parameters that several operations accept.
extension RDSService {
    /// - Parameter subject: what the group is for, such as "cluster"
    static func checkFamily(of group: ParameterGroupRecord, is family: String, for subject: String) throws(AWSError) {
        guard group.family != family else { return }
        throw .invalidCombination(
            "The parameter group \(group.name) with DBParameterGroupFamily \(group.family) cannot be used for this "
                + "\(subject). Use a group with DBParameterGroupFamily \(family).")
    }

    func checkZone(_ zone: String) throws(AWSError) {
        guard !account.zones.contains(zone) else { return }
        throw .invalidValue(
            "Invalid availability zone: [\(zone)]. This region has \(account.zones.joined(separator: ", ")).")
    }

    func checkOptionGroup(_ input: Input) throws(AWSError) {
        guard let group = input.string("OptionGroupName"), !group.hasPrefix("default:") else { return }
        throw fault("OptionGroupNotFoundFault", "Specified OptionGroupName: \(group) not found.")
    }

    static func checkEncrypted(_ input: Input) throws(AWSError) {
        guard input.boolean("StorageEncrypted") == false else { return }
        throw .invalidCombination("Every volume in this region is encrypted; omit StorageEncrypted.")
    }
}
