// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import AsyncHTTPClient
internal import ClientText
internal import Crypto
internal import Foundation
internal import Glibc
internal import NIOCore
internal import NIOFoundationCompat
internal import NIOHTTP1

/// A bucket of Amazon S3, or of any server that speaks its protocol: MinIO, Ceph, and others
/// (docs.aws.amazon.com/AmazonS3/latest/API).
///
/// An object is uploaded in one request, with the SHA-256 of its content signed. Files are streamed up and downloaded
/// in ranges, so memory use stays bounded.
struct S3Store: ObjectStore {
    private static let rangeBytes = 8 << 20
    /// Backoff totals 3 s for objects, since a caller may be waiting. Files get 26 s, because there are many and a
    /// restore starts over if one fails.
    private static let attempts = (objects: 6, files: 9)
    /// Files take at most half of the client's eight connections to a server, so that other requests get through.
    private static let uploads = DispatchSemaphore(value: 4)

    /// Redirects are disabled because they would need a new signature. Refused connections are retried only by
    /// `request`, since the client's own retries would make each attempt take ten seconds.
    private static let client: HTTPClient = {
        var configuration = HTTPClient.Configuration()
        configuration.redirectConfiguration = .disallow
        configuration.connectionPool.retryConnectionEstablishment = false
        // Amazon S3 speaks nothing else, and HTTP/2 is compiled without optimization.
        configuration.httpVersion = .http1Only
        // With a connection on another event loop, an upload would queue its pieces there without back-pressure.
        return HTTPClient(eventLoopGroup: HTTPClient.defaultEventLoopGroup.next(), configuration: configuration)
    }()

    private let bucket: S3Bucket
    /// Where to look for credentials. They are reloaded for each request, because some expire within hours.
    private let environment: [String: String]
    var address: String { bucket.address }

    /// - Throws: if there are no credentials
    init(_ bucket: S3Bucket, environment: [String: String]) throws {
        _ = try S3Credentials(environment: environment)
        self.bucket = bucket
        self.environment = environment
    }

    func put(_ name: String, _ content: Data) throws {
        _ = try request(.PUT, name, body: .bytes(ByteBuffer(data: content)))
    }

    func put(_ name: String, file path: String) throws {
        Self.uploads.wait()
        defer { Self.uploads.signal() }
        _ = try request(.PUT, name, body: .file(try UploadFile(path)), attempts: Self.attempts.files)
    }

    func get(_ name: String) throws -> Data? {
        do { return Data(buffer: try request(.GET, name).body) } catch let refusal as S3Refusal {
            // Ceph answers 403 for a missing object if listing is allowed only under a prefix.
            if refusal.isAbsence || refusal.status == 403 && (try? list(name).contains(name)) == false { return nil }
            throw refusal
        }
    }

    func get(_ name: String, file path: String) throws {
        let file = try NewFile(path)
        var at = 0
        while true {
            let answer = try request(
                .GET, name, headers: [("range", "bytes=\(at)-\(at + Self.rangeBytes - 1)")],
                attempts: Self.attempts.files)
            let count = answer.body.readableBytes
            // Without this header, the server has sent the whole object.
            let total = answer.header("content-range")?.split(separator: "/").last.flatMap { Int($0) }
            guard count > 0, total != nil || at == 0 else {
                throw ObjectStoreError("\(bucket.server) sent only part of \(name)", remedy: "try again")
            }
            try answer.body.withUnsafeReadableBytes { try file.write($0) }
            at += count
            if at >= total ?? at { return }
        }
    }

