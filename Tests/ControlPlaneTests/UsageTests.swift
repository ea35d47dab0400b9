// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Foundation
import Logging
import Testing

@Suite struct UsageTests {
    @Test func `a minute's usage covers available instances, storage and throughput`() async throws {
        let fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("shop"))
        for id in ["shop-1", "shop-2"] {
            _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance(id, "shop"))
        }
        let state = fixture.keeper.state
        let seen = try ["shop-1", "shop-2"].map { id in
            ObservedCluster.Instance(
                id: try #require(state.instances[id]).planeID, generation: 0, isAvailable: id == "shop-1", url: "",
                reason: nil)
        }
        var observed = ObservedCluster(
            id: "shop", engine: .postgres, host: "", port: 1, masterUsername: "app", instanceIDs: [], writer: seen[0])
        observed.readers = [seen[1]]
        let values: KeyValuePairs<String, Double> = [
            "VolumeBytesUsed": 43_800 * 0x1p30, "WriteThroughput": 0x1p25, "ReadThroughput": 0,
            "ServerlessDatabaseCapacity": 30, "CPUUtilization": 50,
        ]
        let samples = values.map { name, value in
            var sample = MetricStore.Sample(name, "", value)
            sample.cluster = "shop"
            return sample
        }
        #expect(
            state.usage(samples, over: 64, of: [observed]) == [
                Usage("shop", "storage", 1, "GiB-months"), Usage("shop", "writes", 2, "GiB"),
                Usage("shop", "db.serverless", 0.5, "ACU-hours"), Usage("shop", "db.r6g.large", 1 / 60, "hours"),
            ])
    }

    @Test func `usage is summed by day, counting each minute once`() async throws {
        let path = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).sqlite").path
        defer { for end in ["", "-wal", "-shm"] { try? FileManager.default.removeItem(atPath: path + end) } }
        #expect(try MetricStore.usage(in: 0...9, from: path) == [])
        let store = try MetricStore(path: path, logger: Logger(label: "test"))
        let one = Usage("shop", "writes", 1, "GiB")
        for minute: Int64 in [1438, 1439, 1439, 1440] { try await store.book([one, one], at: minute) }
        #expect(try MetricStore.usage(in: 0...0, from: path).map(\.amount) == [4])
        #expect(try MetricStore.usage(in: 1...1, from: path).map(\.amount) == [2])
        #expect(try MetricStore.usage(in: 0...9, from: path) == [Usage("shop", "writes", 6, "GiB")])
    }
}
