// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// One outstanding response from a backend, queued in request order.
///
/// The rules for which message ends which request are those of
/// <https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-EXT-QUERY>.
public struct Expectation {
    public enum Kind: UInt8 {
        case parse, bind, describe, execute, close, sync, query, functionCall
        /// The client ended its COPY data; produces no answer, but tells which Syncs the server ignored.
        case copyEnd
        /// The backend sends nothing: `detail.bytes` go to the client at this point in the response order.
        case emit
    }

    public var kind: Kind
    /// An internal request: the client sees none of the response, except an error where noted.
    public var swallowed: Bool
    /// A query that was too long to classify, so that only its command tags tell what it did.
    var isUnread = false
    /// The client has sent a Flush after it.
    var isFlushed = false
    public var detail: ExpectationDetail?

    /// The response ends with ReadyForQuery.
    var endsBatch: Bool { kind == .sync || kind == .query || kind == .functionCall }

    @inline(__always)
    public init(_ kind: Kind, swallowed: Bool = false, detail: ExpectationDetail? = nil) {
        self.kind = kind
        self.swallowed = swallowed
        self.detail = detail
    }
}

/// What has to be done when an answer comes; most expectations have none.
public final class ExpectationDetail {
    /// Effects of the statements in the request, and how many of them have completed.
    var effects: [StatementEffect] = []
    var completed = 0
    /// A shared statement being prepared, and the client's name for it if the client requested the preparation.
    var statement: SharedStatement?
    var clientName: [UInt8]?
    /// For a Describe whose answer the proxy reads.
    var described: StatementDescription?
    /// For a Bind that is meant to fail, in place of one whose result columns have changed.
    var isRefusal = false
    /// The statement that an internal Close evicts.
    var evicted: (id: UInt64, parsedAt: Int64)?
    /// The names that were replaced in the request.
    var renaming: StatementRenaming?
    /// The statements that the request names, and that its backend must therefore have.
    var required: [SharedStatement] = []
    /// For `emit`.
    var bytes: ByteBuffer?
    /// The captured rows of an internal query.
    var rows: [[String?]]?
    /// For the audit that follows a pool's initial query.
    var isInitialAudit = false
    var hasFailed = false

    init() {}
}
