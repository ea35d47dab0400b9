// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Foundation
import Testing

@Suite struct LoadTests {
    private static func session(_ statement: String, waits: Bool = false) -> ActiveSession {
        var session = ActiveSession(wait: waits ? ("Lock", "tuple") : nil)
        session.setStatement(statement, of: .postgres)
        return session
    }

    @Test func `rare statements lose their text, but totals are preserved`() {
        var load = Load()
        load.add(Array(repeating: Self.session("SELECT 'often'"), count: 5), at: 0)
        load.add((0..<1000).map { Self.session("UPDATE t SET x = \($0)", waits: true) }, at: 0)
        load.add((0..<1000).map { Self.session("SELECT * FROM t\($0)") }, at: 1)
        load.reduce()
        #expect(load.found.count <= 600)
        #expect(load.found[Self.session("SELECT 'often'")] == [0: 5])
        #expect(load.shares(by: [.waitEvent]).map(\.counts) == [[0: 5, 1: 1000], [0: 1000]])
        #expect(load.shares(by: [.digest]).contains { $0.values == ["UPDATE t SET x = ?"] && $0.total == 1000 })
    }

    @Test func `every period aggregates the same samples until its series expires`() async throws {
        let (fixture, plane) = (try await ServiceFixture(), ScriptedPlane())
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        let insights: [String: AWSValue] = [
            "EnablePerformanceInsights": true, "PerformanceInsightsRetentionPeriod": 93,
        ]
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c").with(insights))
        let instance = try #require(fixture.keeper.state.instances["i"])
        let store = try SealedStore(
            path: nil, keys: fixture.keys, box: SecretBox(key: Data(count: 32)), logger: ServiceFixture.logger)
        let recorder = LoadRecorder(keeper: fixture.keeper, plane: plane, store: store, logger: ServiceFixture.logger)
        let midnight = 20_000 * 86400
        func counts(_ period: Int, afterDays days: Int = 0) async throws -> Load.Counts? {
            await recorder.storeAll(now: Timestamp(seconds: Int64(midnight + days * 86400)))
            let load = try await recorder.load(of: instance, in: midnight - 86400..<midnight + 86400, period: period)
            return load.shares(by: []).first.map { share in
                Dictionary(uniqueKeysWithValues: share.counts.map { ($0.key - midnight, $0.value) })
            }
        }
        await plane.have([Self.session("SELECT 1")])
        for second in [-1, 0, 59, 60] { await recorder.look(at: instance, second: midnight + second) }
        #expect(try await counts(1) == [-1: 1, 0: 1, 59: 1, 60: 1])
        // These are added to existing chunks.
        for second in [61, 3600] { await recorder.look(at: instance, second: midnight + second) }
        #expect(try await counts(60) == [-60: 1, 0: 2, 60: 2, 3600: 1])
        #expect(try await counts(300) == [-300: 1, 0: 4, 3600: 1])
        #expect(try await counts(1, afterDays: 8) == nil)
        #expect([6, 8, 90].map { LoadRecorder.finestPeriod(atAge: $0 * 86400) } == [1, 60, 3600])
        #expect(try await counts(86400, afterDays: 90) == [-86400: 1, 0: 5])
        #expect(try await counts(86400, afterDays: 95) == nil)
    }
}
