// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Foundation
internal import Logging
internal import Synchronization
internal import Threads

/// Listens for drivers, peers and tools; each connection has a thread.
final class StorageServer: Sendable {
    private static let connectionsMax = 1000

    private struct State {
        var links: [Int: Link] = [:]
        var lastLink = 0
        /// Running threads, including the accept thread.
        var threads = 0
        var isStopping = false
    }

    private let host: StorageHost
    private let context: TLSContext?
    private let listeners: [CInt]
    private let pools: CallPools
    private let state = Mutex(State())
    private let ended = EventCount()

    /// Opens the port. Connections wait there until `start`.
    init(_ host: StorageHost) throws {
        self.host = host
        context = try TLSContext(host.configuration.security)
        let configuration = host.configuration
        listeners = try StorageAddress(host: configuration.listenHost, port: configuration.listenPort).listen()
        pools = CallPools()
    }

    func start() { startCounted("accept") { [self] in accept() } }

    /// Returns when all connections have ended.
    func stop() {
        let links = state.withLock { state in
            state.isStopping = true
            return state.links.values
        }
        for listener in listeners { shutdown(listener, CInt(SHUT_RDWR)) }
        for link in links { link.end() }
        while true {
            let seen = ended.value
            guard state.withLock({ $0.threads > 0 }) else { break }
            ended.wait(seen: seen, milliseconds: 100)
        }
        for listener in listeners { close(listener) }
        pools.stop()
    }

    private func startCounted(_ name: String, _ body: @escaping @Sendable () -> Void) {
        state.withLock { $0.threads += 1 }
        startThread(name) { [self] in
            body()
            state.withLock { $0.threads -= 1 }
            ended.signal()
        }
    }

    private func accept() {
        var look = listeners.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
        while true {
            poll(&look, nfds_t(look.count), -1)
            if state.withLock({ $0.isStopping }) { return }
            for one in look where one.revents != 0 {
                let descriptor = StorageAddress.accept(one.fd)
                guard descriptor >= 0 else {
                    // Temporarily out of descriptors or memory. The connection stays queued.
                    if Errno.isShortage(errno) { usleep(10_000) }
                    continue
                }
                guard state.withLock({ $0.threads <= Self.connectionsMax }) else {
                    close(descriptor)
                    continue
                }
                startCounted("link") { [self] in serve(descriptor) }
            }
        }
    }

    private func serve(_ descriptor: CInt) {
        let isWanted = { self.state.withLock { !$0.isStopping } }
        guard let socket = SecureSocket(descriptor, context, isServer: true, isWanted: isWanted) else {
            return host.logger.debug("rejected a connection that presented no trusted certificate")
        }
        let link = Link(socket)
        let number = state.withLock { state -> Int? in
            guard !state.isStopping else { return nil }
            state.lastLink += 1
            state.links[state.lastLink] = link
            return state.lastLink
        }
        guard let number else { return }
        let connection = StorageConnection(host, pools, link)
        link.receive(connection.take)
        connection.end()
        state.withLock { _ = $0.links.removeValue(forKey: number) }
    }
}
