// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc

/// Talks to an `AdminServer`, on this machine or through a host. Blocking.
package struct AdminClient: Sendable {
    private enum Place: Sendable {
        case path(String)
        /// A nil role addresses the host itself.
        case host(HostLine, role: String?)
    }

    private let place: Place

    package init(path: String) { place = .path(path) }
    /// - Parameter role: the process on the host to address, or nil for the host itself
    package init(_ line: HostLine, role: String? = nil) { place = .host(line, role: role) }

    /// Whether the server currently accepts connections.
    package var isListening: Bool {
        switch place {
        case .path(let path): LineSocket.connect(path, timeoutSeconds: 1) != nil
        // The host accepts connections even if the process does not, so probe with a request.
        case .host: (try? send(AdminRequest(.instances), timeoutSeconds: 1)) != nil
        }
    }

    /// Sends a request and returns the final reply.
    ///
    /// - Parameters:
    ///   - timeoutSeconds: how long the server may be silent
    ///   - intermediate: called with each reply before the final one; throwing aborts the request
    /// - Throws: `RegionError` if the connection fails or times out; `RemoteError` or `Superseded` if the server
    ///   refuses
    package func send(
        _ request: AdminRequest, timeoutSeconds: Int = 30, intermediate: (AdminReply) throws -> Void = { _ in }
    ) throws -> AdminReply {
        var request = request
        if case .host = place { request.timeoutSeconds = timeoutSeconds }
        return try exchange(request, on: connect(timeoutSeconds: timeoutSeconds), intermediate)
    }

    /// Sends requests in sequence on one connection until `next` returns nil.
    func converse(
        timeoutSeconds: Int, _ next: () throws -> AdminRequest?, answer: (AdminReply) throws -> Void
    ) throws {
        let socket = try connect(timeoutSeconds: timeoutSeconds)
        while let request = try next() { try answer(exchange(request, on: socket) { _ in }) }
    }

    private func connect(timeoutSeconds: Int) throws -> LineSocket {
        switch place {
        case .path(let path):
            guard let socket = LineSocket.connect(path, timeoutSeconds: timeoutSeconds) else {
                throw Self.silence(of: path)
            }
            return socket
        case .host(let line, _): return try line.connect(timeoutSeconds: timeoutSeconds)
        }
    }

    private func exchange(
        _ request: AdminRequest, on socket: LineSocket, _ intermediate: (AdminReply) throws -> Void
    ) throws -> AdminReply {
        // The reply would make this process load a library and run a program of the other account's choice.
        if request.command == .mount, socket.peerAccount != geteuid() {
            throw RegionError("the region belongs to another account", remedy: "run the command as that account")
        }
        var request = request
        if case .host(let line, let role) = place { request = try line.addressed(request, to: role) }
        socket.writeLine(try JSONEncoder().encode(request))
        while let answer = socket.readLine() {
            guard let reply = try? JSONDecoder().decode(AdminReply.self, from: answer) else {
                throw RegionError(
                    "cannot parse the reply from \(name)", remedy: "restart the region with this version of borealis")
            }
            guard let ok = reply.ok else {
                try intermediate(reply)
                continue
            }
            if !ok, let term = reply.term { throw Superseded(term: term) }
            guard ok else { throw RemoteError(description: reply.error ?? "the request failed") }
            return reply
        }
        throw RegionError("no answer from \(name)", remedy: "look at the logs in the data directory")
    }

    private var name: String {
        switch place {
        case .path(let path): path
        case .host(let line, let role): "\(role.map { "\($0) on " } ?? "")\(line.name)"
        }
    }

    /// Explains a failed connection attempt, whose errno must still be set.
    private static func silence(of path: String) -> RegionError {
        if errno == EACCES {
            return RegionError(
                "cannot open \(path): permission denied", remedy: "run as the owner of the data directory")
        }
        // DIR/run/ROLE.sock
        let parts = path.split(separator: "/")
        let directory = "/" + parts.dropLast(2).joined(separator: "/")
        guard FileLock.holder("\(directory)/lock") != nil else {
            return RegionError(
                "nothing is running in \(directory)",
                remedy: "start it with `borealis up`, or specify its directory with --data")
        }
        let role = parts.last?.prefix { $0 != "." } ?? ""
        return RegionError(
            "\(role == "region" ? "the supervisor" : "the process \(role)") in \(directory) is not listening",
            remedy: "it is starting or shutting down: try again in a moment")
    }
}

/// An error reported by a server. Its text already includes the remedy.
package struct RemoteError: Error, CustomStringConvertible {
    package let description: String
}
