// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore
import ProxyCore
import Testing

/// One client session and one backend session, fed as their peers would feed them.
final class MySQLRelay {
    let client: MySQLClientSession
    var backend: MySQLBackendSession
    var toServer = ByteBuffer()
    var toClient = ByteBuffer()
    var releases = 0
    var needs: [MySQLClientSession.Need] = []

    init(
        settings: MySQLSettings = .none, registry: MySQLStatementRegistry = .init(),
        backend: MySQLBackendSession = MySQLRelay.newBackend()
    ) {
        client = MySQLClientSession(settings: settings, defaultStatus: .autocommit, registry: registry)
        self.backend = backend
    }

    static func newBackend() -> MySQLBackendSession {
        MySQLBackendSession(connectionID: 5, status: .autocommit, tracks: true)
    }

    func say(_ command: MySQLCommand, _ text: String = "") throws { try say(command) { $0.writeString(text) } }

    func say(_ command: MySQLCommand, _ body: (inout ByteBuffer) -> Void) throws {
        var payload = ByteBuffer(integer: command.rawValue)
        body(&payload)
        var wire = ByteBuffer()
        MySQLPacket.write(payload, sequence: 0, to: &wire)
        client.append(wire)
        try drive()
    }

    func drive() throws {
        while true {
            var out = RelayOutput()
            var answer = RelayOutput()
            let need = try client.advanceFront(toBackend: &out, toClient: &answer)
            if let bytes = out.take() { toServer.writeImmutableBuffer(bytes) }
            if let bytes = answer.take() { toClient.writeImmutableBuffer(bytes) }
            guard case .backend = need else {
                needs.append(need)
                return
            }
            if !perform(client.link(backend)) { return }
        }
    }

    func endLinger() { _ = perform(client.endLinger()) }

    /// Returns true if the client's pending input should be processed.
    private func perform(_ step: MySQLClientSession.Step) -> Bool {
        switch step {
        case .pump: return true
        case .sendInternal(let bytes): toServer.writeImmutableBuffer(bytes)
        case .release: releases += 1
        case .none, .linger, .discard: break
        case .reroute, .reset: Issue.record("unexpected reroute or reset without read splitting")
        }
        return false
    }

    /// The server's bytes, `chunk` at a time.
    func answer(_ bytes: ByteBuffer, chunk: Int = .max) throws {
        var rest = bytes
        while let slice = rest.readSlice(length: min(chunk, rest.readableBytes)), slice.readableBytes > 0 {
            var out = RelayOutput()
            let outcome = try backend.receive(slice, toClient: &out)
            if let bytes = out.take() { toClient.writeImmutableBuffer(bytes) }
            guard outcome != .moved else { continue }
            var more = RelayOutput()
            let step = client.advance(outcome, toClient: &more)
            if let bytes = more.take() { toClient.writeImmutableBuffer(bytes) }
            if perform(step) { try drive() }
        }
    }

    func takeSent() -> ByteBuffer {
        defer { toServer = ByteBuffer() }
        return toServer
    }

    func takeGot() -> ByteBuffer {
        defer { toClient = ByteBuffer() }
        return toClient
    }

    func takeSentText() -> String {
        var bytes = takeSent()
        bytes.moveReaderIndex(forwardBy: min(5, bytes.readableBytes))
        return String(buffer: bytes)
    }
}

/// Packets a server would send.
enum MySQLReply {
    static let loss = MySQLServerError(code: 2013, state: "HY000", message: "no")

    static func packets(_ payloads: [[UInt8]], from sequence: UInt8 = 1) -> ByteBuffer {
        var wire = ByteBuffer()
        var sequence = sequence
        for payload in payloads {
            sequence = MySQLPacket.write(ByteBuffer(bytes: payload), sequence: sequence, to: &wire)
        }
        return wire
    }

    static func ok(
        _ status: MySQLStatus = .autocommit, insertID: UInt64 = 0, track: [UInt8] = []
    ) -> [UInt8] {
        var ok = MySQLOK(status: track.isEmpty ? status : status.union(.sessionStateChanged))
        ok.lastInsertID = insertID
        var bytes = ByteBuffer()
        ok.write(to: &bytes)
        if !track.isEmpty {
            bytes.writeLengthEncodedString("")
            bytes.writeLengthEncoded(UInt64(track.count))
            bytes.writeBytes(track)
        }
        return Array(bytes.readableBytesView)
    }

    /// The answer to a preparation: no columns, no parameters.
    static func prepared(_ number: UInt8) -> [UInt8] { [0, number] + [UInt8](repeating: 0, count: 10) }

    static func variable(_ name: String, _ value: String) -> [UInt8] {
        let data = [UInt8(name.utf8.count)] + Array(name.utf8) + [UInt8(value.utf8.count)] + Array(value.utf8)
        return [0, UInt8(data.count)] + data + [2, 1, UInt8(ascii: "1")]
    }

    static func eof(_ status: MySQLStatus = .autocommit) -> [UInt8] {
        [0xfe, 0, 0, UInt8(status.rawValue & 255), UInt8(status.rawValue >> 8)]
    }

    static func error(_ code: UInt16) -> [UInt8] {
        var bytes = ByteBuffer()
        MySQLServerError(code: code, state: "HY000", message: "no").write(to: &bytes)
        return Array(bytes.readableBytesView)
    }

    static func rows(_ rows: [[UInt8]], status: MySQLStatus = .autocommit) -> ByteBuffer {
        packets([[1], Array("def....".utf8), eof()] + rows + [eof(status)])
    }

    static func row(_ values: [String]) -> [UInt8] {
        var bytes = ByteBuffer()
        for value in values { bytes.writeLengthEncodedString(value) }
        return Array(bytes.readableBytesView)
    }
}
