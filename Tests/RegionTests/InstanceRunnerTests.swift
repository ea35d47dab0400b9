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

    private func failingRunner() throws -> InstanceRunner {
        let directory = FileManager.default.temporaryDirectory.path + "/instance-\(UUID())"
        let text = """
            {"id": "i", "cluster": "c", "volume": "vol-0000000000000001", "directory": "\(directory)", "groupBytes": 1,
             "chunkBytes": 1, "nodes": [], "mayCreate": false,
             "engine": {"engine": "postgres", "binaries": "", "directory": "\(directory)/engine", "host": "127.0.0.1",
                        "port": 1, "superuser": "postgres", "password": "", "overrides": {}}}
            """
        return InstanceRunner(
            role: try JSONDecoder().decode(RoleConfiguration.Instance.self, from: Data(text.utf8)),
            access: .remote(PeerDirectory([]), .plain), keys: NoKeys(), shim: "", keyring: "",
            logger: Logger(label: "test"))
    }

    private func wait(for runner: InstanceRunner, _ isDone: () -> Bool) throws {
        try until(state: { "\(runner.status())" }, isDone)
    }

    @Test func `a writer that keeps failing to attach reports it in its status`() throws {
        let runner = try failingRunner()
        runner.start()
        defer { runner.stop() }
        try wait(for: runner) { runner.status().watch.failingMilliseconds != nil }
    }

    @Test func `the port for IAM tokens is opened once there are descriptors again`() throws {
        func isListening(_ descriptor: Int32) -> Bool {
            var (flag, length) = (Int32(0), socklen_t(4))
            return getsockopt(descriptor, SOL_SOCKET, SO_ACCEPTCONN, &flag, &length) == 0 && flag != 0
        }
        let others = (Int32(0)..<1024).filter { !isListening($0) }
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        var usual = rlimit()
        getrlimit(resource, &usual)
        var none = rlimit(rlim_cur: 0, rlim_max: usual.rlim_max)
        setrlimit(resource, &none)
        defer { setrlimit(resource, &usual) }
        let runner = try failingRunner()
        runner.start()
        defer { runner.stop() }
        try wait(for: runner) { runner.status().watch.failingMilliseconds != nil }
        setrlimit(resource, &usual)
        try wait(for: runner) { others.contains(where: isListening) }
    }
}
