// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import Foundation

/// The files that accompany settings sent to another machine.
package struct Parcel: Codable, Hashable, Sendable {
    /// Orders the parcels of all supervisors. It is taken before the files are read.
    package struct Stamp: Codable, Hashable, Comparable, Sendable {
        /// The version of the metadata that the sender started with. Every start makes a new one.
        package var start: Knowledge
        package var number: Int

        package init(start: Knowledge, number: Int) {
            self.start = start
            self.number = number
        }

        package static func < (left: Stamp, right: Stamp) -> Bool {
            (left.start, left.number) < (right.start, right.number)
        }
    }

    /// The data directory that the settings' paths refer to.
    package var directory: String
    package var stamp: Stamp
    /// File contents, by path relative to `directory`.
    package var files: [String: Data]

    package init(directory: String, stamp: Stamp, files: [String: Data]) {
        self.directory = directory
        self.stamp = stamp
        self.files = files
    }

    /// - Parameter paths: of files in the directory
    init(_ paths: [String], in directory: DataDirectory, stamp: Stamp) throws {
        self.init(directory: directory.path, stamp: stamp, files: [:])
        for path in paths {
            guard let place = directory.place(of: path), let content = FileManager.default.contents(atPath: path) else {
                throw RegionError("cannot read \(path)", remedy: "restart the region to recreate missing files")
            }
            files[place] = content
        }
    }
}

extension DataDirectory {
    /// The path relative to this directory, or nil if it lies outside.
    func place(of file: String) -> String? {
        file.hasPrefix(path + "/") ? String(file.dropFirst(path.count + 1)) : nil
    }

    /// Rebases a path from `other` onto this directory. A path outside `other` is unchanged.
    func relocate(_ file: String, from other: String) -> String {
        DataDirectory(path: other).place(of: file).map { "\(path)/\($0)" } ?? file
    }
}

extension RoleConfiguration {
    /// The files that a process reads beside its settings.
    var files: [String] {
        [keyring, tls.certificate, tls.key, tls.authority] + instances.flatMap { $0.engine.identity?.files ?? [] }
    }

    /// The settings with all paths rebased from the `old` data directory onto the `new` one.
    ///
    /// User-specified node directories already refer to the target machine.
    package func relocated(from old: String, to new: DataDirectory) -> RoleConfiguration {
        func moved(_ path: String) -> String { new.relocate(path, from: old) }
        var settings = self
        if let storage { settings.storage?.directory = moved(storage.directory) }
        settings.tls = LocalAuthority.Identity(
            certificate: moved(tls.certificate), key: moved(tls.key), authority: moved(tls.authority))
        settings.keyring = moved(keyring)
        settings.adminSocket = moved(adminSocket)
        settings.lock = moved(lock)
        settings.failureFile = moved(failureFile)
        settings.shim = moved(shim)
        settings.instances = instances.map { $0.relocated(from: old, to: new) }
        return settings
    }
}

extension RoleConfiguration.Instance {
    func relocated(from old: String, to new: DataDirectory) -> RoleConfiguration.Instance {
        func moved(_ path: String) -> String { new.relocate(path, from: old) }
        var settings = self
        settings.directory = moved(directory)
        settings.engine.directory = moved(engine.directory)
        settings.engine.identity = engine.identity.map {
            EngineSettings.Identity(
                certificate: moved($0.certificate), key: moved($0.key), authority: $0.authority.map(moved))
        }
        return settings
    }
}
