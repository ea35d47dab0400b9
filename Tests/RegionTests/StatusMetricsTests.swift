// SPDX-License-Identifier: Apache-2.0

import Foundation
import Region
import Testing

@Suite struct StatusMetricsTests {
    private static let json = """
        {"clusters": [{"id": "demo", "engine": "postgres", "status": "available", "vdl": 4096, "volume": "vol-1",
            "writer": {"id": "demo-1", "pid": null, "url": "", "state": "available", "restarts": 2},
            "readers": [{"id": "demo-2", "pid": null, "url": "", "state": "available", "restarts": 0, "lagMs": 12},
                {"id": "demo-3", "pid": null, "url": "", "state": "recovering"},
                {"id": "demo-4", "pid": null, "url": "", "state": "available", "restarts": 0, "lagMs": 3}],
            "failover": {"number": 3, "from": "demo-2", "to": "demo-1", "reason": "r", "isPlanned": true, "isComplete": true,
                "milliseconds": 900}, "backupTrouble": "the disk is full", "backupDamage": "missing"}],
         "nodes": [{"id": "a1", "az": "a", "pid": null, "state": "up", "scl": null,
                "detail": \(detail("a1", scls: [4096, 100]))},
            {"id": "a2", "az": "a", "pid": null, "state": "up", "scl": null,
                "detail": \(detail("a2", scls: [4000]))},
            {"id": "b2", "az": "b", "pid": null, "state": "down", "scl": null}],
         "processes": [{"role": "proxy-p", "pid": null, "state": "restarting", "restarts": 7}],
         "backupCleanupTrouble": "damaged", "layout": "compact", "directory": "/d", "uptimeSeconds": 1, "faults": []}
        """

    @Test func `clusters and instances have their names in the API`() throws {
        var report = try JSONDecoder().decode(StatusReport.self, from: Data(Self.json.utf8))
        (report.clusters[0].apiName, report.clusters[0].instanceAPINames) = ("shop", ["demo-2": "shop-2"])
        #expect(report.metrics.contains(#"AuroraReplicaLag{DBClusterIdentifier="shop",DBInstanceIdentifier="shop-2"}"#))
    }

    /// The status of a node with one segment per SCL, in groups 0, 1 and so on.
    private static func detail(_ node: String, scls: [Int]) -> String {
        let segments = scls.enumerated().map { group, scl in
            """
            {"volume": "vol-1", "group": \(group), "scl": \(scl), "vdl": 0, "layered": 0, "layers": 1, "bytes": 500,
             "promised": 1, "membership": 1, "isMember": true, "sets": []}
            """
        }
        return """
            {"node": "\(node)", "state": "up", "scl": 0, "damaged": 0, "repaired": 0, "freeBytes": 7000,
             "segments": [\(segments.joined(separator: ","))]}
            """
    }

    private static func lines(status: String = "available", endpoints: String = "") throws -> [String] {
        let fields = #""status": "\#(status)", "endpoints": [\#(endpoints)]"#
        let json = Self.json.replacingOccurrences(of: #""status": "available""#, with: fields)
        let report = try JSONDecoder().decode(StatusReport.self, from: Data(json.utf8))
        return report.metrics.split(separator: "\n").map(String.init)
    }

    @Test func `a reader's lag is a gauge in milliseconds, and one that is not known is left out`() throws {
        let lags = try Self.lines().filter { $0.contains("AuroraReplicaLag") && !$0.hasPrefix("# HELP ") }
        #expect(
            lags == [
                "# TYPE AuroraReplicaLag gauge",
                #"AuroraReplicaLag{DBClusterIdentifier="demo",DBInstanceIdentifier="demo-2"} 12"#,
                #"AuroraReplicaLag{DBClusterIdentifier="demo",DBInstanceIdentifier="demo-4"} 3"#,
                "# TYPE AuroraReplicaLagMaximum gauge", #"AuroraReplicaLagMaximum{DBClusterIdentifier="demo"} 12"#,
                "# TYPE AuroraReplicaLagMinimum gauge", #"AuroraReplicaLagMinimum{DBClusterIdentifier="demo"} 3"#,
            ])
    }

