// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct OrphanSearchTests {
    /// The orphan found after a hundred steps of one transaction each, with the primary cluster `lag` ahead.
    private func orphan(lag: UInt64 = 2, own: (UInt64) -> Set<String>, theirs: Set<String>?) -> String? {
        var search = OrphanSearch()
        for position: UInt64 in 0..<100 {
            search.step(at: position, own: { own(position) }, ask: { theirs.map { ($0, position + lag) } })
        }
        return search.isSure ? search.suspect : nil
    }

    @Test func `a transaction that stays prepared only on the secondary is an orphan`() {
        #expect(orphan(own: { _ in ["a", "b"] }, theirs: ["a", "c"]) == "b")
    }

    @Test func `a transaction that ends in log not yet replayed is not an orphan`() {
        #expect(orphan(lag: 60, own: { $0 < 60 ? ["a"] : [] }, theirs: []) == nil)
    }

    @Test func `a repeatedly reused transaction name is not an orphan`() {
        #expect(orphan(own: { $0 % 7 == 4 ? [] : ["a"] }, theirs: []) == nil)
    }

    @Test func `no orphan is reported while the primary cluster is unreachable`() {
        #expect(orphan(own: { _ in ["a"] }, theirs: nil) == nil)
    }
}
