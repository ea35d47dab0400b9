// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// What the values of `errno` mean.
package enum Errno {
    /// The system's message, as from strerror(3).
    package static func text(_ code: Int32) -> String { String(cString: strerror(code)) }

    /// Whether a call failed for lack of descriptors or memory. That says nothing about its file or disk.
    package static func isShortage(_ code: Int32) -> Bool { [EMFILE, ENFILE, ENOMEM, ENOBUFS].contains(code) }
}
