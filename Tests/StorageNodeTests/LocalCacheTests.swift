// SPDX-License-Identifier: Apache-2.0

import Crypto
import Foundation
import Keyring
import Logging
import Testing
import VolumeDriver

@Suite struct LocalCacheTests {
    @Test func `a cache outlives its engine, unless it is not to be kept`() throws {
        try VolumeCreationTests().withDriver { driver, _ in
            #expect(try driver.createVolume())
            let attachment = try driver.attach { _ in }
            // The volume does not have it.
            let path = attachment.root + "/spoilt"
            #expect(FileManager.default.createFile(atPath: path, contents: Data([1])))
            _ = try driver.reattachAfterEngineExit()
            #expect(FileManager.default.fileExists(atPath: path))
            _ = try driver.reattachAfterEngineExit(keepingCache: false)
            #expect(!FileManager.default.fileExists(atPath: path))
        }
    }

    @Test func `a writer that makes its cache anew does not take the volume back from its successor`() throws {
        let key = SymmetricKey(size: .bits256)
        try VolumeCreationTests().withDriver(dataKey: key) { driver, host in
            #expect(try driver.createVolume())
            _ = try driver.attach { _ in }
            let configuration = DriverConfiguration(
                volume: driver.configuration.volume, instance: "next",
                directory: "\(driver.configuration.directory)/next", mode: .writer)
            let successor = try VolumeDriver(
                configuration, storage: .inProcess(host), keys: FixedVolumeKey(key), logger: Logger(label: "test"))
            defer { successor.detach() }
            _ = try successor.attach { _ in }
            #expect(throws: DriverError.self) { try driver.reattachAfterEngineExit(keepingCache: false) }
            #expect(driver.isFenced && !successor.isFenced)
        }
    }
}
