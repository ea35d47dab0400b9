// SPDX-License-Identifier: Apache-2.0

/// The AWS account id and region name of this deployment.
package struct Account: Sendable, Equatable {
    package var id: String
    package var region: String

    package init(id: String = "123456789012", region: String = "us-east-1") {
        self.id = id
        self.region = region
    }

    /// The ARN of a regional resource of a service.
    func arn(in service: String, _ resource: String) -> String { "arn:aws:\(service):\(region):\(id):\(resource)" }

    /// The availability zone name for one of the data plane's zone letters.
    func zone(_ letter: String) -> String? { zones.first { !letter.isEmpty && $0 == region + letter } }

    func letter(ofZone name: String) -> String? { zones.contains(name) ? name.last.map(String.init) : nil }

    /// The region's three availability zones.
    var zones: [String] { ["a", "b", "c"].map { region + $0 } }
}
