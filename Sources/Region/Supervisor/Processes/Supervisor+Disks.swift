// SPDX-License-Identifier: Apache-2.0

internal import Glibc
internal import Logging

/// Machines whose disk has failed.
///
/// A supervisor that cannot write its metadata cannot record a failover. It asks the hosts to treat it as silent, and
/// keeps running until one of them has taken over or its disk recovers.
extension Supervisor {
    /// Nil if the disk of a zone's machine works, or the machine is unreachable.
    func diskTrouble(inZone zone: String) -> DiskTrouble? {
        if let host = hosts[zone] { host.report?.disk } else { disk.trouble }
    }

    /// Descriptions for the status, by zone. Nil if there are none.
    var failedDisks: [String: String]? {
        let failed = RegionDefaults.zones.compactMap { zone in diskTrouble(inZone: zone).map { (zone, "\($0)") } }
        return failed.isEmpty ? nil : Dictionary(uniqueKeysWithValues: failed)
    }

    /// Runs until the region stops. Unlike heartbeats it does not read the metadata, which a hung write keeps locked.
    func resignWhileDiskFails(to host: RemoteMachine) {
        while !isEnding {
            if let trouble = disk.trouble, (try? host.perform(.resign)) != nil {
                logger.error("the disk has failed: asking the hosts to take over", metadata: ["error": "\(trouble)"])
            }
            sleep(1)
        }
    }
}
