// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Foundation
import StorageNode
import Testing
import Threads

@Suite struct ThreadTests {
    /// A field of the calling thread's status in /proc.
    private static func status(_ field: String) throws -> String? {
        try String(contentsOfFile: "/proc/thread-self/status", encoding: .utf8).split(separator: "\n")
            .first { $0.hasPrefix("\(field):") }.map(String.init)
    }

    /// The processors that it may use.
    private static func processors() throws -> String? { try status("Cpus_allowed_list") }

    @Test func `a new thread has the process's CPU affinity, not that of its creator`() async throws {
        let found = try await withCheckedThrowingContinuation { done in
            startThread("outer") {
                let all = Result { try Self.processors() }
                bx_thread_takes_share(0, 2)
                let share = Result { try Self.processors() }
                startThread("inner") {
                    done.resume(with: Result { [try all.get(), try share.get(), try Self.processors()] })
                }
            }
        }
        #expect(found[2] == found[0])
        #expect((found[1] != found[0]) == (ProcessInfo.processInfo.activeProcessorCount > 1))
    }

    /// The keeper of the local cache runs with the engine account's file permissions, and may start a repair. Only
    /// under root can a thread's permissions differ from the process's.
    @Test func `a new thread has the process's file permissions, not those of its creator`() async throws {
        let found: [String?] = try await withCheckedThrowingContinuation { done in
            startThread("outer") {
                let own = Result { try Self.status("Uid") }
                bx_files_as(65534, 65534)
                startThread("inner") {
                    done.resume(with: Result { [try own.get(), try Self.status("Uid")] })
                }
            }
        }
        #expect(found[1] == found[0])
    }
}
