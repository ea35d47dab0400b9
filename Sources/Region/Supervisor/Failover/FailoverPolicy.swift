// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// Decides whether a cluster's writer is lost and which reader replaces it. Uses no clock: times are inputs.
///
/// A false positive costs a second or two of service, never data: the new writer takes the volume's next epoch, after
/// which none of the old writer's writes can be acknowledged.
package struct FailoverPolicy {
    /// An engine that has not committed, or a process that has not reported, for this long is presumed frozen or cut
    /// off.
    ///
    /// The writer commits once a second, so this is five missed commits in a row. The longest pause of a healthy engine
    /// under threefold overload was well below two seconds. With a limit of five, a failover takes less than ten.
    package static let silenceLimitMilliseconds = 5000
    /// The longer silence limit for a writer whose log still advances. Such a writer is only busy: its commits queue
    /// behind a bulk load, or disks are slow.
    package static let busyLimitMilliseconds = 60_000
    /// A writer that fails to start for this long is abandoned if a reader could take over. Log replay does not count.
    package static let absenceLimitMilliseconds = 20_000
    /// A writer is abandoned only this soon after a failed start: an attempt that has run longer may be a long replay.
    package static let verdictLimitMilliseconds = 5000
    /// A reader that lags this much more than another probably has a slow link or machine.
    package static let lagMarginMilliseconds = 5000
    /// A writer's trouble began at most this long after its last heartbeat.
    private static let beatMilliseconds = InstanceRunner.beatInterval.inMilliseconds
    /// A driver that reaches fewer nodes than this while others reach enough is cut off.
    private static let quorum = Membership.writeQuorum

    /// What is known of one instance at a moment.
    package struct Member: Sendable {
        package var id: String
        package var zone: String
        package var tier: Int
        package var memoryBytes: Int
        package var sight: Sight
        /// Nil while its machine's disk works.
        package var disk: DiskTrouble?
        /// Whether it is about to be removed, and only finishes its statements.
        package var isDraining = false

        package init(id: String, zone: String, tier: Int, memoryBytes: Int, sight: Sight, disk: DiskTrouble? = nil) {
            self.id = id
            self.zone = zone
            self.tier = tier
            self.memoryBytes = memoryBytes
            self.sight = sight
            self.disk = disk
        }
    }

    package enum Sight: Sendable {
        /// The instance is not meant to run, or is ignored because of an injected fault.
        case away
        /// Its machine was lost before this supervisor started, so its last state is unknown.
        case lost
        /// No process reports the instance. Carries the duration and whether it had accepted clients before.
        case gone(forMilliseconds: Int, wasAvailable: Bool)
        /// Its process's last report and the report's age.
        case seen(InstanceStatus, agoMilliseconds: Int)
    }

    package let members: [Member]
    package let writer: String
    /// Instances recently abandoned as writers because they failed to start.
    package let givenUp: Set<String>
    /// Time since reports resumed after all processes were silent, as after a suspend. Processes wake one by one.
    package let awakeMilliseconds: Int

    package init(members: [Member], writer: String, givenUp: Set<String> = [], awakeMilliseconds: Int = .max) {
        self.awakeMilliseconds = awakeMilliseconds
        self.members = members
        self.writer = writer
        self.givenUp = givenUp
    }

    /// Why the writer must be replaced. Nil if it need not be, or if there is no candidate.
    package var loss: String? {
        guard let member = members.first(where: { $0.id == writer }), candidate != nil else { return nil }
        switch member.sight {
        case .away: return nil
        case .lost: return "its machine is lost"
        case .gone(_, let wasAvailable):
            if wasAvailable { return "its process ended" }
            return isFailing ? "it does not start" : nil
        case .seen(let status, let ago):
            if let lost = status.watch.lost { return lost }
            // A disk that seems hung may only be slow. Once the engine serves, its commits tell which.
            if let disk = member.disk, disk != .hung || status.phase != .available {
                return "its machine's disk has failed: \(disk)"
            }
            guard awakeMilliseconds > Self.silenceLimitMilliseconds else { return nil }
            if ago > Self.silenceLimitMilliseconds { return "its process has not reported for \(ago) ms" }
            let sinceFailure = Self.waitsForNodes(status) ? 0 : status.watch.sinceFailureMilliseconds ?? 0
            if isFailing, sinceFailure + ago < Self.verdictLimitMilliseconds { return "it does not come up" }
            guard let silent = status.watch.silentMilliseconds, silent + ago > Self.silenceLimitMilliseconds else {
                return nil
            }
            return stall(status, silent + ago, processSilent: ago)
        }
    }

    /// An engine that does not commit is at fault, unless storage is the cause.
    private func stall(_ status: InstanceStatus, _ silent: Int, processSilent: Int) -> String? {
        // A live instance reports twice a second, and probes its nodes well before the limit is reached.
        guard let answering = status.watch.answeringNodes else {
            return processSilent > Self.silenceLimitMilliseconds / 2 ? "its process and engine are unresponsive" : nil
        }
        // While its log advances, the writer is neither frozen nor cut off, however slowly its nodes answer.
        let isStill = status.watch.stillMilliseconds.map { $0 + processSilent > Self.silenceLimitMilliseconds } ?? true
        guard isStill || silent > Self.busyLimitMilliseconds else { return nil }
        if status.watch.commitsWait || answering < Self.quorum {
            // If no instance reaches a quorum, or the nodes are slow, another writer would stall too. When nodes
            // return, a reader may merely be the first to notice. When they go, it may not have noticed yet.
            let others = ranked + [candidate].compactMap(\.self)
            let othersReach = others.contains {
                reaches($0, forMilliseconds: Self.silenceLimitMilliseconds) == true
                    && (isLongSilent || Self.hasProbed($0, within: silent - Self.beatMilliseconds))
            }
            guard answering < Self.quorum, othersReach else { return nil }
            return "it reaches \(answering) of 6 storage nodes, others reach more"
        }
        return "its engine has committed nothing for \(silent) ms"
    }

    /// Whether the writer has failed to start for so long that it may never succeed. The current attempt does not
    /// count.
    package var isFailing: Bool {
        guard let member = members.first(where: { $0.id == writer }) else { return false }
        switch member.sight {
        case .away, .lost: return false
        case .gone(let milliseconds, let wasAvailable):
            return !wasAvailable && milliseconds > Self.absenceLimitMilliseconds
        case .seen(let status, _):
            return status.watch.failingMilliseconds ?? 0 >= Self.absenceLimitMilliseconds || Self.waitsForNodes(status)
        }
    }

    /// Whether the instance has long been stuck attaching its volume, initially or after an engine exit, because too
    /// few storage nodes answer.
    private static func waitsForNodes(_ status: InstanceStatus) -> Bool {
        status.phase != .available && status.watch.reachesQuorum == false
            && status.watch.answeringMilliseconds ?? 0 >= absenceLimitMilliseconds
    }

    /// The reader to promote: by promotion tier, then larger class, then one that keeps up, then a zone other than the
    /// writer's, then name.
    ///
    /// If the writer fails to start, the cause may affect every instance. Its successor must therefore have reached a
    /// quorum of storage nodes for long enough that the writer would have reported one too, and must not have been
    /// abandoned itself. In that case, or if the writer is lost or long silent, the successor need not be serving yet:
    /// a MariaDB reader waits for its writer before it serves.
    package var candidate: Member? {
        if !isFailing, let ready = ranked.first(where: { reaches($0) != false }) ?? ranked.first { return ready }
        guard isFailing || isLost || isLongSilent else { return nil }
        return (ranked + ranked(by: Self.isWaiting)).first {
            reaches($0, forMilliseconds: Self.silenceLimitMilliseconds) == true && !givenUp.contains($0.id)
        }
    }

    /// Whether the writer's machine must be presumed lost.
    var isLost: Bool {
        switch members.first(where: { $0.id == writer })?.sight {
        case .lost: true
        // If its machine were up, the process would have been restarted long before this.
        case .gone(let milliseconds, _): milliseconds > Self.absenceLimitMilliseconds
        case .away, .seen, nil: false
        }
    }

    private var isLongSilent: Bool {
        guard case .seen(let status, let ago) = members.first(where: { $0.id == writer })?.sight else { return false }
        return ago + (status.watch.silentMilliseconds ?? 0) > Self.absenceLimitMilliseconds
    }

    /// The serving readers with a working disk, in promotion order.
    package var ranked: [Member] { ranked(by: Self.isReady) }

    private func ranked(by isFit: (Member) -> Bool) -> [Member] {
        let zone = members.first { $0.id == writer }?.zone
        let fit = members.filter { $0.id != writer && $0.disk == nil && isFit($0) }
        // Relative, because all readers' lag grows while there is no writer.
        let lagLimit = (fit.compactMap(Self.lag).min() ?? 0) + Self.lagMarginMilliseconds
        func lags(_ member: Member) -> Bool { Self.lag(of: member) ?? 0 > lagLimit }
        return fit.sorted { left, right in
            if left.isDraining != right.isDraining { return right.isDraining }
            if left.tier != right.tier { return left.tier < right.tier }
            if left.memoryBytes != right.memoryBytes { return left.memoryBytes > right.memoryBytes }
            if lags(left) != lags(right) { return lags(right) }
            if (left.zone == zone) != (right.zone == zone) { return right.zone == zone }
            return left.id < right.id
        }
    }

    private static func lag(of member: Member) -> Int? {
        if case .seen(let status, _) = member.sight { status.lagMilliseconds } else { nil }
    }

    private static func isReady(_ member: Member) -> Bool {
        guard case .seen(let status, let ago) = member.sight else { return false }
        return status.part == .reader && status.phase == .available && status.watch.lost == nil
            && ago + (status.watch.silentMilliseconds ?? 0) < silenceLimitMilliseconds
    }

    /// Whether a reader's process is reporting, and only the lack of a writer keeps it from serving.
    private static func isWaiting(_ member: Member) -> Bool {
        guard case .seen(let status, let ago) = member.sight else { return false }
        return status.part == .reader && status.watch.failingMilliseconds == nil && ago < silenceLimitMilliseconds
    }

    /// Whether the member has reached a quorum of storage nodes for at least the given time. Nil if it has just started
    /// and not probed them yet.
    private func reaches(_ member: Member, forMilliseconds least: Int = 0) -> Bool? {
        guard case .seen(let status, _) = member.sight else { return nil }
        return status.watch.reachesQuorum.map { $0 && status.watch.answeringMilliseconds ?? 0 >= least }
    }

    /// Whether the member's count of storage nodes is younger than the given time.
    private static func hasProbed(_ member: Member, within milliseconds: Int) -> Bool {
        guard case .seen(let status, let ago) = member.sight else { return false }
        return ago + (status.watch.probedMilliseconds ?? 0) < milliseconds
    }
}