    func objects(_ prefix: String, after start: String) throws -> [ListedObject] {
        var found: [ListedObject] = []
        var next: String?
        repeat {
            var query = [("list-type", "2"), ("prefix", bucket.prefix + prefix)]
            if let next { query.append(("continuation-token", next)) }
            if next == nil, !start.isEmpty { query.append(("start-after", bucket.prefix + start)) }
            let page = String(buffer: try request(.GET, nil, query: query).body)
            // Even a response with status 200 may be cut short, and `IsTruncated` can precede the keys. A cleanup would
            // delete the data of the snapshots that are not listed.
            guard let root = page.firstMatch(of: #/<([\w:]+)/#)?.output.1, page.contains("</\(root)>") else {
                throw ObjectStoreError(
                    "\(bucket.server) sent an incomplete list of objects", remedy: "check the address, and try again")
            }
            let (keys, sizes) = (Self.values(of: "Key", in: page), Self.values(of: "Size", in: page))
            // Names outside the prefix would be taken for unneeded objects, and removed.
            guard keys.allSatisfy({ $0.hasPrefix(bucket.prefix + prefix) }) else { throw strangeList }
            for (index, key) in keys.enumerated() {
                let bytes = sizes.count == keys.count ? UInt64(sizes[index]) : nil
                found.append(ListedObject(name: String(key.dropFirst(bucket.prefix.count)), bytes: bytes))
            }
            let isTruncated = Self.values(of: "IsTruncated", in: page).first?.lowercased()
            let tokens = isTruncated == "true" ? Self.values(of: "NextContinuationToken", in: page) : []
            // A server that ignores the token repeats it forever.
            next = tokens.first { [next] in $0 != next }
            // Mistaking a partial listing for a complete one would lead to overwriting the unlisted objects.
            guard isTruncated == "false" || next != nil else { throw strangeList }
        } while next != nil
        return found.filter { $0.name > start }
    }

    private var strangeList: ObjectStoreError {
        ObjectStoreError(
            "\(bucket.server) does not list its objects as S3 does (ListObjectsV2)",
            remedy: "check the address, or use another server")
    }

    func remove(_ name: String) throws {
        do { _ = try request(.DELETE, name) } catch let refusal as S3Refusal where refusal.isAbsence {}
    }

    /// Returns the text of every element with this name. No XML unescaping is needed for our keys, or for tokens, which
    /// are base64.
    static func values(of element: String, in xml: String) -> [String] {
        xml.components(separatedBy: "<\(element)>").dropFirst().compactMap { part in
            part.range(of: "</\(element)>").map { String(part[..<$0.lowerBound]) }
        }
    }

    // MARK: - Requests

    /// The signature covers the SHA-256. A bucket with Object Lock also demands the MD5.
    private struct Digests {
        private var (strong, weak) = (SHA256(), Insecure.MD5())
        var sha256: String { strong.finalize().hexadecimal }
        var md5: String { Data(weak.finalize()).base64EncodedString() }

        mutating func add(_ bytes: ByteBuffer) {
            strong.update(data: bytes.readableBytesView)
            weak.update(data: bytes.readableBytesView)
        }
    }

    private enum Content {
        case bytes(ByteBuffer)
        case file(UploadFile)

        var digests: Digests {
            get throws {
                var digests = Digests()
                switch self {
                case .bytes(let bytes): digests.add(bytes)
                case .file(let file): try file.forEachPiece { digests.add($0) }
                }
                return digests
            }
        }

        var body: HTTPClient.Body {
            switch self {
            case .bytes(let bytes): .byteBuffer(bytes)
            case .file(let file): .stream(contentLength: file.length) { file.send(to: $0) }
            }
        }
    }

    struct Answer {
        var headers: HTTPHeaders
        var body: ByteBuffer
        func header(_ name: String) -> String? { headers.first(name: name) }
    }

    private func request(
        _ method: HTTPMethod, _ name: String?, query: [(String, String)] = [], headers: [(String, String)] = [],
        body: Content? = nil, attempts: Int = Self.attempts.objects
    ) throws -> Answer {
        let digests = try body?.digests ?? Digests()
        var pause: UInt32 = 100_000
        var left = attempts
        while true {
            left -= 1
            let credentials = try S3Credentials(environment: environment)
            do {
                return try once(method, name, query: query, headers: headers, body: body, digests, credentials)
            } catch {
                if let refusal = error as? S3Refusal, !refusal.isPassing || left == 0 { throw refusal }
                guard left > 0 else {
                    throw ObjectStoreError(
                        "\(bucket.server) cannot be reached: \(error)",
                        remedy: "check the address, the network, and whether this machine trusts its certificate")
                }
            }
            usleep(pause)
            pause *= 2
        }
    }

