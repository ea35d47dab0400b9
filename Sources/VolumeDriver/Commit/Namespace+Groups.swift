// SPDX-License-Identifier: Apache-2.0

internal import NamespaceCore
internal import VolumeModel

/// Which groups hold which content. An unmapped chunk is in group 0.
extension Namespace {
    /// Groups that may hold content of the file's bytes [`from`, `to`), each once, sorted.
    func groups(of id: FileID, from: UInt64, to: UInt64, chunkBytes: UInt64) -> [GroupID] {
        guard let file = file(id), from < to else { return [] }
        let first = from / chunkBytes
        let last = (to - 1) / chunkBytes
        let mapped = file.chunks.filter { (first...last).contains($0.chunk) }
        var groups = Set(mapped.map(\.group))
        if UInt64(mapped.count) < last - first + 1 { groups.insert(.namespace) }
        return groups.sorted()
    }

    /// File bytes in each group, holes included. The sums wrap: a million files of maximum size would overflow them.
    func contentBytes(chunkBytes: UInt64) -> [GroupID: UInt64] {
        var bytes: [GroupID: UInt64] = [:]
        for id in fileIDs {
            guard let file = file(id) else { continue }
            var mapped: UInt64 = 0
            for place in file.chunks {
                let start = place.chunk * chunkBytes
                let held = start < file.size ? min(chunkBytes, file.size - start) : 0
                bytes[place.group, default: 0] &+= held
                mapped += held
            }
            bytes[.namespace, default: 0] &+= file.size - min(file.size, mapped)
        }
        return bytes
    }
}
