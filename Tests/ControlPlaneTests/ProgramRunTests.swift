// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Testing

@Suite struct ProgramRunTests {
    @Test(.mustEnd) func `a program that exceeds its time limit is killed`() {
        let sleep = ProgramRun("/bin/sleep", arguments: ["600"], limit: .milliseconds(100))
        #expect { try sleep.text() } throws: { "\($0)".contains("was killed") }
    }

    @Test func `a program receives its input and its output is returned`() throws {
        #expect(try ProgramRun("/bin/cat", arguments: [], input: "a\nb").text() == "a\nb")
    }
}
