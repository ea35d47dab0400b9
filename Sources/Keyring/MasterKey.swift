// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Foundation

/// The material of a master key, by versions: the newest one seals, all of them open.
struct MasterKey: Codable, Sendable {
    struct Version: Codable, Sendable {
        /// From 1.
        var version: Int
        var created: Date
        /// 32 bytes.
        var key: Data
        /// True if a customer requested the rotation, otherwise nil.
        var isOnDemand: Bool?
    }

    let id: String
    private(set) var current = 0
    private(set) var versions: [Version] = []

    init(id: String, now: Date) {
        self.id = id
        rotate(now: now)
    }

    mutating func rotate(isOnDemand: Bool = false, now: Date) {
        current += 1
        versions.append(
            Version(version: current, created: now, key: Self.random(bytes: 32), isOnDemand: isOnDemand ? true : nil))
    }

    func key(_ version: Int) throws -> SymmetricKey {
        guard let found = versions.first(where: { $0.version == version }) else {
            throw Self.missing(id, version: version)
        }
        return SymmetricKey(data: found.key)
    }

    static func missing(_ id: String, version: Int) -> KeyringError {
        KeyringError(
            "the key ring has no master key \(id) version \(version)", remedy: "restore the key ring that had it")
    }

    static func random(bytes: Int) -> Data {
        SymmetricKey(size: SymmetricKeySize(bitCount: bytes * 8)).withUnsafeBytes { Data($0) }
    }
}
