// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct GlobalPartTests {
    /// Whether a cluster counts as detached after these roles.
    private func isDetached(after roles: (isPrimary: Bool, globalCluster: String?)...) -> Bool {
        let last = roles.reduce(nil as GlobalPart?) { old, role in
            var part = GlobalPart(isPrimary: role.isPrimary)
            part.globalCluster = role.globalCluster
            part.noteDetachment(after: old)
            return part
        }
        return last?.detachedFrom != nil
    }

    @Test func `a secondary that leaves is detached, also if it founds another global cluster`() {
        #expect(isDetached(after: (false, "a"), (true, nil)))
        #expect(isDetached(after: (false, "a"), (true, nil), (true, "b")))
        #expect(isDetached(after: (false, "a"), (true, "b")))
    }

    @Test(arguments: [(0, false), (5, false), (7, true)])
    func `a primary that leaves is detached if it has missed a failover`(lossTerm: Int, isDetached: Bool) {
        var old = GlobalPart(isPrimary: true, lossTerm: 5)
        old.globalCluster = "a"
        var part = GlobalPart(isPrimary: true, lossTerm: lossTerm)
        part.noteDetachment(after: old)
        #expect(part.detachedFrom == (isDetached ? "a" : nil))
    }

    @Test func `a cluster that has replaced its primary is not detached`() {
        #expect(!isDetached(after: (false, "a"), (true, "a")))
        #expect(!isDetached(after: (false, "a"), (true, "a"), (true, nil)))
        #expect(!isDetached(after: (false, "a"), (true, "b"), (false, "b"), (true, "b")))
        #expect(!isDetached(after: (false, nil), (true, "a")), "the older version recorded no id")
    }
}
