// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Sizes that decide when and how much is compacted; smaller in tests.
///
/// Merging costs each copy a rewrite, and reads are rare while the cache is warm: so layers pile up for a while, unless
/// reads suffer.
public struct CompactionLimits: Hashable, Sendable {
    /// A cut makes delta layers of about this many payload bytes.
    public var deltaBytes: UInt64 = 32 << 20
    /// An image file is closed at about this length.
    public var imageBytes: UInt64 = 128 << 20
    /// Deltas are merged when there are more than this.
    public var deltas = 24
    /// With up to this many deltas, only what reads need is compacted while the writer is busy.
    public var deltasWhileBusy = 48
    /// If the read of a page opens more deltas than this, the others are *excess reads*.
    public var deltasPerRead = 3
    /// Merging this many bytes takes about as much CPU time as one excess read.
    public var bytesPerExcessRead: UInt64 = 1 << 10
    /// The most deltas that one step merges.
    public var mergeWidth = 12
    /// No larger delta is made. A backup uploads a layer in one request, and S3 takes at most 5 GiB.
    public var mergedBytes: UInt64 = 4 << 30
    /// A round of images is due when the deltas exceed both this many bytes and half the size of the images.
    public var roundBytes: UInt64 = 1 << 30
    /// This many bytes of namespace records trigger a snapshot; this many bytes of timestamps trigger a round.
    public var recordBytes: UInt64 = 8 << 20

    public init() {}
}

/// What to compact next: a pure function of the layers, the horizon and the pins.
///
/// Images are rebuilt in *rounds*. A round has a target, the end of a delta at or below the horizon; each step brings a
/// run of neighbouring images up to it (unchanged images are only marked as reaching it); when all have arrived, the
/// deltas up to the target are dropped. Between rounds, small deltas are merged so that a read has few to look through.
/// A round is due when deltas have become numerous or large, or delete much data, as when a table is dropped. An
/// interrupted round resumes automatically, based on the images' `through`.
///
/// Even a few deltas are merged once excess reads have cost as much as the merge will. This is the break-even rule for
/// renting or buying (Karlin et al., *Competitive Snoopy Caching*, 1988): it at most doubles the cost of the reads.
///
/// No delta touches a dropped file's images again, so they are *tidied* when nothing else is due.
public struct CompactionPlan: Sendable {
    public enum Step: Hashable, Sendable {
        case none
        /// Make new images of these neighbouring ones (one may be `LayerDescriptor.nothing`), readable at `points`, the
        /// last of which is the target.
        case image(run: [LayerDescriptor], points: [LSN])
        /// Every image reaches the target: drop the deltas up to it.
        case retire(target: LSN, points: [LSN])
        /// Merge these neighbouring deltas.
        case merge([LayerDescriptor], points: [LSN])
    }

    /// The most images that one step of tidying joins.
    private static let joinedMax = 32

    public var step: Step
    /// Images that reach the round's target without being rewritten.
    public var advanced: [UInt32] = []
    public var target = LSN.zero

    /// - Parameters:
    ///   - layers: of the segment, any order
    ///   - horizon: every LSN from here on must stay readable
    ///   - pins: older LSNs that must stay readable too
    ///   - force: start a round even if the deltas are few
    ///   - isWriterBusy: leave alone what can wait
    ///   - excessReads: so far, less the cost of earlier merges; see `CompactionLimits.deltasPerRead`
    ///   - goneBytes: about how many bytes of the layers are of files that deltas up to an LSN remove or cut off
    ///   - isTouched: whether deltas hold anything for an image's keys in (after, through]
    ///   - isMostlyOld: whether most of an image is versions that only its `points` need
    public static func next(
        layers: [LayerDescriptor], horizon: LSN, pins: [LSN], limits: CompactionLimits, force: Bool = false,
        isWriterBusy: Bool = false, excessReads: UInt64 = 0, goneBytes: (_ through: LSN) throws -> UInt64,
        isTouched: (LayerDescriptor, _ after: LSN, _ through: LSN) throws -> Bool,
        isMostlyOld: (LayerDescriptor) throws -> Bool
    ) rethrows -> CompactionPlan {
        let deltas = layers.filter { $0.kind == .delta }.sorted { $0.end < $1.end }
        let isCrowded = deltas.count > (isWriterBusy ? limits.deltasWhileBusy : limits.deltas)
        let merge = merge(deltas, horizon, pins, limits, isCrowded: isCrowded, excessReads: excessReads)
        // A round comes before any merge. Merges alone would keep the deltas few for ever, and could span its target.
        if isWriterBusy, !isCrowded, merge == .none { return CompactionPlan(step: .none) }
        var images = layers.filter { $0.kind == .image }.sorted { $0.first < $1.first }
        if images.isEmpty { images = [.nothing] }
        let due = try roundTarget(images, deltas, horizon, limits, force) { isWriterBusy ? 0 : try goneBytes($0) }
        guard let target = due else {
            guard merge == .none, !isWriterBusy else { return CompactionPlan(step: merge) }
            return CompactionPlan(step: try tidy(images, horizon, pins, limits, isMostlyOld))
        }
        let points = readPoints(pins, below: target) + [target]
        var behind: [LayerDescriptor] = []
        var advanced: [UInt32] = []
        for image in images where image.through < target {
            if try image.number == 0 || isTouched(image, image.through, target) {
                behind.append(image)
            } else {
                advanced.append(image.number)
            }
        }
        guard let first = behind.first else {
            return CompactionPlan(step: .retire(target: target, points: points), advanced: advanced, target: target)
        }
        // Small neighbours are rewritten together, so that they become one file.
        var run = [first]
        var bytes = first.bytes
        for image in behind.dropFirst() {
            guard let last = run.last, image.first == last.last.successor, image.through == first.through,
                bytes + image.bytes <= limits.imageBytes
            else { break }
            run.append(image)
            bytes += image.bytes
        }
        return CompactionPlan(step: .image(run: run, points: points), advanced: advanced, target: target)
    }

