// SPDX-License-Identifier: Apache-2.0

import Files
import Foundation
import Synchronization
import Testing

@Suite struct PrivateFileTests {
    /// A host gets the key ring with each of several concurrent requests.
    @Test func `threads that write one file never leave it incomplete`() {
        let path = FileManager.default.temporaryDirectory.path + "/private-\(UUID())"
        defer { unlink(path) }
        let content = Data(repeating: 7, count: 4096)
        let failures = Atomic(0)
        DispatchQueue.concurrentPerform(iterations: 100) { _ in
            if (try? PrivateFile.write(content, to: path)) == nil || (try? PrivateFile.read(path)) != content {
                failures.add(1, ordering: .relaxed)
            }
        }
        let count = failures.load(ordering: .relaxed)
        #expect(count == 0)
    }
}
