// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// Log streams and their events. An event's timestamp is the time at which it was stored.
extension LogsService {
    static let eventHandlers: [String: Handler] = [
        "DescribeLogStreams": { try await $0.describeStreams($1) },
        "GetLogEvents": { try await $0.getEvents($1) },
        "FilterLogEvents": { try await $0.filterEvents($1) },
    ]

    /// Per-call limits on the chunks and bytes searched, and on the message bytes returned.
    private static let chunksMax = 500
    private static let searchedBytesMax = 16 << 20
    private static let answerBytesMax = 1 << 20

    /// A position before one of a chunk's events, or after its last event.
    private struct Mark: Comparable {
        var position: SealedStore.Position
        var index: Int

        var text: String { "\(position.time)-\(position.number)-\(index)" }

        init(_ position: SealedStore.Position, _ index: Int) {
            self.position = position
            self.index = index
        }

        init(_ text: some StringProtocol) throws(AWSError) {
            let numbers = text.split(separator: "-").compactMap { Int64($0) }
            guard numbers.count == 3 else { throw .invalidValue("The specified nextToken is invalid.") }
            self.init(SealedStore.Position(time: numbers[0], number: numbers[1]), Int(numbers[2]))
        }

        static func < (one: Mark, other: Mark) -> Bool { (one.position, one.index) < (other.position, other.index) }
    }

    private struct Event {
        let mark: Mark
        let stream: String
        let message: String

        var fields: [String: AWSValue] {
            let time = AWSValue.integer(mark.position.time)
            return ["timestamp": time, "ingestionTime": time, "message": .string(message)]
        }
    }

    private struct Search {
        /// In search order.
        var events: [Event] = []
        /// Where the search stopped; nil if it examined no events.
        var end: Mark?
        var isMore = false
    }

    private func describeStreams(_ input: Input) async throws -> AWSValue {
        let group = try group(input, in: keeper.state)
        let (isByTime, isDescending) = (input.string("orderBy") == "LastEventTime", input.boolean("descending") == true)
        let streams = try await store.series(of: group.stored)
            .filter { $0.name.hasPrefix(input.string("logStreamNamePrefix") ?? "") }
            .map { (key: isByTime ? "\($0.times.upperBound)/\($0.name)" : $0.name, name: $0.name, times: $0.times) }
        return try Page(input, Self.pages).answer(streams, as: "logStreams", isDescending: isDescending, key: \.key) {
            let (first, last) = (AWSValue.integer($0.times.lowerBound), AWSValue.integer($0.times.upperBound))
            return [
                "logStreamName": .string($0.name), "creationTime": first, "firstEventTimestamp": first,
                "lastEventTimestamp": last, "lastIngestionTime": last, "storedBytes": 0,
                "arn": .string("\(account.logGroupARN(group.id)):log-stream:\($0.name)"),
            ]
        }
    }

    /// At either end of a stream, the response repeats the request's token.
    private func getEvents(_ input: Input) async throws -> AWSValue {
        let (group, stream) = (try group(input, in: keeper.state), try input.required("logStreamName"))
        guard try await store.series(of: group.stored).contains(where: { $0.name == stream }) else {
            throw fault("ResourceNotFoundException", "The specified log stream does not exist.")
        }
        let token = input.string("nextToken")
        let isBackward = token?.hasPrefix("b/") ?? (input.boolean("startFromHead") != true)
        let start = try token.map { try Mark($0.dropFirst(2)) }
        let found = try await search(group, [stream], input, endTimeCounts: false, from: start, isBackward: isBackward)
        let events = isBackward ? Array(found.events.reversed()) : found.events
        let here = start ?? Mark(SealedStore.Position(time: 0, number: 0), 0)
        let after = events.last.map { Mark($0.mark.position, $0.mark.index + 1) }
        return [
            "events": .list(events.map { .structure($0.fields) }),
            "nextForwardToken": .string("f/\((after ?? here).text)"),
            "nextBackwardToken": .string("b/\((events.first?.mark ?? here).text)"),
        ]
    }

    private func filterEvents(_ input: Input) async throws -> AWSValue {
        let group = try group(input, in: keeper.state)
        var streams = input.strings("logStreamNames")
        guard streams?.count ?? 0 <= 100 else { throw AWSError.invalidValue("Specify at most 100 logStreamNames.") }
        if let prefix = input.string("logStreamNamePrefix") {
            guard streams == nil else {
                throw AWSError.invalidValue("Specify logStreamNames or logStreamNamePrefix, not both.")
            }
            streams = try await store.series(of: group.stored).map(\.name).filter { $0.hasPrefix(prefix) }
        }
        let start = try input.string("nextToken").map { try Mark($0) }
        let found = try await search(group, streams, input, endTimeCounts: true, from: start, isBackward: false)
        let events = found.events.map { event in
            AWSValue.structure(
                event.fields.merging(["logStreamName": .string(event.stream), "eventId": .string(event.mark.text)]) {
                    $1
                })
        }
        var answer: [String: AWSValue] = ["events": .list(events), "searchedLogStreams": []]
        if found.isMore, let end = found.end { answer["nextToken"] = .string(end.text) }
        return .structure(answer)
    }

    /// - Parameter streams: nil searches all streams
    private func search(
        _ group: LogGroupRecord, _ streams: [String]?, _ input: Input, endTimeCounts: Bool, from start: Mark?,
        isBackward: Bool
    ) async throws -> Search {
        let filter = try LogFilter(input.string("filterPattern") ?? "")
        let limit = try input.integer("limit", in: 1...10_000) ?? 10_000
        let first = max(Int64(input.integer("startTime") ?? 0), group.oldest(now: .now))
        let end = input.integer("endTime").map { Int64(min($0, .max - 1)) + (endTimeCounts ? 1 : 0) } ?? .max
        let chunks = try await store.chunks(
            of: group.stored, series: streams, in: first..<max(first, end), from: start?.position,
            isBackward: isBackward, limit: Self.chunksMax)
        var search = Search(isMore: true)
        var (searchedBytes, answerBytes) = (0, 0)
        for chunk in chunks {
            guard search.events.count < limit, searchedBytes < Self.searchedBytesMax else { return search }
            let messages: [String]
            do { messages = try chunk.value() } catch let refusal as KeyRefusal {
                // The events under other keys come first, and the next page reports this.
                guard search.events.isEmpty else { return search }
                throw AWSError("AccessDeniedException", "The KMS key of these events cannot be used: \(refusal).")
            }
            for index in isBackward ? Array(messages.indices.reversed()) : Array(messages.indices) {
                let mark = Mark(chunk.position, index)
                if let start, (mark < start) != isBackward { continue }
                guard search.events.count < limit, answerBytes < Self.answerBytesMax else { return search }
                search.end = Mark(chunk.position, isBackward ? index : index + 1)
                searchedBytes += messages[index].utf8.count * filter.passes
                guard filter.admits(messages[index]) else { continue }
                search.events.append(Event(mark: mark, stream: chunk.series, message: messages[index]))
                answerBytes += messages[index].utf8.count
            }
        }
        search.isMore = chunks.count == Self.chunksMax
        return search
    }
}
