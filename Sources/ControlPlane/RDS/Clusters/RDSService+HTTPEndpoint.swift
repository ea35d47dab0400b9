// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Enables and disables the Data API (`DataAPIService`) for a cluster.
extension RDSService {
    static let httpEndpointHandlers: [String: Handler] = [
        "EnableHttpEndpoint": { try await $0.setHTTPEndpoint($1, isEnabled: true) },
        "DisableHttpEndpoint": { try await $0.setHTTPEndpoint($1, isEnabled: false) },
    ]

    private func setHTTPEndpoint(_ input: Input, isEnabled: Bool) async throws -> AWSValue {
        let name = try input.required("ResourceArn")
        return try await update { state in
            guard let record = try? cluster(name, in: state) else {
                throw fault("ResourceNotFoundFault", "There is no DB cluster \(name.prefix(200)).")
            }
            guard record.status.isSettled else {
                throw fault(
                    "InvalidResourceStateFault",
                    "The DB cluster \(record.id) is \(record.status.rawValue): try again when it has finished.")
            }
            state.clusters[record.id]?.hasHTTPEndpoint = isEnabled
            return [
                "ResourceArn": .string(account.arn(.cluster, record.id)), "HttpEndpointEnabled": .boolean(isEnabled),
            ]
        }
    }
}
