// SPDX-License-Identifier: Apache-2.0

/// Serves the API on each VPC endpoint's port for as long as the endpoint exists.
struct VPCEndpointListener: Sendable {
    let keeper: StateKeeper
    let ports: VPCEndpointPorts
    /// The API's server for each of its addresses.
    let servers: [HTTPEndpoint]

    /// Runs until the task is cancelled.
    func run() async {
        var serving: [String: Task<Void, Never>] = [:]
        defer { for task in serving.values { task.cancel() } }
        while !Task.isCancelled {
            let seen = keeper.version
            let wanted = keeper.state.vpcEndpoints
            for id in serving.keys where wanted[id] == nil { serving.removeValue(forKey: id)?.cancel() }
            for record in wanted.values where serving[record.id] == nil {
                serving[record.id] = Task { await serve(record.id, at: record.port) }
            }
            await keeper.awaitChange(since: seen, for: .seconds(60))
        }
    }

    private func serve(_ id: String, at port: Int) async {
        await withDiscardingTaskGroup { group in
            for var server in servers {
                server.port = port
                server.role = .vpcEndpoint(id, keeper)
                group.addTask { [server] in await server.keepRunning { ports.note(id, at: server.host, failure: $0) } }
            }
        }
        ports.forget(id)
    }
}
