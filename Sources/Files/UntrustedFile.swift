// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// The flags for opening a path that another account controls, and may have turned into anything.
///
/// They refuse a symlink, and do not wait for the other end of a FIFO. Without `O_NOCTTY`, a terminal would become the
/// process's controlling one, through which its owner could send signals: credentials(7).
package var untrustedFileFlags: Int32 { O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC }
