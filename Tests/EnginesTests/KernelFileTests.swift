// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct KernelFileTests {
    @Test func `a file of several pages is read to its end`() {
        let maps = KernelFile.text("/proc/self/maps")
        #expect(maps.utf8.count > 4096)
        #expect(maps.contains("[stack]"))
    }

    @Test func `a missing file is empty`() { #expect(KernelFile.text("/proc/0/maps").isEmpty) }
}
