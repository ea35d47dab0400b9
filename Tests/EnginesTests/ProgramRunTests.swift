// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct ProgramRunTests {
    @Test func `a program that exceeds its time limit is killed`() {
        let sleep = ProgramRun("/bin/sleep", arguments: ["600"], limit: .milliseconds(100))
        #expect { try sleep.text() } throws: { "\($0)".contains("was killed") }
    }

    @Test func `a program receives its input and its output is returned`() throws {
        let moreThanAPipeHolds = String(repeating: "a\nb", count: 200_000)
        #expect(try ProgramRun("/bin/cat", arguments: [], input: moreThanAPipeHolds).text() == moreThanAPipeHolds)
    }

    @Test func `a failure carries the last line of stderr`() {
        let run = ProgramRun("/bin/sh", arguments: ["-c", "echo first >&2; echo last >&2; echo other; exit 3"])
        let error = #expect(throws: EngineError.self) { try run.text() }
        #expect(error?.problem == "last")
    }
}
