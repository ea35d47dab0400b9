// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Carrying out the steps of a `CompactionPlan`: first new layers are written, then the map is changed to list them.
extension LayerMap {
    /// The layers that a step names, with their files.
    public func listed(_ run: [LayerDescriptor]) -> [Listed] {
        all.filter { live in run.contains { $0.number == live.layer.number } }
    }

    /// Writes the images of an `image` step, in key order.
    ///
    /// - Parameters:
    ///   - isFull: asked before each block; if so, the block begins the next image
    ///   - finish: ends the image whose chunks were emitted; the descriptor lacks its number and bytes
    /// - Throws: `notRetained` if a merge has coalesced versions across the target
    public func writeImages(
        of run: [LayerDescriptor], at points: [LSN], reader: some LayerReader<File>, isFull: () -> Bool,
        emit: (PlainChunk) throws -> Void, finish: (LayerDescriptor) throws -> Void
    ) throws {
        guard let target = points.last, let head = run.first, let tail = run.last else { return }
        let keys = head.first...tail.last
        let old = listed(run)
        let deltas = deltas.filter { $0.layer.end > head.through && $0.layer.start < target }
        if head.through < target, !deltas.allSatisfy({ $0.layer.answers(target) }) {
            throw LayerCoreError.notRetained(target)
        }
        // A pin at which the sources are no longer readable is already lost.
        let sources = run + deltas.map(\.layer)
        let pins = points.dropLast().filter { point in sources.allSatisfy { $0.answers(point) } }
        var merge = LayerMerge(
            image: old.isEmpty ? nil : try reader.cursor(old, keys),
            deltas: try deltas.map { try reader.cursor([$0], keys) }, tombstones: try reader.tombstones(deltas),
            after: head.through, through: target)
        var builder = ImageLayerBuilder(points: pins + [target])
        var layer = LayerDescriptor(
            number: 0, kind: .image, start: target, end: target, first: head.first, points: pins)
        func close(_ last: BlockKey) throws {
            try builder.flush(emit)
            layer.last = last
            try finish(layer)
        }
        while let group = try merge.next() {
            if isFull() {
                try close(group.key.predecessor)
                layer.first = group.key
            }
            try builder.append(group, emit)
        }
        try close(keys.upperBound)
    }

    /// Writes the entries and tombstones of a `merge` step. Chunks of other kinds are the caller's to copy.
    /// - Returns: the new delta, without its number and bytes
    public func writeDelta(
        merging run: [LayerDescriptor], at points: [LSN], reader: some LayerReader<File>,
        emit: (PlainChunk) throws -> Void
    ) throws -> LayerDescriptor {
        guard let head = run.first, let tail = run.last else { preconditionFailure("a merge needs a delta") }
        let old = listed(run)
        let zeros = try reader.tombstones(old)
        var merge = LayerMerge(
            image: nil, deltas: try old.map { try reader.cursor([$0], BlockKey.lowest...BlockKey.highest) },
            tombstones: zeros, after: .zero, through: LSN(.max))
        var thinner = DeltaThinner(points: points)
        var first: BlockKey?
        var last = BlockKey.lowest
        while let group = try merge.next() {
            if first == nil { first = group.key }
            last = group.key
            try thinner.append(group, emit)
        }
        try thinner.flush(emit)
        var rows = zeros.sorted
        try ChunkRows.emit(tombstones: &rows, emit)
        return LayerDescriptor(
            number: 0, kind: .delta, start: head.start, end: tail.end, first: first ?? .lowest, last: last,
            points: LayerDescriptor.points(merging: run, at: points))
    }

    public mutating func replace(_ numbers: Set<UInt32>, with made: [Listed]) {
        remove(numbers)
        for live in made { add(live) }
        sort()
    }

    /// A `retire` step: drops the deltas up to an LSN that every image reaches.
    public mutating func retire(through target: LSN) {
        deltas.removeAll { $0.layer.end <= target }
        retiredLSN = max(retiredLSN, target)
    }
}
