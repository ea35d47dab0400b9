// SPDX-License-Identifier: Apache-2.0

import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import ObjectStore
import Testing

@Suite struct S3StoreTests {
    private static let fileBytes = 96 << 20
    /// Far more than the sockets hold.
    private static let leadBytes = 32 << 20

    /// Changes a file's last byte when all but `leadBytes` of it have arrived. Refuses an upload that lacks the change,
    /// because its sender has read further ahead than that.
    private final class Bucket: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let file: FileHandle
        private var (left, mark, last) = (0, UInt8(0), UInt8(0))

        init(_ file: FileHandle) { self.file = file }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head: (left, mark) = (fileBytes, mark + 1)
            case .body(let bytes):
                if left > leadBytes, left - bytes.readableBytes <= leadBytes {
                    pwrite(file.fileDescriptor, [mark], 1, off_t(fileBytes - 1))
                }
                left -= bytes.readableBytes
                last = bytes.readableBytesView.last ?? last
            case .end:
                let head = HTTPResponseHead(
                    version: .http1_1, status: last == mark ? .ok : .conflict, headers: ["content-length": "0"])
                context.write(wrapOutboundOut(.head(head)), promise: nil)
                context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
            }
        }
    }

    @Test func `an upload reads its file no faster than the server takes it`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/upload-\(UUID())"
        try Data().write(to: URL(fileURLWithPath: path))
        defer { try? FileManager.default.removeItem(atPath: path) }
        let file = try #require(FileHandle(forWritingAtPath: path))
        try file.truncate(atOffset: UInt64(Self.fileBytes))
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        defer { try? group.syncShutdownGracefully() }
        let server = try ServerBootstrap(group: group)
            // Small reads make the server slower than the disk.
            .childChannelOption(.recvAllocator, value: FixedSizeRecvByteBufferAllocator(capacity: 1024))
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                    try channel.pipeline.syncOperations.addHandler(Bucket(file))
                }
            }
            .bind(host: "127.0.0.1", port: 0).wait()
        let store = try openObjectStore(
            "s3://bucket?endpoint=http://127.0.0.1:\(try #require(server.localAddress?.port))",
            environment: ["BOREALIS_S3_ACCESS_KEY_ID": "key", "BOREALIS_S3_SECRET_ACCESS_KEY": "secret"])
        // A connection is reused, and by default it may belong to another event loop than the request.
        for _ in 0..<3 { try store.put("layer", file: path) }
    }
}
