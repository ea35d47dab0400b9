// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// How a statement is used on a server. A use of another kind has to prepare it again.
///
/// A server's statement keeps much of its earlier executions, which may have been another client's. After a number,
/// MySQL converts a string to a number too (dev.mysql.com/doc/refman/8.0/en/prepare.html). MariaDB may read the number
/// in place of long data, or crash.
enum MySQLStatementUsage: Equatable {
    /// - Parameter nulls: the bitmap of null parameters, if the server derives no type from those
    case execution(types: ByteBuffer?, nulls: ByteBuffer?, hasCursor: Bool)
    /// It needs a new statement, and leaves one that is fit for nothing.
    case single

    /// One that keeps no read buffer alive.
    func copy() -> MySQLStatementUsage {
        guard case .execution(let types, let nulls?, let hasCursor) = self else { return self }
        return .execution(types: types, nulls: ByteBuffer(bytes: nulls.readableBytesView), hasCursor: hasCursor)
    }
}
