// SPDX-License-Identifier: Apache-2.0

import Engines
import Foundation
import Keyring
import Region
import Testing
import VolumeModel

/// The metadata of clusters that backtrack or fail over.
@Suite struct ClusterHistoryTests {
    private static let key = WrappedKey(masterKey: "mk-1", version: 1, sealed: Data())

    private static func volume(_ id: UInt64) -> VolumeRecord {
        VolumeRecord(id: VolumeID(id), groupBytes: 1 << 30, chunkBytes: 1 << 20, dataKey: key)
    }

    /// Metadata of one cluster that is available on volume 1.
    private func withCluster(_ body: (MetadataStore, () throws -> ClusterRecord) throws -> Void) throws {
        let path = FileManager.default.temporaryDirectory.path + "/metadata-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let metadata = try MetadataStore(path: path)
        var cluster = ClusterRecord(
            id: "c", engine: .mariadb, volume: VolumeID(1), host: "127.0.0.1", port: 1, superuser: "app",
            password: Self.key)
        cluster.backupDays = 2
        try metadata.insert(cluster, volume: Self.volume(1))
        try metadata.setState(.available, cluster: "c")
        try body(metadata) { try #require(try metadata.clusters().first) }
    }

    private func exchange(_ cluster: ClusterRecord, with volume: UInt64) -> VolumeExchange {
        VolumeExchange(
            cluster: cluster, volume: Self.volume(volume), origin: nil, id: "request-\(volume)", moment: cluster.since)
    }

    @Test func `each volume of a cluster's history keeps its major version`() throws {
        try withCluster { metadata, cluster in
            for (volume, version) in [(2, 15), (3, 17)] {
                var next = exchange(try cluster(), with: UInt64(volume))
                next.majorVersion = version
                #expect(try metadata.setPaused(true, cluster: "c") && metadata.exchange(next))
                try metadata.setState(.available, cluster: "c")
            }
            #expect(try metadata.history(of: cluster()).map(\.majorVersion) == [nil, 15, 17])
        }
    }

    @Test func `the history keeps its order if the clock is set back`() throws {
        try withCluster { metadata, cluster in
            for (volume, now) in [(UInt64(2), Date() + 3600), (3, Date())] {
                #expect(try metadata.setPaused(true, cluster: "c"))
                #expect(try metadata.exchange(exchange(cluster(), with: volume), now: now))
                try metadata.setState(.available, cluster: "c")
            }
            #expect(try metadata.history(of: cluster()).map(\.volume) == [VolumeID(1), VolumeID(2), VolumeID(3)])
        }
    }

    @Test func `a volume exchange requires a paused cluster and an up-to-date record`() throws {
        try withCluster { metadata, cluster in
            let before = try cluster()
            #expect(try !metadata.exchange(exchange(before, with: 2)))
            #expect(try metadata.setPaused(true, cluster: "c"))
            #expect(try metadata.exchange(exchange(before, with: 2)))
            let after = try cluster()
            #expect(after.volume == VolumeID(2) && after.state == .cloned && !after.isPaused)
            #expect(try !metadata.exchange(exchange(before, with: 3)))
        }
    }

    /// volume 1 |-------|
    /// volume 2            |-------|
    /// volume 3                      |-----
    @Test func `the history maps each time to the volume that the cluster had then`() throws {
        try withCluster { metadata, cluster in
            for volume in [UInt64(2), 3] {
                #expect(try metadata.setPaused(true, cluster: "c"))
                #expect(try metadata.exchange(exchange(cluster(), with: volume)))
                // The time during the restart cannot be backtracked to.
                #expect(try metadata.history(of: cluster()).last?.until != nil)
                try metadata.setState(.available, cluster: "c")
            }
            let history = try metadata.history(of: cluster())
            #expect(history.map(\.volume) == [1, 2, 3].map { VolumeID($0) })
            let times = history.flatMap { [$0.since, $0.until ?? .max] }
            #expect(times == times.sorted())
            #expect(try metadata.backtracks(of: "c").map(\.id) == ["request-2", "request-3"])
        }
    }

    @Test func `former volumes last a day or the backtrack window, or until cluster deletion`() throws {
        try withCluster { metadata, cluster in
            #expect(try metadata.setPaused(true, cluster: "c"))
            #expect(try metadata.exchange(exchange(cluster(), with: 2)))
            #expect(try metadata.formerVolumes().map(\.backupDays) == [2])
            // Until the new volume is usable, the former one is the only way back.
            try metadata.expireFormerVolumes(now: Date(timeIntervalSinceNow: 100 * 86_400))
            #expect(try metadata.removedVolumes().isEmpty && metadata.backtracks(of: "c").count == 1)
            try metadata.setState(.available, cluster: "c")
            try metadata.setBacktrack(seconds: 2 * 86_400, cluster: "c")
            try metadata.expireFormerVolumes(now: Date(timeIntervalSinceNow: 1.5 * 86_400))
            #expect(try metadata.removedVolumes().isEmpty)
            try metadata.setBacktrack(seconds: 0, cluster: "c")
            try metadata.expireFormerVolumes(now: Date(timeIntervalSinceNow: 0.9 * 86_400))
            #expect(try metadata.removedVolumes().isEmpty)
            try metadata.expireFormerVolumes(now: Date(timeIntervalSinceNow: 1.5 * 86_400))
            #expect(try metadata.removedVolumes() == [VolumeID(1)])

            try metadata.removeCluster("c", keepingBackups: 0)
            #expect(try metadata.removedVolumes() == [VolumeID(1), VolumeID(2)])
            #expect(try metadata.backtracks(of: "c").isEmpty)
            let now = UInt64(Date().timeIntervalSince1970 * 1_000_000) + 1
            #expect(try metadata.formerVolumes().allSatisfy { $0.keptUntil <= now })
        }
    }

    @Test func `the former volume can be backed up until the new one is usable`() throws {
        try withCluster { metadata, cluster in
            // The second exchange undoes the first, as after a failed upgrade.
            for volume in [UInt64(2), 3] {
                #expect(try metadata.setPaused(true, cluster: "c"))
                #expect(try metadata.exchange(exchange(cluster(), with: volume)))
                #expect(try metadata.backupSources().map(\.volume) == [VolumeID(1)])
            }
            try metadata.setState(.available, cluster: "c")
            #expect(try metadata.backupSources().map(\.volume) == [VolumeID(3)])
        }
    }

    @Test func `a reseed keeps the former copy until the new one is complete`() throws {
        try withCluster { metadata, cluster in
            try metadata.beginAnew(cluster(), on: Self.volume(2), former: .fallback)
            try metadata.replaceVolume(of: "c", with: Self.volume(3))
            #expect(try metadata.removedVolumes() == [VolumeID(2)])
            #expect(try metadata.backupSources().map(\.volume) == [VolumeID(1)])
            try metadata.setState(.available, cluster: "c")
            #expect(try metadata.removedVolumes() == [VolumeID(1), VolumeID(2)])
            #expect(try !metadata.fallBack("c"))
        }
    }

    @Test func `a cluster that falls back adopts its former volume`() throws {
        try withCluster { metadata, cluster in
            try metadata.beginAnew(cluster(), on: Self.volume(2), former: .fallback)
            #expect(try metadata.fallBack("c"))
            #expect(try cluster().volume == VolumeID(1) && cluster().state == .cloned)
            #expect(try metadata.removedVolumes() == [VolumeID(2)])
            #expect(try metadata.backupSources().map(\.volume) == [VolumeID(1)])
            try metadata.setState(.available, cluster: "c")
            #expect(try metadata.formerVolumes().isEmpty && metadata.fallbacks().isEmpty)
        }
    }

    @Test func `falling back does not revive the upgrade that led to the volume`() throws {
        try withCluster { metadata, cluster in
            var upgrade = exchange(try cluster(), with: 2)
            let record = #"{"id": "u", "from": 15, "to": 16, "volume": "\#(VolumeID(2))"}"#
            upgrade.upgrade = try JSONDecoder().decode(UpgradeRecord.self, from: Data(record.utf8))
            #expect(try metadata.setPaused(true, cluster: "c") && metadata.exchange(upgrade))
            try metadata.setState(.available, cluster: "c")
            #expect(try cluster().upgrade != nil)
            try metadata.beginAnew(cluster(), on: Self.volume(3), former: .fallback)
            #expect(try metadata.fallBack("c") && cluster().upgrade == nil)
        }
    }

    @Test func `the backups of a cluster that is removed just after falling back expire`() throws {
        try withCluster { metadata, cluster in
            try metadata.beginAnew(cluster(), on: Self.volume(2), former: .fallback)
            #expect(try metadata.fallBack("c"))
            try metadata.removeCluster("c", keepingBackups: 0)
            #expect(try metadata.formerVolumes().map(\.backupDays) == [0])
        }
    }

    @Test func `a copy from before another region's failover is saved, but is no fallback`() throws {
        try withCluster { metadata, cluster in
            try metadata.beginAnew(cluster(), on: Self.volume(2), former: .fallback)
            try metadata.beginAnew(cluster(), on: Self.volume(3), former: .unsaved)
            #expect(try !metadata.fallBack("c"))
            #expect(try metadata.unsavedVolumes().map(\.volume) == [VolumeID(1)])
            #expect(try metadata.removedVolumes() == [VolumeID(2)])
        }
    }

    @Test func `a cluster removed during a reseed leaves no volume behind`() throws {
        try withCluster { metadata, cluster in
            try metadata.beginAnew(cluster(), on: Self.volume(2), former: .fallback)
            try metadata.removeCluster("c", keepingBackups: 0)
            #expect(try metadata.removedVolumes() == [VolumeID(1), VolumeID(2)])
        }
    }

    @Test func `a backtrack that stalled for days can still be undone for a day`() throws {
        try withCluster { metadata, cluster in
            #expect(try metadata.setPaused(true, cluster: "c"))
            #expect(try metadata.exchange(exchange(cluster(), with: 2), now: Date(timeIntervalSinceNow: -40 * 86_400)))
            try metadata.setState(.available, cluster: "c")
            try metadata.expireFormerVolumes(now: Date(timeIntervalSinceNow: 0.9 * 86_400))
            #expect(try metadata.removedVolumes().isEmpty && metadata.backtracks(of: "c").count == 1)
            try metadata.expireFormerVolumes(now: Date(timeIntervalSinceNow: 1.1 * 86_400))
            #expect(try metadata.removedVolumes() == [VolumeID(1)])
        }
    }

    @Test func `a cluster removed during a backtrack retains its former volume's backups from then on`() throws {
        try withCluster { metadata, cluster in
            #expect(try metadata.setPaused(true, cluster: "c"))
            #expect(try metadata.exchange(exchange(cluster(), with: 2)))
            try metadata.removeCluster("c", keepingBackups: 5)
            #expect(try metadata.removedVolumes() == [VolumeID(1), VolumeID(2)])
            #expect(try metadata.formerVolumes().map(\.id) == [VolumeID(1)])
            #expect(try metadata.formerVolumes().map(\.backupDays) == [5])
        }
    }

    @Test func `a failover needs a running cluster, and ends when its target is removed`() throws {
        let text = #"{"number": 1, "from": "i", "to": "j", "reason": "", "isPlanned": true, "isComplete": false}"#
        let failover = try JSONDecoder().decode(FailoverRecord.self, from: Data(text.utf8))
        try withCluster { metadata, cluster in
            for id in ["i", "j"] { try metadata.save(InstanceRecord(id: id, cluster: "c")) }
            #expect(try metadata.setPaused(true, cluster: "c") && !metadata.decide(failover, cluster: "c"))
            #expect(try metadata.setPaused(false, cluster: "c"))
            #expect(try metadata.decide(failover, cluster: "c"))
            try metadata.removeInstance("i")
            let during = try cluster()
            #expect(during.failover?.isComplete == false)
            try metadata.removeInstance("j")
            let after = try cluster()
            #expect(after.failover?.isComplete == true)
        }
    }

    @Test func `deleting retained backups includes earlier volumes`() throws {
        try withCluster { metadata, cluster in
            #expect(try metadata.setPaused(true, cluster: "c"))
            #expect(try metadata.exchange(exchange(cluster(), with: 2)))
            try metadata.setState(.available, cluster: "c")
            try metadata.removeCluster("c", keepingBackups: 2)
            try metadata.endRetention(of: "\(VolumeID(2))")
            #expect(try metadata.formerVolumes().map(\.keptUntil) == [0, 0])
        }
    }
}
