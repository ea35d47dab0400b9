// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Foundation
import Testing

struct UnreadableFileTests {
    /// A missing file is created afresh, which would replace the keys in an unreadable one.
    @Test func `an unreadable file is not mistaken for a missing one`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/unreadable-\(UUID().uuidString)"
        #expect(try AccessKeys.load(path) == nil)
        // Not even root can read a link to itself.
        try FileManager.default.createSymbolicLink(atPath: path, withDestinationPath: path)
        defer { unlink(path) }
        #expect(throws: (any Error).self) { try AccessKeys.load(path) }
        #expect(throws: (any Error).self) { try KnownRegions.load(path) }
        #expect(throws: (any Error).self) { try Topics.load(path) }
    }
}
