// SPDX-License-Identifier: Apache-2.0

internal import Foundation
package import NIOCore

/// The status that a storage process reports over the wire.
package struct StorageInventory: Codable, Sendable {
    package var nodes: [NodeStatus]

    init(nodes: [NodeStatus]) { self.nodes = nodes }

    package init(decoding buffer: ByteBuffer) throws {
        self = try JSONDecoder().decode(StorageInventory.self, from: Data(buffer.readableBytesView))
    }

    var encoded: ByteBuffer {
        get throws { ByteBuffer(bytes: try JSONEncoder().encode(self)) }
    }
}
