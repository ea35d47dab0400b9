// SPDX-License-Identifier: Apache-2.0

package import LayerCore
internal import NIOCore

/// A layer that is not what was written.
package struct DamagedLayer: Hashable, Sendable {
    package var layer: LayerDescriptor
    /// The chunks that do not authenticate; empty if it is the header, the index or the file as a whole.
    package var chunks: [UInt32]
    package var what: String
}

/// Counts of a segment.
package struct LayerStatistics: Sendable {
    package var layers: Int
    package var deltas: Int
    /// Layers of which nothing can be read.
    package var damaged: Int
    /// Length of all files.
    package var bytes: UInt64
}

/// A chunk of a layer: where a scrub goes on, or where damage was found.
package struct ScrubPosition: Hashable, Sendable {
    package var layer: UInt32
    package var chunk: UInt32

    package init(layer: UInt32 = 0, chunk: UInt32 = 0) {
        self.layer = layer
        self.chunk = chunk
    }
}

/// What a part of a scrub has found.
package struct ScrubReport: Sendable {
    package var damaged: [DamagedLayer] = []
    package var bytes: UInt64 = 0
    /// Whether something was skipped, for lack of descriptors or memory.
    package var isIncomplete = false
    /// Where to resume; nil at the end.
    package var next: ScrubPosition?
}

extension LayerStore {
    /// Reads about `bytesMax` bytes from the disk (bypassing caches, as far as the kernel allows) and authenticates
    /// them, in order of the layers' numbers. A layer with a wrong header or index is quarantined; a damaged chunk
    /// fails by itself whenever it is needed.
    package func scrub(from start: ScrubPosition, bytesMax: UInt64) -> ScrubReport {
        var report = ScrubReport()
        let layers = current.all.filter { $0.layer.number >= start.layer }.sorted { $0.layer.number < $1.layer.number }
        for live in layers {
            let first = live.layer.number == start.layer ? start.chunk : 0
            if first == 0 {
                live.file.forgetPages()
                if let what = wholeDamage(live) {
                    report.damaged.append(DamagedLayer(layer: live.layer, chunks: [], what: what))
                    continue
                }
            }
            if let next = scrub(live, from: first, bytesMax, &report) {
                report.next = ScrubPosition(layer: live.layer.number, chunk: next)
                return report
            }
        }
        return report
    }

    /// Reads damaged places again, since a read error may pass, after opening anew all layers that are out of use.
    /// - Returns: whether those places and layers are sound now
    package func recheck(_ places: Set<ScrubPosition>) -> Bool {
        let set = current
        let opened = set.all.filter { $0.file.damage != nil }.compactMap { live -> LiveLayer? in
            let file = try? LayerFile.open(live.layer, directory, identity, origins: set.origins, sealer)
            return file.flatMap { $0.damage == nil ? LiveLayer(layer: live.layer, file: $0) : nil }
        }
        if !opened.isEmpty {
            try? commit { set in
                for live in opened where set.all.contains(where: { $0.layer == live.layer }) {
                    set.remove([live.layer.number])
                    set.add(live)
                }
                set.sort()
            }
        }
        return current.all.allSatisfy { live in
            let chunks = places.filter { $0.layer == live.layer.number }.map { Int($0.chunk) }
            guard !chunks.isEmpty else { return live.file.damage == nil }
            live.file.forgetPages()
            return wholeDamage(live) == nil
                && chunks.filter(live.file.rows.indices.contains).allSatisfy { (try? live.file.chunk($0)) != nil }
        }
    }

    /// Rewrites the manifest from memory if it is lost or damaged, which would otherwise fail the node's next start.
    /// - Returns: whether it was
    package func repairManifest() throws -> Bool {
        do throws(LayerStoreError) {
            try directory.open(Manifest.name).forgetPages()
            _ = try Manifest(readingFrom: directory.path, on: directory.disk, identity)
            return false
        } catch {
            guard error.shortageErrno == nil else { return false }
        }
        try commit { _ in }
        return true
    }

    /// What is wrong with a layer's header or index, which makes all of it unreadable.
    private func wholeDamage(_ live: LiveLayer) -> String? {
        if let what = live.file.damage { return what }
        do throws(LayerStoreError) {
            let index = try LayerFile.readIndex(directory, live.layer, [live.file.identity], sealer)
            guard index.rows == live.file.rows else {
                throw .damaged(layer: live.layer.number, chunk: nil, what: "index changed")
            }
            return nil
        } catch {
            guard error.shortageErrno == nil else { return nil }
            // A compaction may have removed it meanwhile.
            guard current.all.contains(where: { $0.layer.number == live.layer.number }) else { return nil }
            // An I/O error may pass. If it has hit all copies, as on one disk, no peer could replace them.
            if case .damaged = error { live.file.quarantine("\(error)") }
            return "\(error)"
        }
    }

    /// - Returns: the chunk to resume from once enough was read; nil at the end of the layer
    private func scrub(_ live: LiveLayer, from first: UInt32, _ bytesMax: UInt64, _ report: inout ScrubReport)
        -> UInt32?
    {
        var damage = DamagedLayer(layer: live.layer, chunks: [], what: "")
        defer {
            // Caching all of a node's data would evict the pages that engines read.
            live.file.forgetPages()
            if !damage.chunks.isEmpty {
                cache.forget(store: cacheNumber, layer: live.layer.number)
                report.damaged.append(damage)
            }
        }
        for index in live.file.rows.indices.dropFirst(Int(first)) {
            if report.bytes >= bytesMax { return UInt32(index) }
            report.bytes += UInt64(live.file.rows[index].length)
            do { _ = try live.file.chunk(index) } catch {
                if case .shortage = error {
                    report.isIncomplete = true
                    return nil
                }
                damage.chunks.append(UInt32(index))
                damage.what = "\(error)"
            }
        }
        return nil
    }

    /// The starts of the layers whose file or index could not be read.
    package var lostLayers: [ScrubPosition] {
        current.all.filter { $0.file.damage != nil }.map { ScrubPosition(layer: $0.layer.number) }
    }

    package var statistics: LayerStatistics {
        let all = current.all
        return LayerStatistics(
            layers: all.count, deltas: all.count { $0.layer.kind == .delta },
            damaged: all.count { $0.file.damage != nil }, bytes: all.reduce(0) { $0 + $1.layer.bytes })
    }
}
