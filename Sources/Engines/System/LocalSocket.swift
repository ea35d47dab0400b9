// SPDX-License-Identifier: Apache-2.0

package import Glibc

/// Unix and IPv4 sockets. The caller closes any returned descriptor. Nil means failure, with errno set.
package enum LocalSocket {
    /// The longest path, bytes, that an address can hold.
    package static let pathBytesMax = MemoryLayout.size(ofValue: sockaddr_un().sun_path) - 1
    /// The source address with which the region's own processes connect to its endpoints, regardless of their access
    /// rules. No other machine can have this address.
    package static let regionHost = "127.65.0.1"

    /// Connects to a Unix socket. The timeout applies to this call and to each later call on the socket.
    package static func connect(_ path: String, timeoutMilliseconds: Int) -> Int32? {
        open(AF_UNIX) { fd in
            limit(fd, milliseconds: timeoutMilliseconds)
            return withAddress(path) { Glibc.connect(fd, $0, $1) }
        }
    }

    /// The same over TCP.
    ///
    /// - Parameters:
    ///   - host: an IPv4 address, or a host name; the timeout does not cover name resolution
    ///   - source: the local address to connect from; nil for any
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

    /// The address from which Linux would connect to a host, in network byte order. Sends nothing.
    package static func source(towards host: String) -> UInt32? {
        let discardPort = 9
        guard let fd = open(AF_INET, SOCK_DGRAM, { fd in withAddress(host, discardPort) { Glibc.connect(fd, $0, $1) } })
        else { return nil }
        defer { close(fd) }
        return address(of: fd).sin_addr.s_addr
    }

    /// The local address of a bound IPv4 socket.
    package static func address(of fd: Int32) -> sockaddr_in {
        var (address, length) = (sockaddr_in(), socklen_t(MemoryLayout<sockaddr_in>.size))
        withUnsafeMutablePointer(to: &address) { pointer in
            _ = pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(fd, $0, &length) }
        }
        return address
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

    /// Binds a name in Linux's abstract namespace, which has no file and is free again once the socket is closed.
    package static func hold(name: String) -> Int32? {
        open(AF_UNIX) { fd in withAddress("\0\(name)") { bind(fd, $0, $1) } }
    }

    /// Whether a TCP port can be bound now.
    package static func isFree(host: String, port: Int) -> Bool {
        guard let found = open(AF_INET, SOCK_STREAM, { fd in take(fd, host, port) }) else { return false }
        close(found)
        return true
    }

    /// Whether a TCP port is in use. False if this machine does not have the address.
    package static func isTaken(host: String, port: Int) -> Bool {
        !isFree(host: host, port: port) && errno == EADDRINUSE
    }

    /// A random TCP port that is unused on all `hosts`; nil if there is none.
    package static func freePort(in range: ClosedRange<Int>, at hosts: [String], except taken: Set<Int>) -> Int? {
        range.shuffled().first { port in !taken.contains(port) && !hosts.contains { isTaken(host: $0, port: port) } }
    }

    private static func take(_ fd: Int32, _ host: String, _ port: Int) -> Bool {
        var yes: Int32 = 1
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<Int32>.size))
        return withAddress(host, port) { bind(fd, $0, $1) }
    }

    private static func open(_ family: Int32, _ type: __socket_type = SOCK_STREAM, _ attempt: (Int32) -> Bool) -> Int32?
    {
        let fd = socket(family, Int32(type.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard fd >= 0 else { return nil }
        guard attempt(fd) else {
            // This is how a blocking connect reports its timeout.
            let code = errno == EINPROGRESS ? ETIMEDOUT : errno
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

    /// Returns whether the address is valid and `call` returns 0 for it.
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
