// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Keyring
package import Logging
internal import Synchronization
internal import VolumeDriver

/// Writes the files of parcels into a host's data directory, but never over those of a later parcel.
///
/// A parcel that waits for a hung disk outlives its request, and the supervisor sends others meanwhile. If it replaced
/// their key ring, this host could take over the region with metadata that no key opens.
package final class ParcelReceiver: Sendable {
    /// The stamp of one file's content. Each has its own lock, so that a hung disk holds up no file on another.
    private final class Version: Sendable {
        let stamp = Mutex<Parcel.Stamp?>(nil)
        /// Whether the last attempt to write the file succeeded. Changes only under the lock.
        let isDurable = Atomic(false)
    }

    private let directory: DataDirectory
    private let logger: Logger
    /// By path. Memory suffices, since no request outlives this process.
    private let versions = Mutex<[String: Version]>([:])

    package init(_ directory: DataDirectory, logger: Logger) {
        self.directory = directory
        self.logger = logger
    }

    /// Writes the files durably, accessible only to the directory's owner. In this order, keys precede the metadata.
    package func unpack(_ parcel: Parcel) throws {
        for (place, content) in parcel.files.sorted(by: { $0.key < $1.key }) {
            guard !place.split(separator: "/").contains("..") else {
                throw RegionError(
                    "\(place) is outside the data directory", remedy: "use the same borealis version on both machines")
            }
            let version = version(of: place)
            try version.stamp.withLock { stamp in
                if let stamp, stamp > parcel.stamp {
                    // A later parcel of the same supervisor has all that this one has. Another supervisor's may not.
                    if stamp.start == parcel.stamp.start { return }
                    throw RegionError("a later supervisor has written \(place)", remedy: "restart `borealis host`")
                }
                let wasDurable = version.isDurable.exchange(false, ordering: .relaxed)
                try write(content, to: "\(directory.path)/\(place)", wasDurable: wasDurable)
                version.isDurable.store(true, ordering: .relaxed)
                stamp = parcel.stamp
            }
        }
    }

    /// Runs `body`, which applies the settings that came with a parcel, unless later ones have overtaken them.
    package func apply(_ new: Parcel.Stamp, to role: String, _ body: () throws -> Void) throws {
        try version(of: directory.configuration(role)).stamp.withLock { stamp in
            if let stamp, stamp > new { throw RegionError("\(role) has later settings", remedy: "try again") }
            stamp = new
            try body()
        }
    }

    private func version(of place: String) -> Version {
        versions.withLock { versions in
            let version = versions[place] ?? Version()
            versions[place] = version
            return version
        }
    }

    private func write(_ content: Data, to path: String, wasDurable: Bool) throws {
        let parent = (path as NSString).deletingLastPathComponent
        // Engines' accounts must be able to pass through the data directory itself.
        if parent != directory.path { try directory.make(parent, mode: 0o700) }
        if path == directory.keyring { try saveKeys(lackingIn: content) }
        // An earlier attempt may have failed after its rename. Otherwise skip the sync, or on a slow disk every retry
        // of a request would expire as the first did.
        if try !ConfigurationFile.write(content, to: path), !wasDurable { try Directory.sync(parent) }
    }

    /// The supervisor's key ring may be an old copy, or a successor's that never heard of this machine's newest keys.
    private func saveKeys(lackingIn content: Data) throws {
        let path = "\(directory.keyring).displaced-\(Date().microseconds)"
        do {
            guard let old = try PrivateFile.read(directory.keyring),
                LocalKeyring.wouldLoseKeys(replacing: old, with: content)
            else { return }
        } catch {
            // A shortage says nothing about the file.
            if let failure = error as? FileError, Errno.isShortage(failure.errno) { throw error }
        }
        // A link also keeps what cannot be read, and the file stays in place until it is replaced.
        try PrivateFile.link(directory.keyring, as: path)
        logger.error(
            "the supervisor's key ring may lack keys of this host's, which is kept", metadata: ["file": "\(path)"])
    }
}
