// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Testing

@Suite struct LogEventTests {
    @Test func `the lines of one message are one event`() {
        #expect(EngineLog.postgresql.events(in: "a\n\tb\nc\n") == ["a\n\tb", "c"])
        let slow = ["# Time: 1\n# User@Host: a\nSELECT 1;", "# User@Host: b\nSELECT\n2;"]
        #expect(EngineLog.slowQuery.events(in: slow.joined(separator: "\n")) == slow)
        let general = ["261226 13:00:00\t 5 Query\tSELECT\n1", "\t\t 5 Quit", "2026-12-26T13:00:00.1Z\t 6 Quit"]
        #expect(EngineLog.general.events(in: general.joined(separator: "\n")) == general)
    }

    private static let patterns = [
        ("", true), ("ERROR key", true), ("ERROR lock", false), ("error", false), (#""duplicate key""#, true),
        (#""key duplicate""#, false), ("?FATAL ?ERROR", true), ("?FATAL ?PANIC", false), ("ERROR -orders", false),
        (#"-"no such" ERROR"#, true), (#""[7]""#, true),
    ]

    @Test(arguments: patterns)
    func `a filter pattern matches by terms`(pattern: String, isMatch: Bool) throws {
        #expect(try LogFilter(pattern).admits("[7] ERROR: duplicate key in orders") == isMatch)
    }

    @Test(arguments: ["{ $.a = 1 }", "[ip, user]", "%ERR.R%", "\"open"])
    func `unsupported patterns are refused, not treated as terms`(pattern: String) {
        #expect(throws: AWSError.self) { try LogFilter(pattern) }
    }
}
