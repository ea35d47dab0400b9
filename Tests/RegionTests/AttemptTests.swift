// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct AttemptTests {
    private struct Failure: Error {}

    @Test func `a failure on one element does not stop the rest`() {
        var (done, failed): ([Int], [Int]) = ([], [])
        (1...4).attemptEach { number in
            guard number != 2 else { throw Failure() }
            done.append(number)
        } failed: { number, error in
            #expect(error is Failure)
            failed.append(number)
        }
        #expect(done == [1, 3, 4])
        #expect(failed == [2])
    }
}
