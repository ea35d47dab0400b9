// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Files
internal import Glibc

/// Where a storage process listens: a TCP port, and beside it a Unix socket, which is quicker, for the processes of the
/// same machine. Its name is an abstract one (unix(7)), so no file is left behind. TLS authenticates the peer on both.
struct StorageAddress {
    /// The connect timeout, in polls of 100 ms.
    private static let connectLooks = 20
    /// A connection is closed after this long without a response from the other machine. That includes a storage
    /// process that stops reading, as when it waits for its layers. Messages in flight are then resent.
    private static let silenceSeconds: Int32 = 30

    let host: String
    let port: Int

    // MARK: - Listening

    /// Sockets that listen, the TCP port's first.
    func listen() throws -> [CInt] {
        let tcp = try withInternetAddress { family, address, length in
            let descriptor = socket(family, Self.kind, 0)
            var yes: CInt = 1
            setsockopt(descriptor, SOL_SOCKET, SO_REUSEADDR, &yes, socklen_t(MemoryLayout<CInt>.size))
            return Self.listening(descriptor, address, length)
        }
        guard tcp >= 0 else {
            throw CallFailure("cannot listen on \(host):\(port): \(Errno.text(errno))")
        }
        // If this fails, local clients use the TCP port.
        let local = withLocalAddress { Self.listening(socket(AF_UNIX, Self.kind, 0), $0, $1) }
        return local >= 0 ? [tcp, local] : [tcp]
    }

    private static func listening(_ descriptor: CInt, _ address: UnsafePointer<sockaddr>, _ length: socklen_t) -> CInt {
        guard descriptor >= 0 else { return -1 }
        if bind(descriptor, address, length) == 0, Glibc.listen(descriptor, 128) == 0 { return descriptor }
        let code = errno
        close(descriptor)
        errno = code
        return -1
    }

    /// The next client of a listening socket, or -1.
    static func accept(_ listener: CInt) -> CInt {
        let descriptor = Glibc.accept(listener, nil, nil)
        guard descriptor >= 0 else { return -1 }
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
        bx_watch_peer(descriptor, silenceSeconds)
        return descriptor
    }

    // MARK: - Connecting

    /// A connection within this machine, or -1.
    func connectLocally() -> CInt {
        withLocalAddress { Self.connected(socket(AF_UNIX, Self.kind, 0), $0, $1) { true } }
    }

    /// A connection over TCP, or -1.
    func connect(while isWanted: () -> Bool) -> CInt {
        (try? withInternetAddress { Self.connected(socket($0, Self.kind, 0), $1, $2, isWanted) }) ?? -1
    }

    private static func connected(
        _ descriptor: CInt, _ address: UnsafePointer<sockaddr>, _ length: socklen_t, _ isWanted: () -> Bool
    ) -> CInt {
        guard descriptor >= 0 else { return -1 }
        if Glibc.connect(descriptor, address, length) != 0 {
            var look = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            var code = errno
            var size = socklen_t(MemoryLayout<CInt>.size)
            guard code == EINPROGRESS,
                (0..<connectLooks).contains(where: { _ in isWanted() && poll(&look, 1, 100) == 1 }),
                getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &code, &size) == 0, code == 0
            else {
                close(descriptor)
                return -1
            }
        }
        bx_watch_peer(descriptor, silenceSeconds)
        return descriptor
    }

    // MARK: - Addresses

    private static let kind = CInt(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)

    private func withInternetAddress(
        _ body: (_ family: CInt, UnsafePointer<sockaddr>, socklen_t) -> CInt
    ) throws -> CInt {
        var (hints, found) = (addrinfo(), UnsafeMutablePointer<addrinfo>?.none)
        hints.ai_socktype = CInt(SOCK_STREAM.rawValue)
        let code = getaddrinfo(host, "\(port)", &hints, &found)
        defer { if let found { freeaddrinfo(found) } }
        guard code == 0, let first = found?.pointee, let address = first.ai_addr else {
            throw CallFailure("cannot resolve \(host): \(String(cString: gai_strerror(code)))")
        }
        return body(first.ai_family, address, first.ai_addrlen)
    }

    private func withLocalAddress(_ body: (UnsafePointer<sockaddr>, socklen_t) -> CInt) -> CInt {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        // The leading zero byte makes the name abstract.
        let name = [0] + Array("borealis-storage-\(host)-\(port)".utf8)
        guard name.count <= MemoryLayout.size(ofValue: address.sun_path) else { return -1 }
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: name) }
        let length = MemoryLayout.offset(of: \sockaddr_un.sun_path)! + name.count
        return withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, socklen_t(length)) }
        }
    }
}
