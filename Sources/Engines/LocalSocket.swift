// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Sockets by path or over IPv4. What gives a descriptor leaves it to the caller to close, and gives nil,
/// with errno set, if that cannot be.
package enum LocalSocket {
    /// The longest path, bytes, that an address can hold.
    package static let pathBytesMax = MemoryLayout.size(ofValue: sockaddr_un().sun_path) - 1
    /// Where the region's own processes come from as clients of its endpoints, whomever those let in. No other machine
    /// can have this address.
    package static let regionHost = "127.65.0.1"

    /// A connection on which each call, this one included, blocks for the time limit at most.
    package static func connect(_ path: String, timeoutMilliseconds: Int) -> Int32? {
        open(AF_UNIX) { fd in
            limit(fd, milliseconds: timeoutMilliseconds)
            return withAddress(path) { Glibc.connect(fd, $0, $1) }
        }
    }

    /// The same over TCP.
    ///
    /// - Parameters:
    ///   - host: an IPv4 address, or a name that has one; the time limit does not bound how long that is looked up
    ///   - source: an address of this machine that the connection is to come from; nil: any
    package static func connect(
        host: String, port: Int, from source: String? = nil, timeoutMilliseconds: Int
    ) -> Int32? {
        open(AF_INET) { fd in
            if let source, !withAddress(source, 0, { bind(fd, $0, $1) }) { return false }
            limit(fd, milliseconds: timeoutMilliseconds)
            var now: Int32 = 1
            setsockopt(fd, Int32(IPPROTO_TCP), TCP_NODELAY, &now, socklen_t(MemoryLayout<Int32>.size))
            return withAddress(host, port) { Glibc.connect(fd, $0, $1) }
        }
    }

    /// Listens on a path, mode 0600, after removing what a dead process left there.
    package static func listen(_ path: String) -> Int32? {
        unlink(path)
        return open(AF_UNIX) { fd in
            withAddress(path) { bind(fd, $0, $1) } && chmod(path, 0o600) == 0 && Glibc.listen(fd, 64) == 0
        }
    }

    /// Listens at a TCP port.
    package static func listen(host: String, port: Int) -> Int32? {
        open(AF_INET) { fd in take(fd, host, port) && Glibc.listen(fd, 128) == 0 }
    }

    /// Whether somebody could listen at a TCP port now.
    package static func isFree(host: String, port: Int) -> Bool {
        guard let found = open(AF_INET, { fd in take(fd, host, port) }) else { return false }
        close(found)
        return true
    }

    /// Whether somebody else has a TCP port; where this machine lacks the address, nobody does.
    package static func isTaken(host: String, port: Int) -> Bool {
        !isFree(host: host, port: port) && errno == EADDRINUSE
    }

    /// A TCP port, by chance, that nobody has at any of the hosts; nil: none is left.
    package static func freePort(in range: ClosedRange<Int>, at hosts: [String], except taken: Set<Int>) -> Int? {
        range.shuffled().first { port in !taken.contains(port) && !hosts.contains { isTaken(host: $0, port: port) } }
    }

    private static func take(_ fd: Int32, _ host: String, _ port: Int) -> Bool {
        var yes: Int32 = 1
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
        return withAddress(host, port) { bind(fd, $0, $1) }
    }

    private static func open(_ family: Int32, _ attempt: (Int32) -> Bool) -> Int32? {
        let fd = socket(family, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard fd >= 0 else { return nil }
        guard attempt(fd) else {
            let code = errno
            close(fd)
            errno = code
            return nil
        }
        return fd
    }

    private static func limit(_ fd: Int32, milliseconds: Int) {
        var limit = timeval(tv_sec: milliseconds / 1000, tv_usec: milliseconds % 1000 * 1000)
        let size = socklen_t(MemoryLayout<timeval>.size)
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, size)
        setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, size)
    }

    private typealias Call = (UnsafePointer<sockaddr>, socklen_t) -> Int32

    /// Whether there is such an address, and the call with it returns 0.
    private static func withAddress(_ path: String, _ call: Call) -> Bool {
        var address = sockaddr_un()
        guard path.utf8.count <= pathBytesMax else {
            errno = ENAMETOOLONG
            return false
        }
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        return withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                call($0, socklen_t(MemoryLayout<sockaddr_un>.size)) == 0
            }
        }
    }

    private static func withAddress(_ host: String, _ port: Int, _ call: Call) -> Bool {
        var (hints, found) = (addrinfo(), UnsafeMutablePointer<addrinfo>?.none)
        hints.ai_family = AF_INET
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        guard UInt16(exactly: port) != nil, getaddrinfo(host, "\(port)", &hints, &found) == 0, let first = found else {
            errno = EADDRNOTAVAIL
            return false
        }
        defer { freeaddrinfo(first) }
        return call(first.pointee.ai_addr, first.pointee.ai_addrlen) == 0
    }
}
