// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import NetworkModel

/// A PrivateLink interface endpoint: an entry point to one API service, with its own security groups and policy.
///
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/vpc-interface-endpoints.html>
package struct VPCEndpointRecord: StateRecord {
    package static let kind = "vpcEndpoint"

    /// `vpce-` and 17 hexadecimal digits.
    package var id: String
    package var vpc: String
    /// The service's signing name.
    package var service: String
    /// A dedicated, permanent port on the API's addresses. On AWS, an endpoint has dedicated addresses instead.
    package var port: Int
    package var subnets: [String] = []
    package var securityGroups: [String] = []
    package var policy = VPCEndpointRecord.fullAccess
    /// `PrivateDnsEnabled`. Endpoints have no DNS names, so it is only stored and reported.
    package var hasPrivateDNS = true
    package var created: Timestamp
    /// The `ClientToken` of the call that created the endpoint.
    package var token: String?
    package var tags: [Tag] = []
}

extension VPCEndpointRecord {
    static let fullAccess = #"{"Statement":[{"Action":"*","Effect":"Allow","Principal":"*","Resource":"*"}]}"#
    /// Security group rules are matched against the port that the endpoint would have on AWS, not its actual port.
    private static let nominalPort = 443

    /// Whether the endpoint's security groups allow a client to connect.
    ///
    /// - Parameter client: the client's IP address; nil if it has already disconnected
    func admits(_ client: String?, in state: DesiredState) -> Bool {
        AddressRange.admits(client, to: state.allowedClients(of: securityGroups, at: Self.nominalPort))
    }
}

extension Account {
    /// The services that support endpoints, as a map from PrivateLink name to signing name.
    var endpointServices: [String: String] {
        let alike = [
            "rds", "rds-data", "secretsmanager", "kms", "sts", "sns", "monitoring", "cloudtrail", "config", "ec2",
            "logs", "pi", "application-autoscaling",
        ]
        var services = ["com.amazonaws.iam": "iam", "com.amazonaws.\(region).kinesis-streams": "kinesis"]
        for name in alike { services["com.amazonaws.\(region).\(name)"] = name }
        return services
    }
}
