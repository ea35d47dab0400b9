// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LogWire
internal import Logging
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import VolumeModel

/// The host's end of one connection. Used only by that connection's thread.
///
/// A driver's appends are journaled and flushed on that thread, on purpose: handing them to another one would cost two
/// context switches a commit, and this one has nothing better to do for that driver. Calls, which may read layers, go
/// to thread pools: one for reads that an engine waits for, and one for long-running calls.
final class StorageConnection {
    private let host: StorageHost
    private let pools: CallPools
    private let link: Link
    /// The host's number for a driver.
    private var driver: UInt64?

    init(_ host: StorageHost, _ pools: CallPools, _ link: Link) {
        self.host = host
        self.pools = pools
        self.link = link
    }

    /// Handles the frames in order, with a single journal flush. Returns false if the connection must be closed.
    func take(_ frames: [Frame]) -> Bool {
        var (hasParts, hasMessages) = (false, false)
        defer { if hasParts || hasMessages { host.settle() } }
        for frame in frames {
            switch frame {
            case .hello(let version, let role):
                let newest = Frame.version(of: role)
                guard (1...newest).contains(version) else {
                    host.logger.warning(
                        "refused a client with an unsupported protocol version; run the same borealis build everywhere",
                        metadata: ["client": "\(role)", "version": "\(version)", "newest": "\(newest)"])
                    return false
                }
                guard role == .driver else { continue }
                guard host.awaitWitnesses() else { return false }
                connect()
            case .append(let nodes, let header, let vdl, let membership, let payload):
                guard let driver, payload.checksum == header.payloadCRC else { continue }
                if !hasParts { host.awaitLayers(for: header.volume) }
                hasParts = true
                host.take(
                    .init(header: header, payload: payload.compacted, membership: membership, nodes: nodes), vdl: vdl,
                    connection: driver)
            case .message(let volume, let group, let to, let from, let create, let message, let received):
                let payload = received?.compacted
                let id = SegmentID(volume: volume, group: group, node: to)
                if let from {
                    host.take(message, to: id, from: .node(from), payload: payload, create: false)
                } else if let driver {
                    host.take(message, to: id, from: .driver(driver), payload: payload, create: create)
                }
                hasMessages = true
            case .call(let request, let call): answer(request, call)
            case .reply, .result, .piece: return false
            }
        }
        return true
    }

    func end() { if let driver { host.disconnect(driver) } }

    private func connect() {
        bx_thread_is_commit_path()
        // Linux wakes the threads for simultaneous messages on one CPU, leaving the others idle.
        if let node = host.nodes.first, let (index, count) = host.configuration.peers.neighbourhood(of: node) {
            bx_thread_takes_share(CInt(index), CInt(count))
        }
        driver = host.connect { [link] answers in
            link.send { buffer in
                for answer in answers {
                    let id = answer.id
                    Frame.reply(id.volume, id.group, id.node, answer.reply, payload: answer.payload).write(to: &buffer)
                }
            }
        }
    }

    private func answer(_ request: UInt64, _ call: ServiceCall) {
        let job: @Sendable () -> Void = { [host, link] in
            do {
                let body = try host.answer(call)
                for frame in Frame.answer(to: request, body) { link.send(frame) }
            } catch {
                link.send(.result(request, isError: true, ByteBuffer(string: "\(error)")))
            }
        }
        // Drivers probe with this call, which needs no disk and must not queue behind those that wait for one.
        if case .pin(_, _, _, _, seconds: 0) = call { job() } else { pools.pool(of: call).submit(job) }
    }
}

extension ByteBuffer {
    /// A copy in its own storage. Payloads are long-lived, and must not retain the receive buffer.
    fileprivate var compacted: ByteBuffer {
        var copy = ByteBufferAllocator().buffer(capacity: readableBytes)
        copy.writeImmutableBuffer(self)
        return copy
    }
}

/// The threads that answer calls.
struct CallPools: Sendable {
    private let reads = WorkerPool()
    private let others = WorkerPool()

    init() {
        // Most layer reads go to the disk, which serves many requests at once.
        reads.addThreads(8, name: "read")
        others.addThreads(2, name: "call")
    }

    func pool(of call: ServiceCall) -> WorkerPool {
        switch call {
        case .blocks, .namespace, .inventory, .pin, .tail, .lineage: reads
        case .digests, .log, .layers, .layerContent, .timeline, .audit, .scrub, .clone: others
        }
    }

    func stop() {
        reads.stop()
        others.stop()
    }
}
