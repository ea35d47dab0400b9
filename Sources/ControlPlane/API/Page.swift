// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// The requested page of a list. The marker names the last item seen, so insertions and deletions do not shift pages.
struct Page {
    /// A service's member names and error codes for pagination. The defaults are those of RDS.
    struct Style: Sendable {
        /// The input member that holds the page size.
        var size = "MaxRecords"
        var sizes = 20...100
        /// The default page size.
        var usualSize = 100
        /// The input member that marks the end of the previous page.
        var marker = "Marker"
        /// The response member that marks the end of this page, if its name differs from `marker`.
        var nextMarker: String?
        /// The response member, if any, that indicates whether more items follow.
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
        guard let marker = input.nonEmpty(style.marker) else {
            after = nil
            return
        }
        guard let data = Data(base64Encoded: marker), let key = String(data: data, encoding: .utf8) else {
            throw AWSError(style.markerError, "Invalid marker: \(marker.prefix(100))")
        }
        after = key
    }

    /// This page of the items, in the order of their keys.
    ///
    /// - Parameter name: the response member that holds the list
    func answer<Item>(
        _ items: some Sequence<Item>, as name: String, isDescending: Bool = false, key: (Item) -> String,
        _ value: (Item) throws -> AWSValue
    ) rethrows -> AWSValue {
        let precedes: (String, String) -> Bool = isDescending ? (>) : (<)
        let rest = items.map { (key: key($0), item: $0) }
            .filter { entry in after.map { precedes($0, entry.key) } ?? true }
            .sorted { precedes($0.key, $1.key) }
        let page = rest.prefix(size)
        var answer: [String: AWSValue] = [name: .list(try page.map { try value($0.item) })]
        if let truncation = style.truncation { answer[truncation] = .boolean(page.count < rest.count) }
        if page.count < rest.count, let last = page.last {
            answer[style.nextMarker ?? style.marker] = .string(Data(last.key.utf8).base64EncodedString())
        }
        return .structure(answer)
    }
}
