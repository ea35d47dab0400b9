// SPDX-License-Identifier: Apache-2.0

import Foundation
import Region
import Testing

@Suite struct StatusReportTests {
    private static func report(cluster: String, nodes: String = "") throws -> StatusReport {
        let json = """
            {"clusters": [{"id": "demo", "engine": "postgres", "vdl": null, "readers": [], "volume": "vol-1", \(cluster)}],
             "nodes": [\(nodes)],
             "processes": [], "layout": "compact", "directory": "/d", "uptimeSeconds": 1, "faults": []}
            """
        return try JSONDecoder().decode(StatusReport.self, from: Data(json.utf8))
    }

    @Test func `a running cluster is available only once it is recorded as filled`() throws {
        #expect(try !Self.report(cluster: #""status": "available", "writer": null, "isFilled": false"#).isAvailable)
        #expect(try Self.report(cluster: #""status": "available", "writer": null, "isFilled": true"#).isAvailable)
        #expect(try Self.report(cluster: #""status": "stopped", "writer": null, "isFilled": false"#).isAvailable)
    }

    @Test func `a cluster is in its writer's condition, unless that still runs as a reader or commits wait`() {
        func shown(_ phase: InstanceStatus.Phase, _ part: RoleConfiguration.Part, waits: Bool = false) -> String {
            let conditions = StatusReport.Condition.ofWriter(phase, runningAs: part, commitsWait: waits)
            return "\(conditions.own.rawValue) in \(conditions.cluster.rawValue)"
        }
        #expect(shown(.available, .reader) == "starting in starting")
        #expect(shown(.stopped, .reader) == "stopped in starting")
        #expect(shown(.available, .writer) == "available in available")
        #expect(shown(.available, .writer, waits: true) == "available in waiting")
        #expect(shown(.attaching, .writer, waits: true) == "attaching in attaching")
    }

    @Test(arguments: [true, false])
    func `a paused cluster is available as soon as its endpoints are listening`(isListening: Bool) throws {
        let report = try Self.report(
            cluster: """
                "status": "paused", "writer": {"id": "demo-1", "pid": null, "url": "postgres://its-own", "state": "paused"},
                "endpoints": [{"id": "writer:demo", "kind": "writer", "host": "h", "port": 1, "url": "postgres://the-clusters",
                    "isListening": \(isListening), "connections": 0, "waiting": 0}]
                """)
        #expect(report.isAvailable == isListening)
        #expect(report.clientLines.map { $0.lines } == [["psql 'postgres://the-clusters'"]])
    }

    @Test func `clients are given the cluster's stable address, not its writer's`() throws {
        let report = try Self.report(
            cluster: """
                "status": "available", "writer": {"id": "demo-1", "pid": 1, "url": "postgres://its-own"},
                "endpoints": [{"id": "writer:demo", "kind": "writer", "host": "h", "port": 1, "url": "postgres://the-clusters",
                    "isListening": true, "connections": 0, "waiting": 0}]
                """)
        #expect(report.clientLines.map { $0.lines } == [["psql 'postgres://the-clusters'"]])
    }

    @Test func `users are shown the network address, while scripts get the local one`() throws {
        let report = try Self.report(
            cluster: """
                "status": "available", "writer": {"id": "demo-1", "pid": 1, "url": "postgres://its-own"},
                "endpoints": [{"id": "writer:demo", "kind": "writer", "host": "127.0.0.1", "port": 1, "url": "postgres://here",
                    "networkHost": "10.0.0.5", "networkURL": "postgres://everywhere", "isListening": true, "connections": 0,
                    "waiting": 0}]
                """)
        #expect(report.clientLines.map { $0.lines } == [["psql 'postgres://everywhere'"]])
        #expect(report.clusters[0].url == "postgres://here")
    }

    @Test func `the progress text explains why storage nodes are not up`() throws {
        let report = try Self.report(
            cluster: #""status": "attaching", "writer": null"#,
            nodes: """
                {"id": "a1", "az": "a", "pid": 1, "state": "up", "scl": 1},
                {"id": "a2", "az": "a", "pid": 1, "state": "full", "scl": 1, "reason": "no space left"}
                """)
        #expect(report.progressText == "1 of 2 storage nodes up, a2: no space left; demo: attaching")
    }
}
