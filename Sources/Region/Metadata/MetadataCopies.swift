// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import GRDB
internal import Glibc
package import Logging
internal import Synchronization
internal import Threads

/// Copies of the metadata beside the storage nodes, so that losing `metadata.sqlite` loses nothing.
///
/// Each storage process's directory, local or remote, holds a copy. All are rewritten whenever a process's settings
/// change. As in the original, data keys and passwords are sealed, so a restore also needs the key ring, which no copy
/// includes. The map of protection groups depends on neither: every attach reads it from group 0's segments.
///
/// In a multi-machine region, each copy comes with a copy of the control plane's state, for the machine that takes
/// over. That state is copied first, so any cluster that it lacks is in the metadata, from which the control plane
/// adopts it. If that state cannot be read, the metadata goes without it, because engines wait for the copies.
package final class MetadataCopies: Sendable {
    private static let name = "metadata.sqlite"
    private static let controlName = "control.sqlite"
    /// The longest delay between retries of a failed copy while nothing changes.
    private static let longestPause: Duration = .seconds(300)
    private static let diskPatience: Duration = .seconds(5)

    private let directory: DataDirectory
    private let logger: Logger
    /// The storage processes whose copy is being written, each with whether the metadata has changed since it was read.
    private let changed = Mutex<[String: Bool]>([:])
    private let listed = Mutex<[String]>([])
    /// Whether the last `save` failed, so that the copies may lack a change although none is being written.
    let hasFailed = Atomic(false)
    /// Set when a copy goes without the control plane's state. Only another `save` makes up for that.
    let hasSkippedControlState = Atomic(false)
    /// Why the last attempt to write a copy failed in whole or in part, by storage process.
    let troubles = Mutex<[String: String]>([:])
    /// Signalled with each change.
    private let news = EventCount()
    /// The callbacks that send a copy to another machine, by storage process.
    private let carriers = Mutex<[String: Carrier]>([:])

    /// Receives file contents, keyed by path relative to the data directory.
    typealias Carrier = @Sendable ([String: Data]) throws -> Void

    package init(directory: DataDirectory, logger: Logger) {
        self.directory = directory
        self.logger = logger
    }

    /// Registers the callback that delivers a remote storage process's copy.
    func carry(to role: String, _ carrier: @escaping Carrier) { carriers.withLock { $0[role] = carrier } }

    /// How many other machines have the newest copy.
    var carried: Int {
        let roles = carriers.withLock { Array($0.keys) }
        return changed.withLock { changed in roles.count { changed[$0] == nil } }
    }

    /// Whether a majority of machines have the newest copy, so that no takeover can miss it.
    ///
    /// This machine counts only with its own copy, which is all that it votes with once it is a host.
    var isOnMajority: Bool {
        let own = lastingRoles()
        let isHere = changed.withLock { changed in own.contains { changed[$0] == nil } }
        return Succession.isEnough(isHere ? carried : carried - 1)
    }

    /// Retries failed copies now.
    func retry() { news.signal() }

    /// Starts writing a copy for every storage process, each on its own thread, so that a hung disk blocks no other.
    package func save(_ metadata: MetadataStore) throws {
        var isBegun = false
        defer { hasFailed.store(!isBegun, ordering: .releasing) }
        try metadata.beginRevision()
        isBegun = true
        for role in lastingRoles() + carriers.withLock({ Array($0.keys) }) { refresh(role, from: metadata) }
        news.signal()
    }

    /// Starts writing one storage process's copy. It makes no new revision, so the other copies stay current.
    package func refresh(_ role: String, from metadata: MetadataStore) {
        let isUnderWay = changed.withLock { $0.updateValue(true, forKey: role) != nil }
        if !isUnderWay { startThread("metadata") { [self] in writeChanges(of: metadata, for: role) } }
    }

    /// Returns once the copy is up to date. If a write fails, as on a full disk, the old copy stays, and the write is
    /// retried on the next change and otherwise with backoff.
    private func writeChanges(of metadata: MetadataStore, for role: String) {
        var backoff = Backoff(longest: Self.longestPause)
        while true {
            let seen = news.value
            guard takeChange(for: role) else { return }
            do {
                note(try write(metadata, for: role), for: role)
            } catch {
                changed.withLock { $0[role] = true }
                note("\(error)", for: role)
                news.wait(seen: seen, milliseconds: Int32(backoff.delay(afterRunOf: .zero).inMilliseconds))
            }
        }
    }

    private func note(_ trouble: String?, for role: String) {
        let last = troubles.withLock { exchange(&$0[role], with: trouble) }
        guard let trouble else { return }
        logger.log(
            level: trouble != last ? .warning : .debug, "a copy of the metadata cannot be written",
            metadata: ["process": "\(role)", "error": "\(trouble)"])
    }

    /// Whether there is something to write; if not, the next change needs a new thread.
    private func takeChange(for role: String) -> Bool {
        changed.withLock { changed in
            let isChanged = changed[role] == true
            changed[role] = isChanged ? false : nil
            return isChanged
        }
    }

    /// SQLite first copies to the metadata's own disk, because all other access to the database blocks meanwhile.
    /// - Returns: why the control plane's state was left out, if it was
    private func write(_ metadata: MetadataStore, for role: String) throws -> String? {
        let copy = "\(directory.run)/\(role).sqlite"
        defer { unlink(copy) }
        func content(of database: DatabaseQueue) throws -> Data {
            try database.copy(to: copy)
            return try Data(contentsOf: URL(fileURLWithPath: copy))
        }
        var files: [String: Data] = [:]
        var trouble: String?
        if carriers.withLock({ !$0.isEmpty }), !PrivateFile.isAbsent(directory.controlStore) {
            do {
                files[Self.place(of: role, Self.controlName)] = try content(of: .reading(directory.controlStore))
            } catch {
                trouble = "cannot copy \(directory.controlStore): \(error)"
                hasSkippedControlState.store(true, ordering: .relaxed)
            }
        }
        files[Self.place(of: role)] = try content(of: metadata.database)
        if let carrier = carriers.withLock({ $0[role] }) {
            try carrier(files)
        } else {
            for (place, content) in files { try PrivateFile.write(content, to: "\(directory.path)/\(place)") }
        }
        return trouble
    }

    /// The path and version of the newest readable copy on this machine.
    func newest() -> (path: String, knowledge: Knowledge)? {
        let copies = ((try? paths()) ?? []).compactMap { path in (try? Self.knowledge(in: path)).map { (path, $0) } }
        return copies.max { $0.1 < $1.1 }
    }

    /// Nil if this machine has no readable copy. Blocks while its disk hangs.
    func version() -> MetadataVersion? {
        try? newest().map { try MetadataStore(path: $0.path, isReadOnly: true).version() }
    }

    /// Also nil if the disk hangs.
    private func promptVersion() -> MetadataVersion? {
        let found = Mutex<MetadataVersion?>(nil)
        let isDone = Latch()
        startThread("metadata") { [self] in
            let version = version()
            found.withLock { $0 = version }
            isDone.open()
        }
        _ = isDone.wait(Self.diskPatience)
        return found.withLock { $0 }
    }

    /// The version of the newest copy on this machine.
    /// - Throws: if a copy cannot be read. It may hold a change that only one other machine has.
    package func knowledge() throws -> Knowledge { try paths().map(Self.knowledge(in:)).max() ?? .none }

    private func paths() throws -> [String] {
        try directory.storageRoles().map { "\(directory.path)/\(Self.place(of: $0))" }.filter {
            !PrivateFile.isAbsent($0)
        }
    }

    private static func knowledge(in path: String) throws -> Knowledge {
        try MetadataStore(path: path, isReadOnly: true).knowledge()
    }

    /// Refuses metadata that is older than a copy on this machine, which may have the only keys of later volumes.
    func check(_ metadata: MetadataStore) throws {
        guard let version = promptVersion(), try !metadata.supersedes(version) else { return }
        throw RegionError(
            "\(directory.metadata) is older than its copies",
            remedy: "move it away, and `up` restores the newest; to discard the later changes instead, and lose newer "
                + "clusters and all commits since a later backtrack or upgrade, delete "
                + "\(directory.path)/\(Self.place(of: "*"))")
    }

    /// Restores missing metadata from the newest copy, and the control plane's state if that is missing too.
    ///
    /// - Parameter replacesControlState: whether to restore the control plane's state even if there is one
    /// - Returns: the copy's path, or nil if the directory was never used
    /// - Throws: if storage nodes have data but no copy is readable: a new region must not be created over them
    func restore(replacesControlState: Bool = false) throws -> String? {
        if let best = newest() {
            let control = "\((best.path as NSString).deletingLastPathComponent)/\(Self.controlName)"
            if replacesControlState || PrivateFile.isAbsent(directory.controlStore), !PrivateFile.isAbsent(control) {
                do { try Self.put(.reading(control), in: directory.controlStore) } catch let error as DatabaseError {
                    throw RegionError(
                        "cannot restore \(directory.controlStore) from \(control): \(error)",
                        remedy: "check the free space; if the copy is damaged, replace it with another machine's")
                }
            }
            try Self.put(MetadataStore(path: best.path, isReadOnly: true).database, in: directory.metadata)
            return best.path
        }
        let used = try directory.storageRoles().map(directory.storage).first { !PrivateFile.isAbsent("\($0)/journal") }
        guard let used else { return nil }
        throw RegionError(
            "\(directory.metadata) is missing or empty, but \(used) holds volumes",
            remedy: "restore it from a backup: the volumes' keys are in it; or choose another --data")
    }

    private static func put(_ copy: DatabaseQueue, in path: String) throws {
        // The lost database's journal files would be mistaken for the copy's.
        for suffix in ["-wal", "-shm", "-journal"] { unlink(path + suffix) }
        try copy.copy(to: path)
    }

    /// A copy's path relative to the data directory.
    private static func place(of role: String, _ name: String = name) -> String { "storage/\(role)/\(name)" }

    /// Like `DataDirectory.storageRoles`, but repeats the last answer after an error, so that no copy passes for
    /// written.
    private func lastingRoles() -> [String] {
        let found = try? directory.storageRoles()
        return listed.withLock { listed in
            listed = found ?? listed
            return listed
        }
    }
}
