// SPDX-License-Identifier: Apache-2.0

internal import NIOCore
internal import StorageNode
internal import StorageWire
internal import VolumeModel

/// How long the first node is waited for before the next one is asked as well. Few reads take longer.
private let firstPause: Duration = .milliseconds(300)

/// Hedged requests (Dean and Barroso, The Tail at Scale, 2013): a storage process that hangs, because it is stopped or its disk
/// does not answer, costs whoever asks a moment, and not the time limit of a call.
extension StorageTransport {
    /// Asks nodes until `enough` have given a good answer. None is put together from two nodes'.
    ///
    /// - Parameters:
    ///   - nodes: in the order of asking
    ///   - beside: so many are asked at first. Another one follows when one fails, and when there is no answer for a while, each time
    ///     twice as long: nodes that are merely slow would not get quicker by all of them doing the same work
    ///   - limit: how long the last one that is asked is waited for
    ///   - read: makes of an answer what it says; throws if it is not good
    /// - Returns: the good answers, the first one first, and what was wrong with others
    func answers<Answer>(
        from nodes: [NodeID], enough: Int = 1, beside: Int = 1, limit: Duration = PendingCall.limit,
        to question: (NodeID) -> ServiceCall,
        read: (NodeID, ByteBuffer) throws -> Answer
    ) -> (good: [Answer], failures: [String]) {
        let news = EventCount()
        var (good, failures): ([Answer], [String]) = ([], [])
        var left = nodes[...]
        var pending: [(node: NodeID, call: PendingCall)] = []
        var (most, pause, asked) = (beside, firstPause, ContinuousClock.now)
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
}
