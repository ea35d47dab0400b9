// SPDX-License-Identifier: Apache-2.0

internal import ControlPlane
internal import Region
internal import Synchronization
internal import Threads

/// Gives commands access to the region's AWS API.
extension RegionOptions {
    func accessKeys() throws -> AccessKeys {
        let directory = try readableDirectory()
        guard let keys = try AccessKeys.load(directory.accessKeys) else {
            throw RegionError(
                "\(directory.path) has no access keys yet",
                remedy: "start the region with `borealis up`, without --no-api")
        }
        return keys
    }

    /// Asks the control plane, and waits for its answer.
    func ask<Answer: Decodable & Sendable>(
        _ service: LocalClient.Service, _ operation: String, _ input: [String: String] = [:]
    ) throws -> Answer {
        let client = LocalClient(keys: try accessKeys())
        let result = Mutex<Result<Answer, any Error>?>(nil)
        let done = Latch()
        Task {
            let answer: Result<Answer, any Error>
            do { answer = .success(try await client.ask(service, operation, input)) } catch { answer = .failure(error) }
            result.withLock { $0 = answer }
            done.open()
        }
        guard done.wait(.seconds(30)), let answer = result.withLock({ $0 }) else {
            throw RegionError("the control plane does not answer", remedy: "see logs/control.log")
        }
        return try answer.get()
    }
}
