// SPDX-License-Identifier: Apache-2.0

/// Where a call comes from.
package struct CallOrigin: Sendable {
    /// The client's IP address.
    let address: String
    /// The VPC endpoint that the call came through; nil for the API's own port.
    var endpoint: VPCEndpointRecord?

    package init(address: String) { self.address = address }

    /// The origin's IAM condition keys. As at AWS, a call through a VPC endpoint has no `aws:SourceIp`.
    var context: [String: [String]] {
        guard let endpoint else { return ["aws:sourceip": [address]] }
        return ["aws:vpcsourceip": [address], "aws:sourcevpce": [endpoint.id], "aws:sourcevpc": [endpoint.vpc]]
    }
}
