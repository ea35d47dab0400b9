// SPDX-License-Identifier: Apache-2.0

import ClientText
import Testing

@Suite struct QuotingTests {
    @Test func `quotes and backslashes are escaped as requested`() {
        #expect(#"a'\""#.quoted(by: "'") == #"'a''\"'"#)
        #expect(#"a'\"#.quoted(by: "'", escape: "\\", doublingBackslashes: true) == #"'a\'\\'"#)
    }

    @Test(arguments: ["\u{600}'", "'\u{301}"])
    func `a quote that joins a neighbouring character is doubled too`(text: String) {
        #expect(text.quoted(by: "'").utf8.count { $0 == UInt8(ascii: "'") } == 4)
    }
}
