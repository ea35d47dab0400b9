// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Keyring

/// An audit requirement that applies to every resource of one type.
package struct ComplianceRule: Sendable {
    /// A rule's result for one resource.
    package struct Finding: Encodable, Sendable {
        /// The resource's name or, for a key, its id.
        package var resource: String
        package var isCompliant: Bool
        /// What was observed, and the remedy if it is not compliant.
        package var evidence: String

        package init(resource: String, isCompliant: Bool, evidence: String) {
            self.resource = resource
            self.isCompliant = isCompliant
            self.evidence = evidence
        }
    }

    /// The input to the rules: a snapshot of the region.
    package struct Facts: Sendable {
        var state: DesiredState
        var observed: [ObservedCluster]
        var keys: [KeyFacts]
        var trail: AuditLog
        var account: Account
        var now: Timestamp
        /// The topics of `borealis topic set`.
        var routes = Topics()

        package init(
            state: DesiredState, observed: [ObservedCluster], keys: [KeyFacts], trail: AuditLog, account: Account,
            now: Timestamp
        ) {
            self.state = state
            self.observed = observed
            self.keys = keys
            self.trail = trail
            self.account = account
            self.now = now
        }

        func observed(_ cluster: ClusterRecord) -> ObservedCluster? { observed.first { $0.id == cluster.planeID } }
    }

    /// The name of the corresponding AWS managed rule, if there is one.
    package let name: String
    package let description: String
    /// The CloudFormation type name, such as `AWS::RDS::DBCluster`.
    let resourceType: String
    /// Returns the findings sorted by resource. May read files.
    package let findings: @Sendable (Facts) throws -> [Finding]

    /// Nil: the rule does not apply.
    typealias Verdict = (isCompliant: Bool, evidence: String)?

    /// - Parameter control: the NIST SP 800-53 revision 5 control that the rule provides evidence for
    init<Resource>(
        _ name: String, _ control: String, _ demand: String, of kind: Kind<Resource>,
        _ judge: @escaping @Sendable (Resource, Facts) throws -> Verdict
    ) {
        self.name = name
        description = "\(demand) (NIST SP 800-53: \(control))"
        resourceType = kind.type
        findings = { facts in
            try kind.all(facts).sorted { $0.key < $1.key }.compactMap { name, resource in
                try judge(resource, facts).map {
                    Finding(resource: name, isCompliant: $0.isCompliant, evidence: $0.evidence)
                }
            }
        }
    }

    /// The resources of a type, by their names.
    struct Kind<Resource>: Sendable {
        var type: String
        var all: @Sendable (Facts) -> [String: Resource]
    }
}

extension ComplianceRule.Kind<ClusterRecord> {
    static let clusters = Self(type: "AWS::RDS::DBCluster") { $0.state.clusters }
}

extension ComplianceRule.Kind<ObservedCluster.Instance> {
    /// Instances as observed, ignoring changes that are pending a reboot.
    static let instances = Self(type: "AWS::RDS::DBInstance") { facts in
        facts.state.instances.compactMapValues { record in
            facts.state.clusters[record.cluster].flatMap(facts.observed)?.instance(record.planeID)
        }
    }
}

extension ComplianceRule.Kind<ProxyRecord> {
    static let proxies = Self(type: "AWS::RDS::DBProxy") { $0.state.proxies }
}

extension ComplianceRule.Kind<KeyTerms> {
    /// Customer managed keys only.
    static let keys = Self(type: "AWS::KMS::Key") { facts in
        facts.keys.reduce(into: [:]) { $0[$1.id] = $1.terms }
    }
}

extension ComplianceRule.Kind<IdentityRecord> {
    static let users = Self(type: "AWS::IAM::User") { facts in
        facts.state.identities(.user).reduce(into: [:]) { $0[$1.name] = $1 }
    }
}

extension ComplianceRule.Kind<AuditLog> {
    static let trail = Self(type: "AWS::CloudTrail::Trail") { ["audit": $0.trail] }
}
