// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
package import NIOCore
internal import SegmentCore
package import StorageWire
internal import Synchronization
internal import Threads
internal import VolumeModel

/// A connection to one storage process that reconnects whenever it breaks.
///
/// Frames sent while there is no connection are lost, like datagrams: the protocol above retransmits. Callbacks run on
/// the client's own thread.
package final class StorageClient: Sendable {
    package let address: PeerAddress
    private let role: Frame.Role
    private let context: TLSContext?
    private let onReply: StorageHost.ReplySink
    private let onConnect: @Sendable (Bool) -> Void

    private struct Asked { weak var call: PendingCall? }
    private struct State {
        var link: Link?
        /// By request number. A deallocated call has been abandoned.
        var calls: [UInt64: Asked] = [:]
        var lastCall: UInt64 = 0
    }
    private let state = UnfairMutex(State())
    private let wasRemote = Atomic(false)
    private let thread = StoppableThread()
    /// Ends the pause between two attempts.
    private let closing = EventCount()

    private static let pauseMilliseconds: (first: Int32, longest: Int32) = (20, 1000)
    /// The most bytes buffered for a process that is not reading. It is twice what a writer has in flight, so only a
    /// process that has fallen behind the others reaches it.
    private static let pendingMost = 128 << 20
    /// How often abandoned calls are forgotten.
    private static let callsPerCleanup: UInt64 = 256

    package init(
        _ address: PeerAddress, role: Frame.Role, security: TransportSecurity,
        onConnect: @escaping @Sendable (Bool) -> Void = { _ in },
        onReply: @escaping StorageHost.ReplySink = { _ in }
    ) throws {
        self.address = address
        self.role = role
        self.onReply = onReply
        self.onConnect = onConnect
        context = try TLSContext(security)
    }

    package func start() {
        thread.start(name: "link-\(address.port)") { [self] in
            if role == .driver { bx_thread_is_commit_path() }
            run()
        }
    }

    /// Returns after the last callback has finished. Must not be called from a callback.
    package func close() {
        thread.stop {
            link?.end()
            closing.signal()
        }
    }

    private var link: Link? { state.withLock { $0.link } }

    /// Whether the process was on another machine when it was reached last.
    package var isRemote: Bool { wasRemote.load(ordering: .relaxed) }

    package var isConnected: Bool { link != nil }

    /// Whether there is a connection and it is not congested.
    package var isWritable: Bool { link.map { !$0.isCongested } ?? false }

    /// Sends the frames that are written to the buffer, together. If the backlog exceeds `pendingMost`, they are
    /// dropped without calling `write`: a writer continues without a hung zone, whose backlog would otherwise grow
    /// without bound.
    package func send(_ write: (inout ByteBuffer) -> Void) { link?.send(whilePending: Self.pendingMost, write) }
    package func send(_ frame: Frame) { link?.send(frame) }

    // MARK: - Calls

    /// Starts a call. A broken connection completes it with an error.
    /// - Parameter onAnswer: called on any thread, unless the call has its answer when this returns
    package func ask(_ question: ServiceCall, onAnswer: @escaping @Sendable () -> Void) -> PendingCall {
        let call = PendingCall(onAnswer: onAnswer)
        let (link, request) = state.withLock { state in
            state.lastCall += 1
            if state.lastCall.isMultiple(of: Self.callsPerCleanup) {
                state.calls = state.calls.filter { $0.value.call != nil }
            }
            if state.link != nil { state.calls[state.lastCall] = Asked(call: call) }
            return (state.link, state.lastCall)
        }
        guard let link else {
            return PendingCall(
                answered: .failure(CallFailure("no connection to the storage process of \(address.nodes)")))
        }
        link.send(Frame.call(request, question))
        return call
    }

    /// Asks and waits.
    package func call(_ question: ServiceCall) throws -> ByteBuffer { try ask(question, onAnswer: {}).wait() }

    // MARK: - The connection

    private func run() {
        var pause = Self.pauseMilliseconds.first
        while true {
            if let link = connect() {
                let steady = ContinuousClock.now + .milliseconds(Self.pauseMilliseconds.longest)
                onConnect(true)
                link.receive(take)
                disconnected()
                // A server refuses a hello by closing the connection, so a short one counts as a failed attempt.
                if ContinuousClock.now >= steady { pause = Self.pauseMilliseconds.first }
            }
            let seen = closing.value
            if thread.isStopping { return }
            closing.wait(seen: seen, milliseconds: pause)
            pause = min(Self.pauseMilliseconds.longest, pause * 2)
        }
    }

    private func connect() -> Link? {
        let place = StorageAddress(host: address.host, port: address.port)
        let local = open(place.connectLocally())
        let isLocal = local != nil
        guard let socket = local ?? open(place.connect { !thread.isStopping }) else { return nil }
        wasRemote.store(!isLocal, ordering: .relaxed)
        let link = Link(socket)
        link.send(.hello(version: Frame.version(of: role), role))
        // A concurrent `close` still ends this link, because it retries until the thread exits.
        state.withLock { $0.link = link }
        return link
    }

    private func open(_ descriptor: CInt) -> SecureSocket? {
        guard descriptor >= 0 else { return nil }
        return SecureSocket(descriptor, context, isServer: false) { !thread.isStopping }
    }

    private func disconnected() {
        let calls = state.withLock { state in
            let calls = state.calls.values.compactMap { $0.call }
            state.calls = [:]
            state.link = nil
            return calls
        }
        for call in calls { call.end(.failure(CallFailure("lost the connection to \(address.nodes)"))) }
        onConnect(false)
    }

    private func take(_ frames: [Frame]) -> Bool {
        var answers: [SegmentAnswer] = []
        answers.reserveCapacity(frames.count)
        for frame in frames {
            switch frame {
            case .reply(let volume, let group, let node, let reply, let payload):
                let id = SegmentID(volume: volume, group: group, node: node)
                answers.append(SegmentAnswer(id: id, reply: reply, payload: payload))
            case .result(let request, let isError, let body):
                guard let call = state.withLock({ $0.calls.removeValue(forKey: request)?.call }) else { continue }
                call.end(isError ? .failure(CallFailure(String(buffer: body))) : .success(call.whole(body)))
            case .piece(let request, let body):
                // If the call is gone, the caller has abandoned it.
                if let call = state.withLock({ $0.calls[request]?.call }), !call.add(body) { return false }
            default: return false
            }
        }
        if !answers.isEmpty { onReply(answers) }
        return true
    }
}

/// A call that was not answered, or was answered with an error text.
package struct CallFailure: Error, CustomStringConvertible {
    package var description: String
    init(_ description: String) { self.description = description }
}
