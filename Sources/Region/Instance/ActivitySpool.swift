// SPDX-License-Identifier: Apache-2.0

package import Engines
internal import Files
package import Foundation
internal import Synchronization

/// An instance's activity batches that have yet to be fetched for its cluster's stream, one file per batch.
///
/// The directory is inaccessible to the engine's account and survives changes of the instance's role. The consumer
/// removes a batch only after storing it elsewhere, so a crash of a process loses none, but a batch may be fetched
/// twice. Nothing is synced, which would delay commits: a power failure may lose what has not been fetched.
package final class ActivitySpool: Sendable {
    /// The timeout for a response, which can be a megabyte. The network to the instance's machine may be slow.
    static let fetchSeconds = 20
    /// The size limit of one response. A batch is at most half of it.
    private static let answerBytesMax = 1 << 20

    private struct Batches {
        /// The oldest first.
        var all: [(name: String, bytes: Int)]
        /// The newest batch's number: its creation time in microseconds since 1970.
        var last = 0
    }

    private let directory: String
    private let bytesMax: Int
    /// Nil until it is used.
    private let state = Mutex<Batches?>(nil)

    /// - Parameter bytesMax: the size above which the oldest batches are dropped
    package init(directory: String, bytesMax: Int = 256 << 20) {
        self.directory = directory
        self.bytesMax = bytesMax
    }

    /// - Parameter directory: the instance's own
    convenience init(ofInstance directory: String) { self.init(directory: "\(directory)/activity") }

    /// Returns whether older batches were dropped.
    @discardableResult
    package func add(_ batch: Data) throws -> Bool {
        try use { state in
            // Names keep increasing even if the clock is set back.
            state.last = max(state.last + 1, Int(Date().timeIntervalSince1970 * 1_000_000))
            let name = "\(state.last)"
            try FileManager.default.createDirectory(
                atPath: directory, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
            try batch.write(to: URL(fileURLWithPath: "\(directory)/\(name)"), options: .atomic)
            state.all.append((name, batch.count))
            var bytes = state.all.reduce(0) { $0 + $1.bytes }
            let count = state.all.count
            while bytes > bytesMax, state.all.count > 1 {
                bytes -= state.all[0].bytes
                remove([state.all[0].name], from: &state)
            }
            return state.all.count < count
        }
    }

    /// The oldest batches.
    ///
    /// - Parameter done: the names of those that are not needed any more
    package func take(without done: [String]) throws -> [ActivityBatch] {
        try use { state in
            remove(done, from: &state)
            var bytes = 0
            return try state.all.prefix { file in
                bytes += file.bytes
                return bytes <= Self.answerBytesMax
            }.map { file in
                let data = try Data(contentsOf: URL(fileURLWithPath: "\(directory)/\(file.name)"))
                return ActivityBatch(name: file.name, data: data)
            }
        }
    }

    /// Discards the remaining batches once the stream has ended.
    func clear() {
        state.withLock { state in
            try? FileManager.default.removeItem(atPath: directory)
            state = nil
        }
    }

    private func remove(_ names: [String], from state: inout Batches) {
        for name in names {
            guard let index = state.all.firstIndex(where: { $0.name == name }) else { continue }
            try? FileManager.default.removeItem(atPath: "\(directory)/\(name)")
            state.all.remove(at: index)
        }
    }

    private func use<Result>(_ body: (inout Batches) throws -> Result) throws -> Result {
        try state.withLock { state in
            var known = try state ?? find()
            defer { state = known }
            return try body(&known)
        }
    }

    private func find() throws -> Batches {
        let names = try Directory.namesIfPresent(in: directory)
        let files = names.compactMap { Int($0) }.sorted().map { number in
            let attributes = try? FileManager.default.attributesOfItem(atPath: "\(directory)/\(number)")
            return (name: "\(number)", bytes: attributes?[.size] as? Int ?? 0)
        }
        return Batches(all: files, last: files.last.flatMap { Int($0.name) } ?? 0)
    }
}
