// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore

/// Reads outside transactions may run on a reader that has applied what this session wrote.
///
/// The session keeps the GTID position of its writes, and a reader is asked to wait for that position.
extension MySQLClientSession {
    public var isOnDetour: Bool { detour != nil }

    /// How long a reader has to catch up, in seconds, before the read falls back to the writer.
    private static let patience = 0.03

    /// Whether autocommit is on, according to the settings.
    private var commitsByItself: Bool { localStatus.contains(.autocommit) }

    /// Begins a detour if the command at the front, which has `effects`, may run on a reader.
    func beginDetour(_ text: ByteBuffer, _ effects: MySQLEffects, packet length: Int) -> Bool {
        guard splitsReads, hasReaders, isMarked, !detourRefused, effects.isPlain, commitsByItself,
            let input = pending, let begun = Detour(input, length: length),
            text.withUnsafeReadableBytes({ ReadText.isRead(mysql: $0, mode: mode) })
        else { return false }
        detour = begun
        pending = begun.request
        return true
    }

    /// Takes the position from the writer's response, or notes that the writer has to be asked for it.
    ///
    /// Only an OK packet reports a GTID, but rows (`INSERT ... RETURNING`) and errors can follow a commit too. The
    /// GTID in the response to a change of settings could be left over from such a commit by another client. A write
    /// that changes nothing has no GTID, but its client relies on the other session's write that it found.
    ///
    /// - Returns: whether it was such a write. Asking at once would spoil its `ROW_COUNT()`
    func notePosition(_ report: MySQLBackendSession.Report, _ effects: MySQLEffects) -> Bool {
        // Once a client has changed the tracking, its commits may not be reported.
        if report.hasRows || report.error != nil || effects.flags.contains(.changesTracking) {
            isMarked = false
        } else if let gtid = report.track.variables.last(where: { $0.name == "last_gtid" }) {
            if effects.isPlain, effects.statementVariables.isEmpty { mark(gtid.value) } else { isMarked = false }
        } else if effects.mayChangeRows {
            isMarked = false
            return true
        }
        return false
    }

    func mark(_ gtids: String) {
        position = gtids.filter { $0.isNumber || $0 == "-" || $0 == "," }
        isMarked = true
    }

    /// The limit overrides the client's `sql_select_limit`.
    static let writerPositionQuestion = "SELECT @@GLOBAL.gtid_binlog_pos LIMIT 1"

    var positionQuestion: String { "SELECT MASTER_GTID_WAIT('\(position)', \(MySQLClientSession.patience))" }

    /// Buffers the reader's response. Anything left in `out` afterwards goes to the client.
    public func withhold(_ out: inout RelayOutput, _ outcome: RelayOutcome) {
        detour?.withhold(&out, isWhole: outcome != .moved)
    }

    /// Ends the detour and resumes with the bytes queued after the read.
    func endDetour(_ out: inout RelayOutput) {
        guard let ended = detour else { return }
        detour = nil
        if let bytes = ended.answer.buffer { out.append(bytes) }
        if let rest = ended.rest { append(rest) }
    }

    /// The reader cannot serve this read: makes the request pending again, as if it had never been sent.
    public func abandonDetour() {
        guard let ended = detour else { return }
        detour = nil
        detourRefused = true
        frontEffects = nil
        current = Command()
        pending = ended.request
        if let rest = ended.rest { append(rest) }
    }

    /// Releases the reader's connection, with a reset if a function may have left state in it.
    func leaveReader() -> Step {
        let isDirty = needsAudit || isPinned || suspicious
        forgetHolds()
        guard isDirty else {
            unlink()
            return .release
        }
        abandonBackend()
        return .reset
    }

    /// ER_QUERY_INTERRUPTED, and the statement timeouts of MariaDB and MySQL.
    private static let interruptions = [1317, 1969, 3024]

    /// Whether the reader's response calls for a retry. An interrupted read must not start over on the writer.
    func needsWriter(after reader: MySQLBackendSession) -> Bool {
        guard let error = reader.report.error else { return reader.report.warnings > 0 }
        return !MySQLClientSession.interruptions.contains(Int(error.code))
    }

    /// Releases the reader and retries the read on the writer.
    func reroute() -> Step {
        abandonBackend()
        abandonDetour()
        return .reroute
    }
}
