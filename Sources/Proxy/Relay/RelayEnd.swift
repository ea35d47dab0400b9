// SPDX-License-Identifier: Apache-2.0

import NIOCore

/// One of the two connections that a relay joins, with its write path and back-pressure.
///
/// While an end is not writable, it pauses reads on the other end (`peer`), so neither buffers more than a channel's
/// high-water mark. A client's end also pauses its own reads (`isClient`). Belongs to one event loop, and is the last
/// handler of its channel.
class RelayEnd: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    final private(set) var context: ChannelHandlerContext?
    /// Used for writes while the channel's queue is empty; nil once TLS has started.
    final private var socket: DirectSocket?
    /// The channel may have bytes in its queue that later ones must not overtake.
    final private var isQueued = false
    final private var needsFlush = false
    final private(set) var readsPaused = false

    /// The connection at the relay's other end, while there is one.
    var peer: RelayEnd? { nil }

    /// The proxy answers some requests itself, so a client's reads are also paused while it is not writable.
    var isClient: Bool { false }

    /// The channel's last reported writability.
    final private(set) var isWritable = false

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        socket = DirectSocket(context.channel)
        isWritable = context.channel.isWritable
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        socket = nil
        isWritable = false
    }

    // Declared here because a conformance only uses methods of the class that declares it. A subclass's method would
    // otherwise never be called in place of the protocol's default.

    func channelActive(context: ChannelHandlerContext) {}

    func channelInactive(context: ChannelHandlerContext) {}

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {}

    func channelReadComplete(context: ChannelHandlerContext) {}

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    /// Inserts the TLS handler. All later writes go through it.
    final func addTLS(_ handler: some ChannelHandler) throws {
        guard let context else { throw ChannelError.ioOnClosedChannel }
        try context.pipeline.syncOperations.addHandler(handler, position: .first)
        socket = nil
    }

    // MARK: Writing

    /// Without `flush` the bytes go out with the next ones, or when `flush()` is called at the end of a read.
    @inline(__always)
    final func write(_ bytes: ByteBuffer, flush: Bool) {
        var rest = bytes
        if flush, !isQueued, let socket {
            rest.moveReaderIndex(forwardBy: socket.send(bytes))
            if rest.readableBytes == 0 { return }
        }
        enqueue(rest, flush: flush)
    }

    private func enqueue(_ bytes: ByteBuffer, flush: Bool) {
        guard let context else { return }
        isQueued = true
        needsFlush = true
        context.write(wrapOutboundOut(bytes), promise: nil)
        if flush { flushQueue() }
    }

    private func flushQueue() {
        guard needsFlush, let context else { return }
        needsFlush = false
        context.flush()
        let left = try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)
        isQueued = left != 0
    }

    final func flush() {
        guard needsFlush else { return }
        flushQueue()
        if !isWritable { peer?.pauseReads() }
    }

    // MARK: Back-pressure

    final func channelWritabilityChanged(context: ChannelHandlerContext) {
        isWritable = context.channel.isWritable
        if isWritable {
            drained()
            peer?.resumeReads()
            if isClient { resumeReads() }
        } else {
            peer?.pauseReads()
            if isClient { pauseReads() }
        }
    }

    final func pauseReads() {
        guard !readsPaused else { return }
        readsPaused = true
        try? context?.channel.syncOptions?.setOption(.autoRead, value: false)
    }

    final func resumeReads() {
        guard readsPaused, isWritable || !isClient else { return }
        readsPaused = false
        try? context?.channel.syncOptions?.setOption(.autoRead, value: true)
        readsResumed()
    }

    /// Called when the other side has read enough of what was waiting for it.
    func drained() {}

    /// Called when reads resume. Bytes received before the pause may still be pending.
    func readsResumed() {}
}
