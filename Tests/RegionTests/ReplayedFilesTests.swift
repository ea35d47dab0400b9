// SPDX-License-Identifier: Apache-2.0

import Region
import Testing
import VolumeModel

@Suite struct ReplayedFilesTests {
    @Test func `a file counts as created once a checkpoint passes its possible creation record`() {
        var files = ReplayedFiles()
        files.saw(below: FileID(5), at: 1000)
        files.saw(below: FileID(5), at: 2000)
        files.saw(below: FileID(9), at: 3000)
        let created = [1000, 1040, 1500, 3000, 4000].map { files.created(before: $0) }
        #expect(created == [.none, .none, FileID(5), FileID(5), FileID(9)])
    }
}
