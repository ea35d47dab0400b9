// SPDX-License-Identifier: Apache-2.0

internal import CBorealis

/// Runs `body` with an account's rights to files, if the process is root's. Afterwards the thread has the process's own: it does not nest.
///
/// Not for reading layers, or asking storage nodes of this process: their files are opened by the thread that reads.
package func asAccount<T>(_ account: (uid: Int32, gid: Int32), _ body: () throws -> T) rethrows -> T {
    bx_files_as(account.uid, account.gid)
    defer { bx_files_as_process() }
    return try body()
}
