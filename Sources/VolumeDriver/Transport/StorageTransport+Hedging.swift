// SPDX-License-Identifier: Apache-2.0

internal import NIOCore
internal import StorageNode
internal import StorageWire
internal import Threads
internal import VolumeModel

/// How long the first node is waited for before the next one is asked as well. Few reads take longer.
private let firstPause: Duration = .milliseconds(300)

/// Hedged requests (Dean and Barroso, The Tail at Scale, 2013): a storage process that hangs, because it is stopped or
/// its disk is unresponsive, costs the caller a short delay instead of a full timeout.
extension StorageTransport {
    /// Asks nodes until `enough` have given a valid answer. Answers from different nodes are never combined.
    ///
    /// - Parameters:
    ///   - nodes: in the order in which to ask them
    ///   - atOnce: how many to ask initially. Another is asked after each failure, and after a delay that doubles each
    ///     time: duplicating work does not help nodes that are merely slow
    ///   - limit: the timeout for the last node asked
    ///   - read: decodes an answer; throws if it is invalid
    /// - Returns: the valid answers in order of arrival, and the other nodes' errors
    func answers<Answer>(
        from nodes: [NodeID], enough: Int = 1, atOnce: Int = 1, limit: Duration = PendingCall.limit,
        to question: (NodeID) -> ServiceCall,
        read: (NodeID, ByteBuffer) throws -> Answer
    ) -> (good: [Answer], failures: [String]) {
        let news = EventCount()
        var (good, failures): ([Answer], [String]) = ([], [])
        var left = nodes[...]
        var pending: [(node: NodeID, call: PendingCall)] = []
        var (most, pause, asked) = (atOnce, firstPause, ContinuousClock.now)
        while true {
            let seen = news.value
            while pending.count < most, let node = left.popFirst() {
                pending.append((node, ask(question(node), node: node) { news.signal() }))
                asked = ContinuousClock.now
            }
            pending.removeAll { node, call in
                guard let answer = call.answer else { return false }
                do { good.append(try read(node, answer.get())) } catch { failures.append("\(node): \(error)") }
                return true
            }
            if good.count >= enough || (pending.isEmpty && left.isEmpty) { return (good, failures) }
            if pending.count < most, !left.isEmpty { continue }
            let rest = ContinuousClock.now.duration(to: asked + (left.isEmpty ? limit : pause))
            if rest > .zero {
                news.wait(seen: seen, milliseconds: Int32(rest / .milliseconds(1)) + 1)
            } else if left.isEmpty {
                return (good, failures + pending.map { "\($0.node): no answer in time" })
            } else {
                most += 1
                pause += pause
            }
        }
    }

    /// Asks all the nodes at once, so that their timeouts overlap, and waits for each.
    func answers<Answer>(
        fromAll nodes: [NodeID], limit: Duration = PendingCall.limit, to question: (NodeID) -> ServiceCall,
        read: (NodeID, ByteBuffer) throws -> Answer
    ) -> (good: [Answer], failures: [String]) {
        answers(from: nodes, enough: nodes.count, atOnce: nodes.count, limit: limit, to: question, read: read)
    }
}
