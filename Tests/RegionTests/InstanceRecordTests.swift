// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct InstanceRecordTests {
    @Test(arguments: ["demo-2", "a", "shop-reader-1--5f3a"])
    func `names are letters, digits and hyphens`(name: String) { #expect(InstanceRecord.isName(name)) }

    @Test(arguments: ["", "..", "a/b", "a b", "Demo", "2nd", "-a", "é", "a\n", String(repeating: "a", count: 64)])
    func `names unsuitable for a directory or certificate are refused`(name: String) {
        #expect(!InstanceRecord.isName(name))
    }
}
