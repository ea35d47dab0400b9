// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation
internal import Logging
internal import NIOSSL

/// Delivers topic messages to their HTTP receivers.
///
/// A receiver gets its messages one at a time, oldest first. Delivery is at least once: it is recorded after the
/// response, so a crash in between repeats the message. Failures are retried after 1 s, 2 s and so on up to 30 s, until
/// the message is an hour old. A 4xx response other than 408 or 429 is a permanent failure.
actor TopicDelivery {
    /// The polling interval while there can be nothing to deliver.
    private static let idleInterval: Duration = .seconds(60)
    /// How many receivers are served concurrently.
    private static let deliveriesMax = 20

    private let keeper: StateKeeper
    private let routes: TopicFile
    private let account: Account
    private let box: SecretBox
    private let endpoint: String
    private let logger: Logger
    private var receivers = Receivers()

    /// - Parameter endpoint: the API's URL, as receivers reach it
    init(keeper: StateKeeper, routes: TopicFile, account: Account, box: SecretBox, endpoint: String, logger: Logger) {
        self.keeper = keeper
        self.routes = routes
        self.account = account
        self.box = box
        self.endpoint = endpoint
        self.logger = logger
    }

    /// Runs until the task is cancelled.
    func run() async {
        await withDiscardingTaskGroup { group in
            while !Task.isCancelled {
                let seen = keeper.version
                let isBusy = keeper.state.mayFeedTopics(now: .now)
                if isBusy { await feed() }
                let state = keeper.state
                let unconfirmed = Set(state.topics.values.flatMap(\.subscribers).filter { !$0.isConfirmed }.map(\.arn))
                for receiver in Set(state.waitingMessages.values.flatMap(\.undelivered))
                where receivers.isFree(receiver) {
                    // Receivers that may never answer must not starve the others.
                    let isDoubtful = unconfirmed.contains(receiver) || receivers.hasFailed(receiver)
                    guard receivers.busy.count < Self.deliveriesMax / (isDoubtful ? 2 : 1) else { continue }
                    receivers.begin(receiver)
                    group.addTask { await self.serve(receiver) }
                }
                await keeper.awaitChange(since: seen, for: isBusy ? Receivers.pauseMin : Self.idleInterval)
            }
        }
    }

    private func feed() async {
        let (routes, account) = (routes.current, account)
        do { try await keeper.update { try $0.feedTopics(routes: routes, of: account, now: .now) } } catch {
            logger.warning("cannot publish events and alarms to topics; will retry", metadata: ["error": "\(error)"])
        }
    }

    /// Delivers a receiver's messages until none are left or one has to be retried.
    private func serve(_ receiver: String) async {
        do {
            while let waiting = keeper.state.nextMessage(for: receiver) {
                if let status = try await deliver(waiting, to: receiver) {
                    logger.warning(
                        "the receiver rejected a message; it will not be retried",
                        metadata: [
                            "receiver": "\(receiver)", "status": "\(status)", "message": "\(waiting.message.id)",
                        ])
                }
                try await keeper.update { $0.settle(waiting, for: receiver) }
            }
            receivers.end(receiver, isTaken: true)
        } catch {
            receivers.end(receiver, isTaken: false)
            logger.warning(
                "cannot deliver a message; will retry",
                metadata: ["receiver": "\(receiver)", "error": "\(error)"])
        }
    }

    /// Throws if the delivery should be retried. Sends nothing to a receiver that has been removed.
    ///
    /// - Returns: the HTTP status if the receiver rejects the message permanently, otherwise nil
    private func deliver(_ waiting: WaitingMessageRecord, to receiver: String) async throws -> Int? {
        let subscriber = keeper.state.topics[waiting.topic]?.subscribers.first { $0.arn == receiver }
        let route = routes.current.topic(receiver)
        guard let url = try subscriber.map({ try box.open($0.address, context: $0.arn) }) ?? route?.url else {
            return nil
        }
        guard let address = ReceiverAddress(url) else {
            throw ControlError("the topic's address is not valid", remedy: "set it with `borealis topic set`")
        }
        var tls = TLSConfiguration.makeClientConfiguration()
        if let route { tls.trustRoots = try route.trustRoots() }
        let call = HTTPCall(url: address.url, tls: tls, answerBytesMax: nil)
        let request = try waiting.message.request(in: waiting.topic, to: subscriber, endpoint: endpoint)
        let headers = request.headers + (address.authorization.map { [("authorization", $0)] } ?? [])
        switch try await call.post(headers: headers, body: request.body).status {
        case 200...299: return nil
        case let status where (400...499).contains(status) && ![408, 429].contains(status): return status
        case let status: throw ControlError("the receiver returned HTTP \(status)", remedy: "see its log")
        }
    }
}
