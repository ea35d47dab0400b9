// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// A queue over one array: appended at the back, dropped from the front, indexed from the front.
///
/// Dropping moves a head index; the dead prefix is cut off once it is as long as the live part, so that appending and
/// dropping are O(1) amortised.
public struct Window<Element> {
    private var items: [Element] = []
    private var head = 0

    public init() {}

    public var isEmpty: Bool { count == 0 }
    public var count: Int { items.count - head }
    public var first: Element? { head < items.count ? items[head] : nil }
    public var last: Element? { head < items.count ? items[items.count - 1] : nil }

    public subscript(index: Int) -> Element {
        get { items[head + index] }
        set { items[head + index] = newValue }
    }

    public mutating func append(_ element: Element) { items.append(element) }

    public mutating func dropFirst(_ n: Int) {
        head += n
        if isEmpty, items.capacity > 1024 {
            // An array never shrinks by itself, and a group that has gone quiet would keep megabytes for good.
            self = Window()
        } else if head > 32, head * 2 >= items.count {
            items.removeFirst(head)
            head = 0
        }
    }

    /// Cuts the queue to its first `n` elements and returns the others, in order.
    public mutating func cut(after n: Int) -> [Element] {
        let tail = Array(items[(head + n)...])
        items.removeLast(tail.count)
        return tail
    }

    /// The elements from `index` on, without a copy.
    public func suffix(from index: Int) -> ArraySlice<Element> { items[(head + index)...] }

    /// The first index whose element fails `below`; O(log n). The elements must be partitioned by `below`.
    public func partition(_ below: (Element) -> Bool) -> Int { items[head...].partitioningIndex { !below($0) } - head }
}

extension Window: Sendable where Element: Sendable {}
