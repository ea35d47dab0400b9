// SPDX-License-Identifier: Apache-2.0

internal import CBorealis

/// Runs `body` with an account's file permissions, if the process runs as root. Calls do not nest: afterwards the
/// thread has the process's permissions.
///
/// `body` must not read layers or call in-process storage nodes, whose files are opened by the reading thread.
package func asAccount<T>(_ account: (uid: Int32, gid: Int32), _ body: () throws -> T) rethrows -> T {
    bx_files_as(account.uid, account.gid)
    defer { bx_files_as_process() }
    return try body()
}
