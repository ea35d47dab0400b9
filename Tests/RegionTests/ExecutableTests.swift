// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Glibc
import Region
import Testing

@Suite struct ExecutableTests {
    @Test func `a process running a different executable is detected`() throws {
        let other = try ChildProcess.spawn(Launch(path: "/bin/sleep", arguments: ["60"]))
        defer {
            other.signal(SIGKILL)
            other.wait()
        }
        #expect(Executable.differs(from: other.pid))
        #expect(!Executable.differs(from: getpid()))
    }
}