    private func once(
        _ method: HTTPMethod, _ name: String?, query: [(String, String)], headers: [(String, String)], body: Content?,
        _ digests: Digests, _ credentials: S3Credentials
    ) throws -> Answer {
        let path = bucket.root + (name.map { bucket.prefix + $0 } ?? "")
        let text = query.sorted { $0.0 < $1.0 }.map { "\($0.0)=\(PercentEncoding.encode($0.1.utf8))" }
            .joined(separator: "&")
        var message = HTTPRequestMessage(
            method: method.rawValue, path: path, query: text, headers: [("host", bucket.host)], body: [])
        if let token = credentials.sessionToken { message.headers.append(("x-amz-security-token", token)) }
        message.headers.append(("x-amz-content-sha256", digests.sha256))
        if body != nil { message.headers.append(("content-md5", digests.md5)) }
        SignatureV4.sign(
            &message, bodyHash: digests.sha256, accessKey: credentials.accessKey, secretKey: credentials.secretKey,
            region: bucket.region, service: "s3",
            at: Timestamp(milliseconds: Int64(Date().timeIntervalSince1970 * 1000)))
        let request = try HTTPClient.Request(
            url: bucket.server + path + (text.isEmpty ? "" : "?\(text)"), method: method,
            headers: HTTPHeaders(message.headers.map { ($0.name, $0.value) } + headers), body: body?.body)
        let answer = try Transfer.run(request, on: Self.client)
        let content = answer.body ?? ByteBuffer()
        let isPage = name != nil && Self.isWebPage(content, answer.headers, answering: method)
        guard (200..<300).contains(answer.status.code), !isPage else {
            let text = String(buffer: content)
            let region =
                answer.headers.first(name: "x-amz-bucket-region") ?? Self.values(of: "Region", in: text).first
            throw S3Refusal(
                status: answer.status.code,
                code: Self.values(of: "Code", in: text).first ?? answer.status.reasonPhrase,
                message: Self.values(of: "Message", in: text).first,
                request: "\(method.rawValue) \(name ?? "the list")", region: region == bucket.region ? nil : region)
        }
        return Answer(headers: answer.headers, body: content)
    }

    /// A gateway may send its maintenance page with status 200. An upload would then seem to be stored.
    private static func isWebPage(_ body: ByteBuffer, _ headers: HTTPHeaders, answering method: HTTPMethod) -> Bool {
        let start = String(decoding: body.readableBytesView.prefix(256), as: UTF8.self).drop(while: \.isWhitespace)
        guard start.hasPrefix("<") else { return false }
        // An object may have any content. A static page has an ETag too.
        let isObject = headers.contains(name: "etag") || headers.contains(name: "content-range")
        return !isObject || method != .GET && start.lowercased().contains("html")
    }
}

/// A file on its way to a bucket, read piece by piece.
private final class UploadFile: Sendable {
    private static let pieceBytes = 256 << 10

    private let path: String
    private let descriptor: Int32
    let length: Int64

    init(_ path: String) throws {
        self.path = path
        descriptor = open(path, O_RDONLY | O_CLOEXEC)
        length = Int64(descriptor >= 0 ? lseek(descriptor, 0, SEEK_END) : -1)
        guard length >= 0 else { throw ObjectStoreError.system("read", path) }
    }

    deinit { if descriptor >= 0 { close(descriptor) } }

    /// The next bytes; empty at the end.
    private func piece(at offset: Int64) throws -> ByteBuffer {
        var buffer = ByteBuffer()
        let count = buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: Self.pieceBytes) { space in
            var count: Int
            repeat {
                count = pread(descriptor, space.baseAddress, Self.pieceBytes, off_t(offset))
            } while count < 0
                && errno == EINTR
            return max(count, 0)
        }
        guard count > 0 || offset >= length else {
            throw ObjectStoreError("unexpected end of file in \(path)", remedy: "check its disk")
        }
        return buffer
    }

    func forEachPiece(_ body: (ByteBuffer) -> Void) throws {
        var at: Int64 = 0
        while at < length {
            let piece = try piece(at: at)
            body(piece)
            at += Int64(piece.readableBytes)
        }
    }

    func send(to writer: HTTPClient.Body.StreamWriter, from offset: Int64 = 0) -> EventLoopFuture<Void> {
        let piece = (try? piece(at: offset)) ?? ByteBuffer()
        let end = offset + Int64(piece.readableBytes)
        let written = writer.write(.byteBuffer(piece))
        // If the file ends early, the request fails on the content length mismatch.
        guard end < length, piece.readableBytes > 0 else { return written }
        // A write succeeds at once while the socket has room. Recursion would then fill the stack and hold the loop.
        return written.flatMapWithEventLoop { _, loop in loop.flatSubmit { self.send(to: writer, from: end) } }
    }
}
