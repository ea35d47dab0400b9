// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct MachineMemoryTests {
    private func limit(_ groups: String, _ files: [String: String]) -> Int {
        MachineMemory.limit(of: groups, below: 1000) { files[String($0.trimmingPrefix("/sys/fs/cgroup"))] ?? "" }
    }

    @Test func `the lowest limit of a control group and its ancestors applies`() {
        #expect(limit("", [:]) == 1000)
        #expect(limit("0::/\n", ["/memory.max": "max\n"]) == 1000)
        #expect(limit("0::/\n", ["/memory.max": "300\n"]) == 300)
        #expect(limit("0::/a/b\n", ["/a/memory.max": "200\n", "/a/b/memory.max": "500\n"]) == 200)
        #expect(limit("3:cpu:/x\n2:memory:/docker/1\n", ["/memory/memory.limit_in_bytes": "400\n"]) == 400)
    }
}
