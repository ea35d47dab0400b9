// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import VolumeModel

/// Written beside the local cache when a volume is let go cleanly: what the cache holds is the volume as of an LSN.
///
/// The next attach takes the note away first, so whatever crashes afterwards finds none, and trusts it only if nothing was
/// written since and the machine has not been started anew: the cache is never flushed, so a power failure may have torn it.
/// Nor is a copy trusted: many tools write zeros where there were holes, and a hole is what tells that a block is not there.
struct CacheNote: Codable, Equatable {
    var volume: String
    var vdl: UInt64
    /// Account that owns the files.
    var owner: Int32
    var boot: String
    /// When it was written, nanoseconds since 1970. The files have not changed since, and a copy's have: no tool sets the time of
    /// a file's last change (`st_ctim`).
    var written: Int64
    /// Files with holes that lack nothing: what is not there was never written, as in a log that was made at its full length.
    var sparse: Set<UInt64>

    /// - Returns: nil where the system does not tell one boot from another
    init?(_ configuration: DriverConfiguration, vdl: LSN, sparse: Set<UInt64>, written: Int64 = CacheNote.now) {
        guard let boot = try? String(contentsOfFile: "/proc/sys/kernel/random/boot_id", encoding: .utf8) else {
            return nil
        }
        volume = configuration.volume.description
        self.vdl = vdl.value
        owner = configuration.owner.uid
        self.written = written
        self.sparse = sparse
        self.boot = boot.trimmingCharacters(in: .whitespacesAndNewlines)
    }

    static var now: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_REALTIME, &time)
        return time.nanoseconds
    }

    private static func path(_ directory: String) -> String { "\(directory)/cache.json" }

    /// The note of the last detach, if there is one. It is gone when this returns.
    static func take(from directory: String) -> CacheNote? {
        let bytes = FileManager.default.contents(atPath: path(directory))
        guard unlink(path(directory)) == 0, let bytes else { return nil }
        return try? JSONDecoder().decode(CacheNote.self, from: bytes)
    }

    /// A note that cannot be written costs a cold cache and nothing else.
    func leave(in directory: String) {
        guard let bytes = try? JSONEncoder().encode(self) else { return }
        _ = FileManager.default.createFile(
            atPath: Self.path(directory), contents: bytes, attributes: [.posixPermissions: 0o600])
    }
}

extension timespec {
    /// Since whatever the clock counts from.
    var nanoseconds: Int64 { Int64(tv_sec) * 1_000_000_000 + Int64(tv_nsec) }
}
