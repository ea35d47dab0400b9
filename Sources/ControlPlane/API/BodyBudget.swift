// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import HummingbirdCore
internal import NIOCore
internal import Synchronization

/// Limits the memory for a listener's incomplete request bodies. Anyone can send those, because a signature cannot be
/// checked until the body has arrived.
final class BodyBudget: Sendable {
    /// The start of each body is not counted, so that ordinary calls still work while the budget is used up.
    private static let exemptBytes = 32 << 10
    private static let bytesMax = 64 << 20

    private let used = Atomic(0)

    /// - Throws: an `AWSError` if the body exceeds its own limit or the budget, or the connection's error
    func collect(_ body: RequestBody) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        var counted = 0
        defer { used.subtract(counted, ordering: .relaxed) }
        for try await piece in body {
            let size = bytes.count + piece.readableBytes
            guard size <= APIEndpoint.bodyBytesMax else { throw AWSError.requestTooLarge }
            let more = max(0, size - Self.exemptBytes) - counted
            counted += more
            guard more == 0 || used.add(more, ordering: .relaxed).newValue <= Self.bytesMax else {
                throw AWSError("ServiceUnavailable", "Too many large requests are in progress.", status: 503)
            }
            bytes += piece.readableBytesView
        }
        return bytes
    }
}
