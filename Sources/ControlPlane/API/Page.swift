// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// The page of a list that a call asks for. A marker names the last item that was seen, so items that come and go move nothing.
struct Page {
    /// What a service calls the members that its lists have in common, and their errors. As it is, it is RDS's.
    struct Style: Sendable {
        /// The input's member that has the page's size.
        var size = "MaxRecords"
        var sizes = 20...100
        /// Without that member.
        var usualSize = 100
        /// The input's member that says where the page before has ended.
        var marker = "Marker"
        /// The answer's that says where this one does, if it has another name.
        var nextMarker: String?
        /// The answer's that says whether there is more, if it has one.
        var truncation: String?
        var sizeError = "InvalidParameterValue"
        var markerError = "InvalidParameterValue"
    }

    private let style: Style
    private let size: Int
    private let after: String?

    init(_ input: Input, _ style: Style = Style()) throws(AWSError) {
        self.style = style
        if let wanted = input.integer(style.size), !style.sizes.contains(wanted) {
            throw AWSError(
                style.sizeError,
                "Invalid value \(wanted) for \(style.size). Must be between \(style.sizes.lowerBound) and "
                    + "\(style.sizes.upperBound)")
        }
        size = input.integer(style.size) ?? style.usualSize
        guard let marker = input.string(style.marker), !marker.isEmpty else {
            after = nil
            return
        }
        guard let data = Data(base64Encoded: marker), let key = String(data: data, encoding: .utf8) else {
            throw AWSError(style.markerError, "Invalid marker: \(marker.prefix(100))")
        }
        after = key
    }

    /// - Parameters:
    ///   - items: in the order of their keys
    ///   - name: of the answer's member that holds the list
    ///   - isDescending: whether that order is from the greatest key to the least
    func answer<Item>(
        _ items: [Item], as name: String, isDescending: Bool = false, key: (Item) -> String,
        _ value: (Item) throws -> AWSValue
    ) rethrows -> AWSValue {
        let rest = items.drop { item in after.map { isDescending ? key(item) >= $0 : key(item) <= $0 } ?? false }
        let page = rest.prefix(size)
        var answer: [String: AWSValue] = [name: .list(try page.map(value))]
        if let truncation = style.truncation { answer[truncation] = .boolean(page.count < rest.count) }
        if page.count < rest.count, let last = page.last {
            answer[style.nextMarker ?? style.marker] = .string(Data(key(last).utf8).base64EncodedString())
        }
        return .structure(answer)
    }
}
