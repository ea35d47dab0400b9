// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

extension ClusterRecord {
    static let defaultSubnetGroup = "default"

    /// A cluster with default settings.
    init(id: String, planeID: String, offer: EngineOffer, port: Int) {
        self.init(
            id: id, resourceID: ResourceID.make("cluster"), planeID: planeID, engine: offer.kind,
            engineVersion: offer.version, status: .creating, created: .now, host: "", port: port, masterUsername: "",
            isDatabaseMade: false, subnetGroup: Self.defaultSubnetGroup,
            securityGroups: [SecurityGroupRecord.defaultID],
            parameterGroup: offer.defaultGroup, backupRetentionDays: 1, backupWindow: "03:00-03:30",
            maintenanceWindow: "sun:05:00-sun:05:30", storageType: "aurora", logExports: [],
            isDeletionProtected: false, copiesTagsToSnapshots: false, upgradesMinorVersions: true, tags: [])
    }

    var vpcID: String { vpc ?? VPCRecord.defaultID }
}

extension InstanceRecord {
    init(
        id: String, planeID: String, cluster: String, instanceClass: String, offer: EngineOffer, account: Account
    ) {
        self.init(
            id: id, resourceID: ResourceID.make("db"), planeID: planeID, cluster: cluster,
            instanceClass: instanceClass, status: .available, zone: account.zones[0], created: .now, promotionTier: 1,
            parameterGroup: offer.defaultGroup, maintenanceWindow: "sun:05:30-sun:06:00",
            certificateAuthority: "rds-ca-rsa2048-g1", upgradesMinorVersions: true, isPubliclyAccessible: false,
            copiesTagsToSnapshots: false, tags: [], generation: 1)
    }
}

/// Identifiers that survive renames: a prefix and 26 letters and digits, as at AWS.
enum ResourceID {
    static func make(_ prefix: String) -> String { "\(prefix)-\(RandomText.base32(26))" }
}

extension DesiredState {
    /// An unused data plane name: the resource's own name, if that is free and short enough for a socket path.
    func planeID(for name: String, taken: some Sequence<String>, bytesMax: Int = .max) -> String {
        // The shortest name that `borealis up` has room for is demo-1. Other machines may have longer paths.
        let (taken, most) = (Set(taken), min(max(bytesMax, 6), 30))
        // The data plane accepts a volume's id in place of its cluster's name.
        guard name.count > most || taken.contains(name) || name.hasPrefix("vol-") else { return name }
        let digits = min(8, most - 2)
        while true {
            let candidate = "\(name.prefix(most - digits - 1))-\(RandomText.hexadecimal(digits))"
            if !taken.contains(candidate) { return candidate }
        }
    }

    /// Looks up a parameter group. The `default.FAMILY` groups exist without being stored.
    func parameterGroup(
        _ level: ParameterGroupRecord.Level, _ name: String, _ offers: [EngineOffer]
    ) -> ParameterGroupRecord? {
        let name = name.lowercased()
        if let stored = parameterGroups[ParameterGroupRecord.id(level, name)] { return stored }
        return defaultGroups(level, offers).first { $0.name == name }
    }

    func defaultGroups(_ level: ParameterGroupRecord.Level, _ offers: [EngineOffer]) -> [ParameterGroupRecord] {
        offers.map { offer in
            ParameterGroupRecord(
                level: level, name: offer.defaultGroup, family: offer.family,
                description: "Default \(level.rawValue) parameter group for \(offer.family)", values: [:], tags: [])
        }
    }

    func subnetGroup(_ name: String, _ account: Account) -> SubnetGroupRecord? {
        let name = name.lowercased()
        if let stored = subnetGroups[name] { return stored }
        guard name == ClusterRecord.defaultSubnetGroup else { return nil }
        let subnets = VPCRecord.standard(account).subnets.map { SubnetGroupRecord.Subnet(id: $0.id, zone: $0.zone) }
        return SubnetGroupRecord(id: name, description: "default", subnets: subnets, tags: [])
    }
}
