// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Testing

/// Messages queued for a receiver that is not accepting them.
@Suite struct WaitingMessageTests {
    private static let topic = "arn:aws:sns:us-east-1:123456789012:t"
    private static let start = Timestamp(seconds: 1_800_000_000)

    private var state = DesiredState()
    private var routes = Topics()

    init() throws { routes.set(try #require(Topics.Topic(arn: Self.topic, url: "http://127.0.0.1/", authority: nil))) }

    private mutating func publish(_ text: String) {
        state.publish(TopicMessage(date: Self.start, text: text), in: Self.topic, routes: routes)
    }

    @Test mutating func `the oldest messages are dropped when the queue is full`() {
        for number in 1...502 { publish("\(number)") }
        #expect(state.waitingMessages.count == 500)
        #expect(state.nextMessage(for: Self.topic)?.message.text == "3")
    }

    @Test mutating func `a queued message expires after an hour`() throws {
        publish("late")
        for (seconds, left) in [(3600, 1), (3601, 0)] as [(Int64, Int)] {
            try state.feedTopics(routes: routes, of: Account(), now: Timestamp(seconds: Self.start.seconds + seconds))
            #expect(state.waitingMessages.count == left)
        }
    }

    @Test mutating func `a late response does not settle a newer message with the same number`() throws {
        publish("first")
        let first = try #require(state.nextMessage(for: Self.topic))
        state.waitingMessages = [:]
        publish("second")
        state.settle(first, for: Self.topic)
        #expect(state.nextMessage(for: Self.topic)?.message.text == "second")
    }
}