    /// The target of the round that is under way or due; nil if none.
    private static func roundTarget(
        _ images: [LayerDescriptor], _ deltas: [LayerDescriptor], _ horizon: LSN, _ limits: CompactionLimits,
        _ force: Bool, goneBytes: (LSN) throws -> UInt64
    ) rethrows -> LSN? {
        let reached = images.map(\.through)
        if let high = reached.max(), let low = reached.min(), low < high { return high <= horizon ? high : nil }
        let done = reached.first ?? .zero
        // A crash between the last image and the dropping of deltas.
        if deltas.contains(where: { $0.end <= done }), done > .zero { return done <= horizon ? done : nil }
        let ready = deltas.filter { $0.end <= horizon }
        guard let target = ready.last?.end else { return nil }
        let imageBytes = images.reduce(0) { $0 + $1.bytes }
        let deltaBytes = ready.reduce(0) { $0 + $1.bytes }
        let isDue =
            force || deltaBytes > max(limits.roundBytes, imageBytes / 2)
            || (ready.count > limits.deltas && deltaBytes >= imageBytes / 8)
        if isDue { return target }
        // An engine deletes its log files constantly. That alone should not make rounds more frequent, unless they are
        // nearly free.
        let gone = try goneBytes(target)
        return gone > max(limits.roundBytes / 2, imageBytes / 4) || gone > (imageBytes + deltaBytes) / 8 * 7
            ? target : nil
    }

    /// Rewrites an image that is mostly kept for a pin that has ended, or else joins nearly empty neighbours.
    private static func tidy(
        _ images: [LayerDescriptor], _ horizon: LSN, _ pins: [LSN], _ limits: CompactionLimits,
        _ isMostlyOld: (LayerDescriptor) throws -> Bool
    ) rethrows -> Step {
        let through = images[0].through
        guard through <= horizon, images.allSatisfy({ $0.through == through }) else { return .none }
        let points = readPoints(pins, below: through) + [through]
        if let image = try images.first(where: { try !$0.points.allSatisfy(pins.contains) && isMostlyOld($0) }) {
            return .image(run: [image], points: points)
        }
        // A run fills half an image at most, so the result is one file.
        let small = images.split { $0.bytes > limits.imageBytes / UInt64(2 * joinedMax) }.first { $0.count > 1 }
        return small.map { .image(run: Array($0.prefix(joinedMax)), points: points) } ?? .none
    }

    /// The next merge, if there are too many deltas or reads suffer from them.
    private static func merge(
        _ deltas: [LayerDescriptor], _ horizon: LSN, _ pins: [LSN], _ limits: CompactionLimits, isCrowded: Bool,
        excessReads: UInt64
    ) -> Step {
        guard isCrowded || deltas.count > limits.deltasPerRead, let run = cheapestRun(deltas, horizon, limits),
            isCrowded || (!run.straddles && run.bytes / limits.bytesPerExcessRead < excessReads)
        else { return .none }
        return .merge(Array(deltas[run.places]), points: readPoints(pins, below: horizon) + [horizon])
    }

    /// Neighbouring deltas that could be merged.
    private struct Run {
        var places: ClosedRange<Int>
        var bytes: UInt64
        /// Whether it begins below the horizon and ends above.
        var straddles: Bool

        var cost: Double { Double(bytes) / Double((places.count - 1) * (places.count - 1)) }
    }

    /// Picks the run that minimizes bytes / (layers eliminated)². By bytes alone, a large layer would be written again
    /// and again together with the few small ones that have come after it. (Simulated over 32 GB of log, what is cut is
    /// written 1.3 to 1.9 times more; by bytes alone it was 4 to 7 times.) A run that straddles the horizon is the last
    /// choice: as one layer, it would take longer to become a round's target.
    private static func cheapestRun(_ deltas: [LayerDescriptor], _ horizon: LSN, _ limits: CompactionLimits) -> Run? {
        var best: Run?
        for first in deltas.indices {
            var bytes = deltas[first].bytes
            for last in deltas.indices[first...].prefix(limits.mergeWidth).dropFirst() {
                // Including a delta that was merged for a later horizon would lose earlier LSNs that are still
                // readable. (After a restart the horizon is behind for a while.)
                if deltas[last].points.last ?? .zero > horizon { break }
                bytes += deltas[last].bytes
                if bytes > limits.mergedBytes { break }
                let straddles = deltas[first].start < horizon && deltas[last].end > horizon
                let run = Run(places: first...last, bytes: bytes, straddles: straddles)
                if let best {
                    guard run.straddles == best.straddles ? run.cost < best.cost : best.straddles else { continue }
                }
                best = run
            }
        }
        return best
    }

    /// Pins below an LSN, ascending, each once.
    public static func readPoints(_ pins: [LSN], below limit: LSN) -> [LSN] {
        Set(pins).filter { $0 < limit }.sorted()
    }
}
