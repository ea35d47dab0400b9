// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization

/// Demotes a supervisor's machine to a host after another machine has taken over the region.
///
/// Its zone's storage nodes keep their data. Its metadata is set aside, because the new supervisor's is authoritative.
enum Retirement {
    /// Idempotent. The caller holds the directory's lock.
    static func run(in directory: DataDirectory, for term: Term?, logger: Logger) throws {
        do {
            let metadata = try MetadataStore(path: directory.metadata)
            try RegionSetup.closeNetwork(metadata)
            guard let zone = RegionSetup.ownZone(try metadata.hosts()), let address = try RegionSetup.address(metadata)
            else { throw RegionError("no other machine can take over this region", remedy: "run `borealis up`") }
            let authority = try LocalAuthority(existingIn: directory.tls)
            try ConfigurationFile.save(
                try Invitation(zone: zone, address: address, authority), to: directory.ownInvitation)
            if term != nil {
                // The successors may all fail to run the region, and then no heartbeat ever gives this machine a turn.
                var heartbeat = Heartbeat()
                (heartbeat.patienceSeconds, heartbeat.successors) = (try RegionSetup.patienceSeconds(metadata), [zone])
                heartbeat.start = try metadata.knowledge()
                try ConfigurationFile.save(heartbeat, to: directory.heartbeat)
            }
        }
        let termStore = TermStore(directory)
        if let term, try term.number > termStore.load()?.number ?? 0 { try termStore.save(term) }
        try setAside(directory)
        logger.notice("this machine is now a host of the region", metadata: ["supervisor": "\(term?.address ?? "-")"])
    }

    /// A host has no metadata of its own.
    static func setAside(_ directory: DataDirectory) throws {
        guard rename(directory.metadata, directory.metadata + ".former") == 0 else {
            throw RegionError("cannot rename \(directory.metadata)", remedy: "run as the owner of the data directory")
        }
    }

    /// Asks the hosts whether another machine has taken over the region, or this machine's metadata is an older copy.
    ///
    /// - Throws: `Superseded` in the first case, and a `RegionError` in the second. Unreachable hosts are ignored.
    static func check(_ directory: DataDirectory, _ metadata: MetadataStore) throws {
        let hosts = try metadata.hosts().filter { $0.address != nil }
        // Without an authority no host can be asked. The start then creates one, and writes new invitations.
        guard !hosts.isEmpty, try LocalAuthority.isUsed(in: directory.tls) else { return }
        let newer = Mutex<[Term]>([])
        let ahead = Mutex<[HostRecord]>([])
        let lines = try HostLine.all(
            to: hosts, from: directory, metadata, LocalAuthority(existingIn: directory.tls), trustsEmptyHosts: true)
        lines.forEachAtOnce { line in
            do { if try line.isAhead() { ahead.withLock { $0.append(line.host) } } } catch {
                if let error = error as? Superseded { newer.withLock { $0.append(error.term) } }
            }
        }
        if let newest = newer.withLock({ $0.max { $0.number < $1.number } }) { throw Superseded(term: newest) }
        if let host = ahead.withLock({ $0.min { $0.zone < $1.zone } }) { throw RegionError.isBehind(host) }
    }
}