    @Test func `instances, failovers and nodes have their samples`() throws {
        let lines = try Self.lines()
        for line in [
            #"InstanceAvailable{DBClusterIdentifier="demo",DBInstanceIdentifier="demo-1",Role="WRITER"} 1"#,
            #"InstanceAvailable{DBClusterIdentifier="demo",DBInstanceIdentifier="demo-3",Role="READER"} 0"#,
            #"EngineRestarts{DBClusterIdentifier="demo",DBInstanceIdentifier="demo-1",Role="WRITER"} 2"#,
            #"Failovers{DBClusterIdentifier="demo"} 3"#, #"FailoverMilliseconds{DBClusterIdentifier="demo"} 900"#,
            #"VolumeDurableLSN{DBClusterIdentifier="demo"} 4096"#, #"BackupFailed{DBClusterIdentifier="demo"} 1"#,
            #"BackupDamaged{DBClusterIdentifier="demo"} 1"#, "BackupCleanupFailed 1",
            #"ProcessRestarts{Process="proxy-p"} 7"#,
            #"StorageNodeUp{StorageNode="a1",AvailabilityZone="a"} 1"#,
            #"StorageNodeUp{StorageNode="b2",AvailabilityZone="b"} 0"#,
        ] { #expect(lines.contains(line), "\(line)") }
    }

    @Test(arguments: [("available", 0), ("stopped", 0), ("recovering", 1), ("locked", 1)])
    func `a writer is down unless it serves or was meant to stop`(status: String, value: Int) throws {
        #expect(try Self.lines(status: status).contains(#"WriterDown{DBClusterIdentifier="demo"} \#(value)"#))
    }

    @Test(arguments: [("available", true, 0), ("available", false, 1), ("paused", false, 1), ("stopped", false, 0)])
    func `a writer is down if its endpoint does not listen`(status: String, isListening: Bool, value: Int) throws {
        let endpoint = """
            {"id": "demo", "kind": "writer", "host": "h", "port": 1, "isListening": \(isListening), "connections": 0,
             "waiting": 0}
            """
        let lines = try Self.lines(status: status, endpoints: endpoint)
        #expect(lines.contains(#"WriterDown{DBClusterIdentifier="demo"} \#(value)"#))
    }

    @Test func `storage gauges compare the copies within each protection group`() throws {
        let lines = try Self.lines(status: "waiting")
        for line in [
            #"WriteQuorumLost{DBClusterIdentifier="demo"} 1"#, #"VolumeCopiesUp{DBClusterIdentifier="demo"} 1"#,
            #"VolumeBytesUsed{DBClusterIdentifier="demo"} 1000"#,
            #"StorageNodeLagBytes{StorageNode="a1",AvailabilityZone="a"} 0"#,
            #"StorageNodeLagBytes{StorageNode="a2",AvailabilityZone="a"} 96"#,
            #"StorageNodeFreeBytes{StorageNode="a1",AvailabilityZone="a"} 7000"#,
        ] { #expect(lines.contains(line), "\(line)") }
    }

    @Test func `the example alert rules use only metrics and labels that exist`() throws {
        func names(in lines: [String]) -> Set<String> {
            let words = lines.flatMap { $0.components(separatedBy: CharacterSet.letters.inverted) }
            // Prometheus's own words are lower case.
            return Set(words.filter { $0.first?.isUppercase == true })
        }
        let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent().path
        let rules = try String(contentsOfFile: "\(folder)/../../Examples/prometheus/alerts.yml", encoding: .utf8)
        let used = names(in: rules.components(separatedBy: "\n").filter { $0.contains("expr:") })
        let unknown = used.subtracting(names(in: try Self.lines().filter { !$0.hasPrefix("#") }))
        #expect(!used.isEmpty)
        #expect(unknown.isEmpty)
    }

    @Test func `each name is described and announced once, before all of its samples`() throws {
        var announced: [String] = []
        var described: [String] = []
        for line in try Self.lines() {
            if line.hasPrefix("# HELP ") {
                described.append(String(line.split(separator: " ")[2]))
            } else if line.hasPrefix("# TYPE ") {
                announced.append(String(line.split(separator: " ")[2]))
            } else {
                #expect(line.prefix { !"{ ".contains($0) } == announced.last ?? "")
            }
        }
        #expect(Set(announced).count == announced.count)
        #expect(described == announced)
    }
}
