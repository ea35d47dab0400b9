// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
package import Engines
internal import Files
internal import Foundation
internal import Glibc
package import Logging
internal import Synchronization
internal import Threads

/// Tails an engine's activity file into the instance's spool.
///
/// The engine appends to the file for as long as it runs. The consumed part is freed by punching a hole, which reads as
/// zeros. After a crash, the next collector resumes at the end of the hole, and at worst rereads a fifth of a second.
package final class ActivityCollector: Sendable {
    private static let interval: Duration = .milliseconds(200)
    private static let chunkBytes = 1 << 20
    /// Bytes of JSON; gzip reduces them to a tenth.
    private static let batchBytesMax = 256 << 10
    /// How often an idle stream sends a heartbeat, as Aurora's does.
    private static let heartbeatInterval: Duration = .seconds(60)
    /// On ext4, the engine could no longer append once the file is 16 TiB long, even if that is one hole.
    private static let holeBytesMax: Int64 = 1 << 40

    private struct State {
        var reader: any ActivityReader
        var text = ActivityText()
        var file: FileHandle?
        var offset: Int64 = 0
        /// The last record, which may be incomplete.
        var held: [UInt8] = []
        /// How much of `held` is known to end no record. A huge record takes hundreds of reads.
        var searched = 0
        /// When a batch was last added to the spool.
        var added: ContinuousClock.Instant?
        /// How much was dropped that the stream does not tell of yet.
        var droppedBytes: Int64 = 0
        var trouble: String?
    }

    private let source: ActivitySource
    private let identity: ActivityIdentity
    private let spool: ActivitySpool
    private let backlogMax: Int64
    private let logger: Logger
    private let state: Mutex<State>
    private let isOver = Latch()

    /// Collects what a previous engine left behind. No engine may be running.
    ///
    /// - Parameter backlogMax: if more bytes than this are unparsed, the oldest are dropped
    package init(
        _ source: ActivitySource, of identity: ActivityIdentity, to spool: ActivitySpool, backlogMax: Int64 = 256 << 20,
        logger: Logger
    ) {
        self.source = source
        self.identity = identity
        self.spool = spool
        self.backlogMax = backlogMax
        self.logger = logger
        state = Mutex(State(reader: source.reader))
        end()
    }

    /// Collects in the background until `stop`.
    package func start() {
        startThread("activity") { [self] in
            while !isOver.wait(Self.interval) { collect() }
        }
    }

    /// Called once the engine has exited.
    package func stop() {
        isOver.open()
        end()
    }

    private func end() {
        finish()
        state.withLock { state in
            // Keep anything that could not be spooled for the next collector.
            if state.trouble == nil { unlink(source.path) }
            // An engine's sessions end with it.
            state = State(reader: source.reader)
        }
    }

    /// Drains the file, including its last record.
    func finish() {
        collect()
        collect()
    }

    package func collect() {
        state.withLock { state in
            do {
                try read(&state)
                let isQuiet = state.added.map { $0.elapsed > Self.heartbeatInterval } ?? true
                if isQuiet, state.file != nil { try add(Array(#"{"type":"heartbeat"}"#.utf8), &state) }
                state.trouble = nil
            } catch {
                if state.trouble != "\(error)" {
                    logger.error(
                        "cannot collect activity events: they remain in the engine's file",
                        metadata: ["error": "\(error)"])
                }
                state.trouble = "\(error)"
            }
        }
    }

    private func read(_ state: inout State) throws {
        if state.file == nil {
            guard !PrivateFile.isAbsent(source.path) else { return }
            let descriptor = try EngineFile.open(source.path, O_RDWR)
            let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
            let start = bx_next_data(descriptor, 0)
            // What lies before the offset is deleted, so an error must not pass for a file without data.
            guard start >= 0 || errno == ENXIO else { throw POSIXError(POSIXErrorCode(rawValue: errno) ?? .EIO) }
            state.offset = start < 0 ? Int64(try file.seekToEnd()) : start
            state.file = file
        }
        guard let file = state.file else { return }
        skipBacklog(of: file, &state)
        // Retry what could not be spooled last time.
        try flush(&state)
        while true {
            try file.seek(toOffset: UInt64(state.offset))
            let chunk = try file.read(upToCount: Self.chunkBytes) ?? Data()
            state.offset += Int64(chunk.count)
            state.held += state.held.isEmpty ? chunk.drop { $0 == 0 } : chunk
            take(&state, isComplete: chunk.isEmpty)
            try flush(&state)
            if chunk.count < Self.chunkBytes { return }
            skipBacklog(of: file, &state)
        }
    }

    /// Parses the buffered records.
    ///
    /// - Parameter isComplete: whether the file has not grown since the last read
    private func take(_ state: inout State, isComplete: Bool) {
        var (start, next) = (0, state.searched)
        while state.text.events.count <= Self.batchBytesMax {
            guard let end = state.held[next...].firstIndex(of: 10), end + 1 < state.held.count || isComplete else {
                next = max(start, state.held.count - 1)
                break
            }
            next = end + 1
            if next < state.held.count, state.held[next] == 9 { continue }
            state.reader.read(state.held[start..<end], into: &state.text)
            start = next
        }
        // A new array, so that a huge record's memory is released.
        if start > 0 { state.held = Array(state.held[start...]) }
        state.searched = next - start
        if isComplete { state.reader.finish(into: &state.text) }
    }

    /// Writes out the parsed records and frees their space in the engine's file.
    private func flush(_ state: inout State) throws {
        if state.droppedBytes > 0 { try add(Array(#"{"type":"gap","bytes":\#(state.droppedBytes)}"#.utf8), &state) }
        state.droppedBytes = 0
        while !state.text.isEmpty {
            if !state.text.messages.isEmpty { try log(state.text.messages) }
            state.text.removeMessages()
            if !state.text.events.isEmpty { try add(state.text.events, &state) }
            state.text.removeEvents()
            // One read may yield more than one batch.
            take(&state, isComplete: false)
        }
        let read = state.offset - Int64(state.held.count + state.reader.waitingBytes)
        guard let file = state.file?.fileDescriptor, read > 0 else { return }
        bx_punch_hole(file, 0, read)
        if read > Self.holeBytesMax, bx_remove_start(file, Self.holeBytesMax) == 0 { state.offset -= Self.holeBytesMax }
    }

    private func log(_ lines: [UInt8]) throws {
        let file = try EngineFile.open(source.log, O_WRONLY | O_CREAT | O_APPEND)
        try FileHandle(fileDescriptor: file, closeOnDealloc: true).write(contentsOf: lines)
    }

    private func add(_ events: [UInt8], _ state: inout State) throws {
        let head =
            #"{"type":"DatabaseActivityMonitoringRecord","clusterId":"\#(identity.cluster)","#
            + #""instanceId":"\#(identity.instance)","databaseActivityEventList":["#
        if try spool.add(Gzip.pack(Array(head.utf8) + events + Array("]}".utf8))) {
            logger.warning("dropped the oldest activity events: they were not fetched in time")
        }
        state.added = .now
    }

    private func skipBacklog(of file: FileHandle, _ state: inout State) {
        // An unfinished record counts too, or one that never ends would fill the memory.
        let start = state.offset - Int64(state.held.count)
        guard let size = try? Int64(file.seekToEnd()), size - start > backlogMax else { return }
        let offset = max(state.offset, size - backlogMax / 2)
        let skipped = offset - start
        logger.warning(
            "dropped activity events: they arrive faster than they can be read", metadata: ["bytes": "\(skipped)"])
        // The new offset may be inside a client's text, which must not pass for the start of a record.
        (state.held, state.searched) = (Array("[truncated] ".utf8), 0)
        state.reader.skip()
        state.offset = offset
        state.droppedBytes += skipped
        bx_punch_hole(file.fileDescriptor, 0, state.offset)
    }
}
