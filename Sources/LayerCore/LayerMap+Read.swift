// SPDX-License-Identifier: Apache-2.0

public import NIOCore
public import VolumeModel

extension LayerMap {
    /// One or more consecutive blocks of a file as of an LSN; nil for a block that is all zeros.
    ///
    /// - Parameter tail: for each block, its versions in the `TailIndex`
    /// - Throws: `notRetained`, `badChunk`
    public func blocks(
        file: FileID, range: Range<UInt64>, at lsn: LSN, tail: [[BlockVersion]], reader: some LayerReader<File>
    ) throws -> [ByteBuffer?] {
        var read = BlocksRead(file: file, range: range, lsn: lsn, set: self)
        try read.begin(tail)
        try read.lookInDeltas(reader)
        try read.lookInImages(reader)
        return try read.content()
    }
}

/// One read on its way down through the layers.
private struct BlocksRead<File: AnyObject & Sendable> {
    let file: FileID
    let range: Range<UInt64>
    let lsn: LSN
    let set: LayerMap<File>
    /// One per block.
    var histories: [BlockHistory]
    /// Per block, the LSN up to which deltas are irrelevant; nil if the image alone answers.
    var deltasAfter: [LSN?]

    init(file: FileID, range: Range<UInt64>, lsn: LSN, set: LayerMap<File>) {
        self.file = file
        self.range = range
        self.lsn = lsn
        self.set = set
        histories = Array(repeating: BlockHistory(), count: range.count)
        deltasAfter = Array(repeating: LSN.zero, count: range.count)
    }

    var keys: ClosedRange<BlockKey> {
        BlockKey(file: file, block: range.lowerBound)...BlockKey(file: file, block: range.upperBound - 1)
    }

    mutating func begin(_ newest: [[BlockVersion]]) throws {
        for live in set.images(in: keys) {
            guard live.layer.answers(lsn) else { throw LayerCoreError.notRetained(lsn) }
            for place in places(live.layer) { deltasAfter[place] = lsn >= live.layer.end ? live.layer.through : nil }
        }
        for place in histories.indices {
            histories[place].add(newest[place].filter { $0.lsn > set.layeredLSN })
        }
    }

    /// Which of the blocks an image is responsible for.
    private func places(_ image: LayerDescriptor) -> Range<Int> {
        let low = image.first.file < file ? range.lowerBound : max(range.lowerBound, image.first.block)
        let high = image.last.file > file ? range.upperBound - 1 : min(range.upperBound - 1, image.last.block)
        return Int(low - range.lowerBound)..<Int(high - range.lowerBound) + 1
    }

    var isComplete: Bool { histories.allSatisfy(\.isComplete) }

    /// Whether a delta's version at an LSN matters to a block.
    private func isOpen(_ place: Int, at version: LSN) -> Bool {
        !histories[place].isComplete && deltasAfter[place].map { version > $0 } ?? false
    }

    mutating func lookInDeltas(_ reader: some LayerReader<File>) throws {
        // Most deltas have nothing, and cost no allocation.
        var found = [[BlockVersion]](repeating: [], count: histories.count)
        for live in set.deltas.reversed() where live.layer.start < lsn {
            // The remaining deltas end even earlier.
            guard histories.indices.contains(where: { isOpen($0, at: live.layer.end) }) else { return }
            guard live.layer.answers(lsn) else { throw LayerCoreError.notRetained(lsn) }
            try reader.scan(live, keys) { entry in
                let place = Int(entry.key.block - range.lowerBound)
                if entry.lsn <= lsn, isOpen(place, at: entry.lsn) { found[place].append(.entry(entry)) }
            }
            for row in try reader.tombstones(of: file, in: live) where row.lsn <= lsn {
                for place in histories.indices where isOpen(place, at: row.lsn) {
                    guard let bytes = row.overlap(block: range.lowerBound + UInt64(place)) else { continue }
                    found[place].append(.zeros(row.lsn, bytes))
                }
            }
            for place in histories.indices where !found[place].isEmpty {
                histories[place].add(found[place])
                found[place].removeAll(keepingCapacity: true)
            }
        }
    }

    mutating func lookInImages(_ reader: some LayerReader<File>) throws {
        if isComplete { return }
        for live in set.images(in: keys) {
            var found = [BlockEntry?](repeating: nil, count: histories.count)
            try reader.scan(live, keys) { entry in
                if entry.lsn <= lsn { found[Int(entry.key.block - range.lowerBound)] = entry }
            }
            for place in places(live.layer) { if let entry = found[place] { histories[place].add([.entry(entry)]) } }
        }
    }

    func content() throws -> [ByteBuffer?] {
        var scratch = BlockOverlay(tracking: false)
        return try histories.map { try $0.content(using: &scratch) }
    }
}
