// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import NetworkModel

/// An interface endpoint of PrivateLink: a way to one service of the API, with its own security groups and its own policy.
///
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/vpc-interface-endpoints.html>
package struct VPCEndpointRecord: StateRecord {
    package static let kind = "vpcEndpoint"

    /// `vpce-` and 17 hexadecimal digits.
    package var id: String
    package var vpc: String
    /// The name that its service's requests are signed for.
    package var service: String
    /// Its own, at the API's addresses, for life. At AWS an endpoint has addresses of its own in the place of that.
    package var port: Int
    package var subnets: [String] = []
    package var securityGroups: [String] = []
    package var policy = VPCEndpointRecord.fullAccess
    /// `PrivateDnsEnabled`. Endpoints have no names, so it is only kept and shown.
    package var hasPrivateDNS = true
    package var created: Timestamp
    /// `ClientToken` of the call that has made it.
    package var token: String?
    package var tags: [Tag] = []
}

extension VPCEndpointRecord {
    static let fullAccess = #"{"Statement":[{"Action":"*","Effect":"Allow","Principal":"*","Resource":"*"}]}"#
    /// The port that rules of its security groups are about, whichever it has here: the one that it would have at AWS.
    private static let nominalPort = 443

    /// Whether its security groups let somebody connect.
    ///
    /// - Parameter client: his IP address; nil: he has gone again
    func admits(_ client: String?, in state: DesiredState) -> Bool {
        AddressRange.admits(client, to: state.allowedClients(of: securityGroups, at: Self.nominalPort))
    }
}

extension Account {
    /// What there can be endpoints for: the names that requests are signed for, by those that PrivateLink has.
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
