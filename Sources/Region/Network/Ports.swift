// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Synchronization

/// TCP ports, on loopback unless a host is named.
package enum Ports {
    /// Below Linux's ephemeral range (32768 and up), so that no outgoing connection takes a port while we are down.
    private static let range = 20000...29999
    /// The sockets that hold this process's claims, by port.
    private static let claims = Mutex<[Int: Int32]>([:])

    /// The ports that an engine can listen on, since it never runs as root.
    package static var unprivileged: ClosedRange<Int> {
        let first = Int(KernelFile.text("/proc/sys/net/ipv4/ip_unprivileged_port_start").prefix(while: \.isNumber))
        return min(max(first ?? 1024, 1), 65535)...65535
    }

    /// Whether the port can currently be bound.
    package static func isFree(_ port: Int, host: String = "127.0.0.1") -> Bool {
        LocalSocket.isFree(host: host, port: port)
    }

    /// Like `isFree`, but succeeds only once on this machine until `release` or the end of the calling process. A
    /// region's processes bind their ports some time after the check, so regions that start together would all find the
    /// usual ones free.
    static func claim(_ port: Int) -> Bool {
        guard isFree(port) else { return false }
        guard let held = LocalSocket.hold(name: "borealis-port-\(port)") else { return errno != EADDRINUSE }
        claims.withLock { $0[port] = held }
        return true
    }

    /// Gives up this process's claim on a port, if it has one.
    static func release(_ port: Int) {
        if let held = claims.withLock({ $0.removeValue(forKey: port) }) { close(held) }
    }

    /// Whether the port currently has a listener.
    static func isTaken(_ port: Int, host: String) -> Bool { LocalSocket.isTaken(host: host, port: port) }

    /// Whether the port accepts connections. The host may be another machine.
    static func isListening(_ port: Int, host: String) -> Bool {
        guard let found = LocalSocket.connect(host: host, port: port, timeoutMilliseconds: 1000) else { return false }
        close(found)
        return true
    }

    /// A free port that is not among those taken already.
    package static func choose(except taken: Set<Int>) throws -> Int {
        if let port = LocalSocket.freePort(in: range, at: ["127.0.0.1"], except: taken) { return port }
        throw RegionError("no port between 20000 and 29999 is free on loopback", remedy: "free one of these ports")
    }
}
