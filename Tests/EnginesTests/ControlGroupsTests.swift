// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct ControlGroupsTests {
    private func tasks(_ groups: String, _ files: [String: String]) -> Int {
        ControlGroups.tasksMax(of: groups) { files[String($0.trimmingPrefix("/sys/fs/cgroup"))] ?? "" }
    }

    @Test func `the lowest limit on tasks applies, in both versions`() {
        #expect(tasks("0::/\n", ["/pids.max": "max\n"]) == Int.max)
        #expect(tasks("0::/a/b\n", ["/a/pids.max": "64\n", "/a/b/pids.max": "500\n"]) == 64)
        #expect(tasks("8:pids:/x\n4:memory:/y\n", ["/pids/x/pids.max": "100\n", "/pids/y/pids.max": "1\n"]) == 100)
    }
}
