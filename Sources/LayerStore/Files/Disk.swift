// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Runs the file operations of a store, so that its owner can stop waiting for a disk that hangs.
package protocol Disk: Sendable {
    /// Runs a short file operation and waits for its result.
    ///
    /// - Returns: nil if the disk has timed out. The operation may still take effect, but no later one is started, so
    ///   the files end up as after a crash.
    func perform<Value: Sendable>(_ operation: @escaping @Sendable () -> Value) -> Value?

    /// Closes a descriptor, even after a timeout. Closing an unlinked file writes to the disk.
    func close(_ descriptor: CInt)
}

extension Disk {
    /// Runs an operation that fails by returning nil and setting `errno`. Retries it if it is interrupted.
    ///
    /// - Throws: `system`, with `ETIMEDOUT` if the disk has timed out
    func call<Value: Sendable>(
        _ name: String, _ path: String, _ operation: @escaping @Sendable () -> Value?
    ) throws(LayerStoreError) -> Value {
        while true {
            let (value, code) = perform { (operation(), errno) } ?? (nil, ETIMEDOUT)
            if let value { return value }
            guard code == EINTR else { throw .system(call: name, path: path, errno: code) }
        }
    }

    /// Like `call`, for an operation that only returns whether it succeeded.
    func check(_ name: String, _ path: String, _ operation: @escaping @Sendable () -> Bool) throws(LayerStoreError) {
        try call(name, path) { operation() ? () : nil }
    }
}

/// Runs operations on the calling thread, however long they take.
package struct BlockingDisk: Disk {
    package init() {}

    package func perform<Value: Sendable>(_ operation: @escaping @Sendable () -> Value) -> Value? { operation() }

    package func close(_ descriptor: CInt) { Glibc.close(descriptor) }
}
