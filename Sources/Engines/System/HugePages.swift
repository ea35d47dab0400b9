// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Foundation

/// 2 MiB pages for the engines' buffer pools and for our own code, which reduce TLB misses.
///
/// Linux allocates huge pages on demand, up to a limit that defaults to 0. They come from free memory and are released
/// when the last process using them exits: Documentation/admin-guide/mm/hugetlbpage.rst. An engine that gets none falls
/// back to normal pages.
package enum HugePages {
    private static let reserved = "/proc/sys/vm/nr_hugepages"
    private static let limit = "/proc/sys/vm/nr_overcommit_hugepages"

    /// Whether an engine may request huge pages.
    static var areOffered: Bool { number(reserved) > 0 || number(limit) > 0 }

    /// Raises the limit to half of the machine's memory, unless one is already set.
    /// - Returns: whether there is a limit above 0 now; raising it requires root
    package static func offer() -> Bool {
        if areOffered { return true }
        // Larger pages, as on some ARM machines, would waste more memory than a small engine uses.
        let size = KernelFile.text("/proc/meminfo").split(separator: "\n").first { $0.hasPrefix("Hugepagesize:") }
        guard size?.hasSuffix(" 2048 kB") == true else { return false }
        let pages = ProcessInfo.processInfo.physicalMemory / 2 / (2 << 20)
        try? "\(pages)".write(toFile: limit, atomically: false, encoding: .ascii)
        return areOffered
    }

    /// Puts this program's code on transparent huge pages, unless those are turned off. May read from the disk.
    package static func mapOwnCode() {
        guard !KernelFile.text("/sys/kernel/mm/transparent_hugepage/enabled").contains("[never]") else { return }
        bx_map_code_on_huge_pages()
    }

    private static func number(_ file: String) -> Int {
        Int(KernelFile.text(file).trimmingCharacters(in: .whitespacesAndNewlines)) ?? 0
    }
}
