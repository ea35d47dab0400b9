// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// An Enhanced Monitoring event: a machine's activity between two samples. Sizes are in KiB, rates in bytes per second.
///
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/USER_Monitoring-Available-OS-Metrics.html>
struct OSMetrics {
    /// Maps AWS's names to the kernel's.
    private static let memory = [
        "total": "MemTotal", "free": "MemFree", "buffers": "Buffers", "cached": "Cached", "active": "Active",
        "inactive": "Inactive", "dirty": "Dirty", "writeback": "Writeback", "mapped": "Mapped", "slab": "Slab",
        "pageTables": "PageTables", "hugePagesTotal": "HugePages_Total", "hugePagesFree": "HugePages_Free",
        "hugePagesRsvd": "HugePages_Rsvd", "hugePagesSurp": "HugePages_Surp", "hugePagesSize": "Hugepagesize",
    ]
    private static let swap = ["total": "SwapTotal", "free": "SwapFree", "cached": "SwapCached"]
    /// Maps AWS's CPU states to indices in `ticks`.
    private static let processorStates = [
        "user": [0], "nice": [1], "system": [2], "idle": [3], "wait": [4], "irq": [5, 6], "steal": [7], "guest": [8],
    ]

    private let old: MachineSample
    private let new: MachineSample
    private let seconds: Double
    private let ticks: [Double]

    /// Nil if no time has passed or the machine rebooted between the samples.
    init?(from old: MachineSample, to new: MachineSample) {
        self.old = old
        self.new = new
        seconds = new.uptimeSeconds - old.uptimeSeconds
        ticks = zip(new.ticks, old.ticks).map { max(0, $0 - $1) }
        guard seconds > 0, ticks.count == 9 else { return nil }
    }

    /// The event as JSON.
    func event(of instance: InstanceRecord, engine: EngineKind) throws -> String {
        var event: [String: Any] = [
            "engine": "Aurora", "instanceID": instance.id, "instanceResourceID": instance.resourceID,
            "timestamp": "\(Timestamp.now.iso8601.prefix(19))Z", "version": 1, "uptime": uptime,
            "numVCPUs": new.processors, "cpuUtilization": processors,
            "loadAverageMinute": Dictionary(uniqueKeysWithValues: zip(["one", "five", "fifteen"], new.loadAverages)),
            "memory": Self.memory.compactMapValues { new.memory[$0] },
            "swap": Self.swap.compactMapValues { new.memory[$0] },
            "tasks": ["running": new.running, "blocked": new.blocked], "network": network,
        ]
        if let disk = new.fileSystem, disk.bytes > 0 {
            let (used, files) = (disk.bytes - disk.freeBytes, disk.files - disk.freeFiles)
            let entry: [String: Any] = [
                "name": "rdsfilesys", "mountPoint": "/rdsdbdata", "total": disk.bytes / 1024, "used": used / 1024,
                "usedPercent": Self.percent(used, of: disk.bytes), "maxFiles": disk.files, "usedFiles": files,
                "usedFilePercent": Self.percent(files, of: disk.files),
            ]
            event["fileSys"] = [entry]
        }
        if let now = new.engine, let before = old.engine, now.pid == before.pid {
            let used = max(0, now.processorSeconds - before.processorSeconds)
            let entry: [String: Any] = [
                "name": engine.rawValue, "id": Int(now.pid),
                "cpuUsedPc": Self.percent(used, of: seconds * Double(new.processors)),
            ]
            event["processList"] = [entry]
        }
        return try TopicMessage.json(event)
    }

    private var processors: [String: Double] {
        // Guest time is already included in user time.
        let all = ticks.dropLast().reduce(0, +)
        var parts = Self.processorStates.mapValues { places in
            Self.percent(places.reduce(0) { $0 + ticks[$1] }, of: all)
        }
        parts["total"] = Self.percent(all - ticks[3], of: all)
        return parts
    }

    private var network: [[String: Any]] {
        new.interfaces.sorted { $0.key < $1.key }.compactMap { name, now in
            guard let before = old.interfaces[name] else { return nil }
            return [
                "interface": name, "rx": (max(0, now.receivedBytes - before.receivedBytes) / seconds).rounded(),
                "tx": (max(0, now.sentBytes - before.sentBytes) / seconds).rounded(),
            ]
        }
    }

    /// `3 days, 4:05:06`
    private var uptime: String {
        let all = Int(new.uptimeSeconds)
        return String(format: "%d days, %d:%02d:%02d", all / 86400, all / 3600 % 24, all / 60 % 60, all % 60)
    }

    private static func percent(_ part: Double, of whole: Double) -> Double {
        whole > 0 ? (10_000 * part / whole).rounded() / 100 : 0
    }
}
