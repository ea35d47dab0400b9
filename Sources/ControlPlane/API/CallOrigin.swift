// SPDX-License-Identifier: Apache-2.0

/// Where a call comes from.
package struct CallOrigin: Sendable {
    /// The client's IP address.
    let address: String
    /// What it came through; nil: it came to the API's own port.
    var endpoint: VPCEndpointRecord?

    package init(address: String) { self.address = address }

    /// What condition keys say of it. As at AWS, a call through a VPC endpoint has no `aws:SourceIp`.
    var context: [String: [String]] {
        guard let endpoint else { return ["aws:sourceip": [address]] }
        return ["aws:vpcsourceip": [address], "aws:sourcevpce": [endpoint.id], "aws:sourcevpc": [endpoint.vpc]]
    }
}
