// SPDX-License-Identifier: Apache-2.0

extension RandomAccessCollection {
    /// The first index whose element satisfies the predicate, or `endIndex` if none does. All later elements must
    /// satisfy it too. O(log n).
    @inlinable
    public func partitioningIndex(where isBehind: (Element) throws -> Bool) rethrows -> Index {
        var first = startIndex
        var left = count
        while left > 0 {
            let half = left / 2
            let middle = index(first, offsetBy: half)
            if try isBehind(self[middle]) {
                left = half
            } else {
                first = index(after: middle)
                left -= half + 1
            }
        }
        return first
    }
}
