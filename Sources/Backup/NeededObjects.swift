// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import LayerStore
internal import ObjectStore
internal import VolumeModel

/// The manifests and layers of a volume that a cleanup must keep.
struct NeededObjects {
    let volume: VolumeID
    private let catalog: BackupCatalog
    private(set) var names: Set<String> = []
    /// The manifests that are missing or damaged.
    private var unreadable: Set<String> = []

    init(of volume: VolumeID, in catalog: BackupCatalog) {
        self.volume = volume
        self.catalog = catalog
    }

    mutating func add(_ segment: ArchivedSegment, of group: GroupID) {
        for layer in segment.layers { names.insert(BackupCatalog.name(volume, group, layer: layer.number)) }
    }

    /// - Parameter wanted: the LSNs of the restore points to keep. Any that is not among `points` is lost. The operator
    ///   may still recover it, and it may need any object
    mutating func add(_ points: [RestorePoint], of wanted: Set<UInt64>) throws {
        try add(points.flatMap(\.groups))
        let lost = wanted.subtracting(points.map(\.lsn))
        guard !lost.isEmpty else { return }
        names.formUnion(lost.map { BackupCatalog.name(volume, point: $0) })
        names.formUnion(try catalog.objects(of: volume))
    }

    /// Reads the manifests that have not been added yet. An idle group shares one across many restore points.
    mutating func add(_ entries: some Sequence<RestorePoint.Group>) throws {
        for entry in entries {
            let group = GroupID(entry.group)
            let manifest = BackupCatalog.name(volume, group, manifest: entry.manifest)
            guard names.insert(manifest).inserted else { continue }
            if let segment = try catalog.segmentIfReadable(volume, group, manifest: entry.manifest) {
                add(segment, of: group)
            } else {
                // The operator may still recover the manifest, and it may name any of the group's layers.
                unreadable.insert(manifest)
                names.formUnion(try catalog.store.list("\(volume)/\(group)/layer-"))
            }
        }
    }

    /// The needed objects that are missing and the damaged manifests, ascending.
    func lost(among present: [String]) -> [String] { names.subtracting(present).union(unreadable).sorted() }

    /// Divides objects that are to be removed, keeping their order.
    ///
    /// A group's layers are numbered upwards, and so are its manifests. No backup writes a name below one that a
    /// restore point needs, so those are *settled*: they can be removed while a backup runs.
    func divide(_ surplus: [String]) -> (settled: [String], recent: [String]) {
        func series(_ name: String) -> Substring { name[..<(name.lastIndex(of: "-") ?? name.endIndex)] }
        let newest = Dictionary(names.map { (series($0), $0) }) { max($0, $1) }
        var (settled, recent) = ([String](), [String]())
        for name in surplus {
            if name < newest[series(name)] ?? "" { settled.append(name) } else { recent.append(name) }
        }
        return (settled, recent)
    }
}
