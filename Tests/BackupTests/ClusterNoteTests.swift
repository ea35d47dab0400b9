// SPDX-License-Identifier: Apache-2.0

import Backup
import Crypto
import Foundation
import Keyring
import Testing
import VolumeModel

@Suite final class ClusterNoteTests {
    private let volume = VolumeID(7)
    private let path = FileManager.default.temporaryDirectory.path + "/ring-\(UUID())"
    private let keys: LocalKeyring
    private let dataKey: DataKey
    private let note: ClusterNote

    init() throws {
        keys = try LocalKeyring(path: path, create: true)
        let made = try keys.createDataKey(context: VolumeKeys.context(volume))
        dataKey = made.plain
        note = ClusterNote(
            region: "r", cluster: "shop", engine: "postgres", port: 5432, superuser: "ada",
            password: try keys.createDataKey(context: "password").wrapped, dataKey: made.wrapped, chunkBytes: 1 << 20,
            settings: ["work_mem": "8MB"])
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    @Test func `a sealed note and one from an older version both open`() throws {
        for stored in [try note.sealed(for: volume, keys), note] {
            let opened = try stored.opened(for: volume, keys)
            #expect(try keys.unwrap(opened.dataKey, context: VolumeKeys.context(volume)) == dataKey)
            #expect(opened.settings == note.settings && opened.isSealed == nil)
        }
    }

    /// With another digest, no existing backup would open.
    @Test func `a sealed note's data key is bound to the documented digest`() throws {
        var fixed = note
        fixed.majorVersion = 15
        fixed.password.sealed = Data([1, 2, 3])
        let stored = try fixed.sealed(for: volume, keys)
        let context = "volume vol-0000000000000007 note b6nQhvRczGC6Ssoi3IGnJz0Whj+NUNWBlL0q4GH19Ew="
        #expect(try keys.unwrap(stored.dataKey, context: context) == dataKey)
    }

    @Test func `a note with a name in the API opens, also for a version that ignores it`() throws {
        var renamed = note
        renamed.apiName = "shop-old"
        var stored = try renamed.sealed(for: volume, keys)
        #expect(try stored.opened(for: volume, keys).apiName == "shop-old")
        stored.apiName = nil
        #expect(try stored.plainDataKey(of: volume, keys) == dataKey)
    }

    @Test(arguments: [0, 8191] as [UInt64])
    func `an unsealed note with chunks smaller than a block does not open`(chunkBytes: UInt64) {
        var stored = note
        stored.chunkBytes = chunkBytes
        let error = #expect(throws: (any Error).self) { try stored.opened(for: volume, keys) }
        #expect("\(error as Any)".contains("less than a block"))
    }

    @Test func `a sealed note cannot be made to accept unsigned backups`() throws {
        var signed = note
        signed.isSigned = true
        var stored = try signed.sealed(for: volume, keys)
        #expect(try stored.opened(for: volume, keys).isSigned == true)
        stored.isSigned = nil
        #expect(throws: (any Error).self) { try stored.backupKey(of: volume, keys) }
    }

    @Test func `a sealed note that was changed does not open`() throws {
        let password = try keys.createDataKey(context: "password").wrapped
        let changes: [(inout ClusterNote) -> Void] = [
            { $0.settings["archive_command"] = "id" }, { $0.settings = ["work_me": "m8MB"] }, { $0.settings = [:] },
            { $0.password = password }, { $0.superuser = "eve" }, { $0.cluster = "other" }, { $0.engine = "mariadb" },
            { $0.majorVersion = 16 }, { $0.port = 1 }, { $0.chunkBytes = 1 }, { $0.isSealed = nil },
        ]
        for change in changes {
            var stored = try note.sealed(for: volume, keys)
            change(&stored)
            let error = #expect(throws: (any Error).self) { try stored.opened(for: volume, keys) }
            #expect("\(error as Any)".contains("changed in the store"))
        }
    }
}
