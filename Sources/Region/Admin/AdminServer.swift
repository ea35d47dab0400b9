// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc
package import StorageNode
internal import Synchronization
internal import Threads

/// Serves `AdminRequest`s on a Unix socket that only the data directory's owner can open, or to one other machine.
///
/// One thread accepts, and each connection has its own thread. A connection's requests are served in order, and
/// different connections concurrently. The handler may block. It returns the final reply and sends earlier ones with
/// `emit`, which returns false once the client has disconnected.
package final class AdminServer: Sendable {
    package typealias Handler = @Sendable (_ request: AdminRequest, _ emit: (AdminReply) -> Bool) throws -> AdminReply

    /// Further connections wait to be accepted. A supervisor holds at least one for each process of a host.
    private static let connectionsMax = (here: 64, host: 1000)
    /// How often an idle server checks that its path still exists.
    private static let lookMilliseconds: Int32 = 1000

    private let path: String?
    /// Nil once stopped. Only the accepting thread replaces or closes the descriptor.
    private let listener: Mutex<Int32?>
    private let handler: Handler
    /// Wraps a connection in a stream, on the thread that serves it. Returns nil to reject the peer.
    private let open: @Sendable (Int32) -> LineSocket?
    private let places: DispatchSemaphore

    private init(
        _ listener: Int32, path: String?, connectionsMax: Int, handler: @escaping Handler,
        open: @escaping @Sendable (Int32) -> LineSocket?
    ) {
        self.listener = Mutex(listener)
        self.path = path
        self.handler = handler
        self.open = open
        places = DispatchSemaphore(value: connectionsMax)
        startThread("accept") { [self] in acceptAll(on: listener) }
    }

    package convenience init(path: String, handler: @escaping Handler) throws {
        guard let listener = LocalSocket.listen(path) else {
            throw RegionError(
                "cannot listen on \(path): \(Errno.text(errno))",
                remedy: "check the data directory's owner and path length")
        }
        self.init(listener, path: path, connectionsMax: AdminServer.connectionsMax.here, handler: handler) {
            LineSocket($0)
        }
    }

    /// Serves only clients whose certificate names `peer`.
    package convenience init(
        at address: MachineAddress, _ context: TLSContext, peer: String, handler: @escaping Handler
    ) throws {
        guard let listener = LocalSocket.listen(host: address.host, port: address.port) else {
            throw RegionError(
                "cannot listen on \(address): \(Errno.text(errno))",
                remedy: "check that this machine has the address and that the port is free")
        }
        self.init(listener, path: nil, connectionsMax: AdminServer.connectionsMax.host, handler: handler) {
            descriptor in
            LineSocket(securing: descriptor, context, isServer: true, peer: peer, patienceSeconds: nil)
        }
    }

    /// Stops accepting; open connections end with the process.
    package func stop() {
        listener.withLock { current in
            guard let descriptor = current else { return }
            current = nil
            if let path { unlink(path) }
            shutdown(descriptor, Int32(SHUT_RDWR))
        }
    }

    private func acceptAll(on first: Int32) {
        var listening = first
        var wasMissing = false
        while listener.withLock({ $0 != nil }) {
            var look = pollfd(fd: listening, events: Int16(POLLIN), revents: 0)
            guard poll(&look, 1, Self.lookMilliseconds) > 0 else {
                // Cleaners of temporary files remove sockets. If the whole data directory is being removed, the process
                // ends before the second look.
                guard let path else { continue }
                let isMissing = PrivateFile.isAbsent(path)
                if isMissing, wasMissing { listening = listenAgain(at: path) ?? listening }
                wasMissing = isMissing
                continue
            }
            guard let descriptor = LineSocket.accept(listening) else { break }
            places.wait()
            startThread("admin") { [self] in
                if let client = open(descriptor) { serve(client) }
                places.signal()
            }
        }
        close(listening)
    }

    /// - Returns: the new descriptor; nil if the old one stays
    private func listenAgain(at path: String) -> Int32? {
        listener.withLock { current -> Int32? in
            guard let old = current, let new = LocalSocket.listen(path) else { return nil }
            close(old)
            current = new
            return new
        }
    }

    private func serve(_ client: LineSocket) {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.withoutEscapingSlashes]
        while let line = client.readLine() {
            var last: AdminReply
            do {
                let request = try JSONDecoder().decode(AdminRequest.self, from: line)
                last = try handler(request) { reply in
                    guard let data = try? encoder.encode(reply) else { return false }
                    return client.writeLine(data)
                }
                last.ok = last.ok ?? true
            } catch let error as DecodingError {
                let remedy = "use the same borealis version for all processes and machines"
                last = AdminReply(ok: false, error: "cannot parse the request: \(error.readable) (\(remedy))")
            } catch {
                last = AdminReply(ok: false, error: "\(error)")
            }
            guard let data = try? encoder.encode(last), client.writeLine(data) else { return }
        }
    }
}

extension RegionError {
    /// Ends a request whose `emit` has returned false.
    static var disconnected: RegionError { RegionError("the client has disconnected", remedy: "try again") }
}
