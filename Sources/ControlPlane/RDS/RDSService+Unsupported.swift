// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Resource types that do not exist here. Clients list them in the course of other work, so listing returns an empty
/// result. Creating one is refused.
extension RDSService {
    /// A list operation, its identifier member, its not-found fault, and the response member that holds the list.
    private struct Listing {
        let operation: String
        let identifier: String?
        let fault: String?
        let list: String
    }

    private static let emptyListings = [
        Listing(
            operation: "DescribePendingMaintenanceActions", identifier: nil, fault: nil,
            list: "PendingMaintenanceActions"),
        Listing(
            operation: "DescribeBlueGreenDeployments", identifier: "BlueGreenDeploymentIdentifier",
            fault: "BlueGreenDeploymentNotFoundFault", list: "BlueGreenDeployments"),
    ]

    static let unsupportedHandlers = Dictionary(
        uniqueKeysWithValues: emptyListings.map { listing in
            let handler: Handler = { service, input in
                if let identifier = listing.identifier, let fault = listing.fault, let name = input.string(identifier),
                    !name.isEmpty
                {
                    throw service.fault(fault, "\(name.prefix(200)) not found.")
                }
                _ = try Page(input)
                return .structure([listing.list: .list([])])
            }
            return (listing.operation, handler)
        })
}
