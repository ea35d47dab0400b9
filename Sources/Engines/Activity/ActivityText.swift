// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Events serialized as JSON for a stream. Written by hand, because an encoder would take longer than a short
/// statement.
package struct ActivityText: Sendable {
    /// Comma-separated JSON objects.
    package private(set) var events: [UInt8] = []
    /// Ordinary engine messages, destined for the engine's log.
    package private(set) var messages: [UInt8] = []

    package init() {}

    package var isEmpty: Bool { events.isEmpty && messages.isEmpty }
    package mutating func removeEvents() { events.removeAll(keepingCapacity: true) }
    package mutating func removeMessages() { messages.removeAll(keepingCapacity: true) }

    mutating func log(_ line: ArraySlice<UInt8>) {
        messages += line
        messages.append(10)
    }

    mutating func add(_ event: ActivityEvent, of server: ActivityServer) {
        if !events.isEmpty { events.append(44) }
        events += #"{"type":"record""#.utf8
        add("class", event.kind)
        add("command", event.command)
        add("commandText", event.text)
        add("logTime", event.time)
        // The engines report when an action finished, not when it began.
        add("startTime", nil as String?)
        add("databaseName", event.database)
        add("dbUserName", event.user)
        add("remoteHost", event.host)
        add("remotePort", event.port)
        add("clientApplication", event.application)
        add("sessionId", event.session)
        add("pid", event.process)
        add("statementId", event.statement)
        add("substatementId", event.substatement)
        add("objectType", event.objectType)
        add("objectName", event.objectName)
        addName("paramList")
        if let parameters = event.parameters {
            events.append(91)
            for (index, parameter) in parameters.enumerated() {
                if index > 0 { events.append(44) }
                addString(parameter)
            }
            events.append(93)
        } else {
            events += "null".utf8
        }
        add("rowCount", nil as Int?)
        add("exitCode", event.exitCode)
        add("errorMessage", event.error)
        add("serverHost", server.host)
        add("serverVersion", server.version)
        add("serverType", server.type)
        add("serviceName", server.service)
        add("dbProtocol", server.dbProtocol)
        add("netProtocol", "TCP")
        events.append(125)
    }

    private mutating func addName(_ name: StaticString) {
        events += [44, 34]
        name.withUTF8Buffer { events += $0 }
        events += [34, 58]
    }

    private mutating func add(_ name: StaticString, _ value: String?) {
        addName(name)
        if let value { addString(value) } else { events += "null".utf8 }
    }

    private mutating func add(_ name: StaticString, _ value: Int?) {
        addName(name)
        events += (value.map { "\($0)" } ?? "null").utf8
    }

    /// RFC 8259, section 7.
    private mutating func addString(_ value: String) {
        events.append(34)
        var rest = ActivityEvent.textBytesMax
        for byte in value.utf8 {
            rest -= 1
            // Truncate only at a character boundary.
            if rest < 0, byte & 0xC0 != 0x80 { break }
            switch byte {
            case 34, 92: events += [92, byte]
            case 10: events += [92, 110]
            case 0..<32: events += "\\u00\([byte].hexadecimal)".utf8
            default: events.append(byte)
            }
        }
        events.append(34)
    }
}
