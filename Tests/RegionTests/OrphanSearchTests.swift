// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct OrphanSearchTests {
    /// After a hundred steps, each a transaction further, behind a primary cluster that is `lag` ahead.
    private func orphan(lag: UInt64 = 2, own: (UInt64) -> Set<String>, theirs: Set<String>?) -> String? {
        var search = OrphanSearch()
        for position: UInt64 in 0..<100 {
            search.step(at: position, own: { own(position) }, ask: { theirs.map { ($0, position + lag) } })
        }
        return search.isSure ? search.suspect : nil
    }

    @Test func `what stays prepared here alone is an orphan`() {
        #expect(orphan(own: { _ in ["a", "b"] }, theirs: ["a", "c"]) == "b")
    }

    @Test func `what is finished in the log that is still to come is none`() {
        #expect(orphan(lag: 60, own: { $0 < 60 ? ["a"] : [] }, theirs: []) == nil)
    }

    @Test func `a name that is used again and again is none`() {
        #expect(orphan(own: { $0 % 7 == 4 ? [] : ["a"] }, theirs: []) == nil)
    }

    @Test func `nothing is one while the primary cluster is away`() {
        #expect(orphan(own: { _ in ["a"] }, theirs: nil) == nil)
    }
}
