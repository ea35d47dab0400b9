// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Testing

/// Calls `connect` with the path of a Unix socket. Its first client is passed to `serve`, on another thread.
func withServer(
    _ serve: @escaping @Sendable (_ client: Int32) -> Void, connect: (_ path: String) throws -> Void
) throws {
    let path = FileManager.default.temporaryDirectory.path + "/server-\(UUID())"
    defer { unlink(path) }
    let listener = try #require(LocalSocket.listen(path))
    defer { close(listener) }
    Thread.detachNewThread {
        let client = accept(listener, nil, nil)
        defer { close(client) }
        serve(client)
    }
    try connect(path)
}
