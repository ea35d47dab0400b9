// SPDX-License-Identifier: Apache-2.0

import Region
import Testing
import VolumeModel

@Suite struct ReplayedFilesTests {
    @Test func `a file counts from the mark after the first one that is past it`() {
        var files = ReplayedFiles()
        files.saw(below: FileID(5), at: 100)
        files.saw(below: FileID(9), at: 250)
        let created = [101, 200, 300, 400].map { files.created(byMarkAt: $0) }
        #expect(created == [.none, .none, FileID(5), FileID(9)])
    }

    @Test func `a mark that is told twice is not the next one`() {
        var files = ReplayedFiles()
        files.saw(below: FileID(5), at: 100)
        let created = [200, 200, 201].map { files.created(byMarkAt: $0) }
        #expect(created == [.none, .none, FileID(5)])
    }
}
