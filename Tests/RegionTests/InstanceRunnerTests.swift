// SPDX-License-Identifier: Apache-2.0

import Crypto
import Foundation
import Keyring
import Logging
import Region
import StorageNode
import Testing
import VolumeDriver
import VolumeModel

@Suite struct InstanceRunnerTests {
    /// Without its volume's key an instance fails to attach, before it has asked any storage node.
    private struct NoKeys: VolumeKeySource {
        func dataKey(volume: VolumeID) throws -> SymmetricKey { throw KeyringError("there is no key", remedy: "none") }
    }

    @Test func `a writer that keeps failing to attach reports it in its status`() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/instance-\(UUID())"
        let text = """
            {"id": "i", "cluster": "c", "volume": "vol-0000000000000001", "directory": "\(directory)", "groupBytes": 1,
             "chunkBytes": 1, "nodes": [], "mayCreate": false,
             "engine": {"engine": "postgres", "binaries": "", "directory": "\(directory)/engine", "host": "127.0.0.1",
                        "port": 1, "superuser": "postgres", "password": "", "overrides": {}}}
            """
        let runner = InstanceRunner(
            role: try JSONDecoder().decode(RoleConfiguration.Instance.self, from: Data(text.utf8)),
            access: .remote(PeerDirectory([]), .plain), keys: NoKeys(), shim: "", keyring: "",
            logger: Logger(label: "test"))
        runner.start()
        defer { runner.stop() }
        let end = ContinuousClock.now + .seconds(60)
        while runner.status().watch.failingMilliseconds == nil {
            try #require(ContinuousClock.now < end, "\(runner.status())")
            Thread.sleep(forTimeInterval: 0.01)
        }
    }
}
