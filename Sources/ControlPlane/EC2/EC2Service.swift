// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import NetworkModel

/// The subset of Amazon EC2 that Aurora users need: VPCs, subnets, security groups and VPC endpoints.
///
/// The calls are those of <https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_Operations.html>.
/// `DesiredState.allowedClients` turns rules into address ranges, which the `Reconciler` passes to endpoints and
/// proxies.
package struct EC2Service: HandlerService {
    private static let pages = Page.Style(
        size: "MaxResults", sizes: 5...1000, usualSize: .max, marker: "NextToken", markerError: "InvalidNextToken")

    let model = ServiceModel.ec2
    let keeper: StateKeeper
    let account: Account
    let defaultVPC: VPCRecord
    let ports: VPCEndpointPorts

    static let handlers = joined(
        groupHandlers, ruleHandlers, tagHandlers, vpcHandlers, subnetHandlers, endpointHandlers)

    /// - Parameter addresses: the address range of the region's network, if it has one
    package init(
        keeper: StateKeeper, account: Account, addresses: AddressRange? = nil,
        ports: VPCEndpointPorts = VPCEndpointPorts()
    ) {
        self.keeper = keeper
        self.account = account
        self.ports = ports
        defaultVPC = .standard(account, addresses: addresses)
    }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        try await perform(operation, input)
    }

    /// Performs a call without a caller identity. Authorization happens earlier.
    package func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await perform(operation, Input(input))
    }

    private func perform(_ operation: String, _ input: Input) async throws -> AWSValue {
        guard input.boolean("DryRun") != true else {
            throw AWSError("DryRunOperation", "Request would have succeeded, but DryRun flag is set.", status: 412)
        }
        return try await handle(operation, input)
    }

    func arn(of id: String) -> String { account.ec2ARN("\(EC2Resource(id: id).rawValue)/\(id)") }

    /// - Parameter user: a resource that depends on the one being deleted, if any
    func checkUnused(_ id: String, by user: String?) throws(AWSError) {
        guard let user else { return }
        throw AWSError(
            "DependencyViolation", "resource \(id) has a dependent object: \(user). Detach or delete it.")
    }

    /// The items that a call names, or all items if it names none.
    ///
    /// - Parameters:
    ///   - member: the input member that lists the identifiers
    ///   - code: the error code for an unknown identifier
    func named<Item>(
        _ member: String, _ input: Input, among items: [Item], id: (Item) -> String, else code: String
    ) throws(AWSError) -> [Item] {
        guard let wanted = input.strings(member), !wanted.isEmpty else { return items }
        if let unknown = wanted.first(where: { name in !items.contains { id($0) == name } }) {
            throw AWSError(code, "The ID '\(unknown.prefix(100))' does not exist")
        }
        return items.filter { wanted.contains(id($0)) }
    }

    /// One page of a list, selected by `MaxResults` and `NextToken`. The token names the previous page's last item.
    ///
    /// - Parameter name: the response member that holds the list
    func page<Item>(
        _ items: [Item], as name: String, _ input: Input, id: (Item) -> String, _ describe: (Item) -> AWSValue
    ) throws(AWSError) -> AWSValue {
        try Page(input, Self.pages).answer(items, as: name, key: id, describe)
    }
}

extension Account {
    func ec2ARN(_ resource: String) -> String { arn(in: "ec2", resource) }
}
