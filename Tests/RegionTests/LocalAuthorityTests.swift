// SPDX-License-Identifier: Apache-2.0

import Crypto
import Files
import Foundation
import Keyring
import Logging
import Region
import StorageNode
import Testing
import VolumeModel
import X509

@Suite struct LocalAuthorityTests {
    /// Requests for a status ask for an instance's identity while the supervisor starts it.
    @Test func identitiesAskedForAtOnceHaveTheKeyOfTheirCertificate() throws {
        let directory = FileManager.default.temporaryDirectory.appending(path: "authority-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let authority = try LocalAuthority(directory: directory.path)
        for round in 0..<20 {
            DispatchQueue.concurrentPerform(iterations: 8) { _ in
                _ = try? authority.serverIdentity(role: "engine-\(round)", hosts: ["127.0.0.1"])
                _ = try? authority.identity(role: "storage-\(round)", hosts: ["127.0.0.1"])
            }
        }
        for file in try FileManager.default.contentsOfDirectory(atPath: directory.path) where file.hasSuffix(".pem") {
            let path = directory.appending(path: file)
            let certificate = try Certificate(pemEncoded: String(contentsOf: path, encoding: .utf8))
            let key = try P256.Signing.PrivateKey(
                pemRepresentation: String(
                    contentsOf: path.deletingPathExtension().appendingPathExtension("key"), encoding: .utf8))
            #expect(certificate.publicKey == Certificate.PublicKey(key.publicKey), "\(file)")
        }
    }

    /// Nothing is renewed while a region is up. The authority itself lasts 3650 days.
    @Test(arguments: [367, 3400]) func everyStartLeavesCertificatesAYearAtLeast(daysSinceFirst: Int) throws {
        let directory = FileManager.default.temporaryDirectory.path + "/authority-\(UUID())"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let first = try LocalAuthority(directory: directory) { Date() - Double(daysSinceFirst) * 86400 }
        _ = try first.identity(role: "storage", hosts: [])
        let identity = try LocalAuthority(directory: directory).identity(role: "storage", hosts: [])
        let (certificate, authority) = (
            try Certificate(pemEncoded: String(contentsOfFile: identity.certificate, encoding: .utf8)),
            try Certificate(pemEncoded: String(contentsOfFile: identity.authority, encoding: .utf8))
        )
        #expect(certificate.notValidAfter > Date() + 364 * 86400)
        #expect(certificate.notValidAfter == authority.notValidAfter)
        #expect(certificate.issuer == authority.subject)
    }

    @Test func `certificates from before and after a renewal trust each other`() async throws {
        let directory = FileManager.default.temporaryDirectory.path + "/authority-\(UUID())"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        func start(daysAgo: Double) throws -> (authority: Certificate, host: Certificate) {
            let identity = try LocalAuthority(directory: directory) { Date() - daysAgo * 86400 }
                .identity(role: "host-b", hosts: [])
            return (
                try Certificate(pemEncoded: String(contentsOfFile: identity.authority, encoding: .utf8)),
                try Certificate(pemEncoded: String(contentsOfFile: identity.certificate, encoding: .utf8))
            )
        }
        let (old, new) = (try start(daysAgo: 3400), try start(daysAgo: 0))
        #expect(old.authority != new.authority && old.host != new.host)
        for (authority, host) in [(old.authority, new.host), (new.authority, old.host)] {
            var verifier = Verifier(rootCertificates: CertificateStore([authority])) { RFC5280Policy() }
            if case .couldNotValidate = await verifier.validate(leaf: host, intermediates: CertificateStore()) {
                Issue.record("\(host.issuer) is not trusted by \(authority.subject)")
            }
        }
    }

    /// As on a machine without a clock battery, before its time is synchronized.
    @Test func aStartWithAClockThatIsBehindKeepsTheCertificates() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/authority-\(UUID())"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        func certificates(daysBehind: Int) throws -> [String] {
            let authority = try LocalAuthority(directory: directory) { Date() - Double(daysBehind) * 86400 }
            let identity = try authority.serverIdentity(role: "engine", hosts: ["127.0.0.1"])
            return try [identity.authority, identity.certificate].map {
                try String(contentsOfFile: $0, encoding: .utf8)
            }
        }
        let made = try certificates(daysBehind: 0)
        #expect(try certificates(daysBehind: 1000) == made)
    }

    private static func withDirectory(_ body: (String) throws -> Void) throws {
        let directory = FileManager.default.temporaryDirectory.path + "/authority-\(UUID())"
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: directory) }
        try body(directory)
    }

    private static func authorityFiles(in directory: String) -> [Data?] {
        ["key", "pem"].map { FileManager.default.contents(atPath: "\(directory)/authority.\($0)") }
    }

    @Test(arguments: ["authority.key", "authority.pem"], [false, true])
    func `an authority with a damaged or lost file is not replaced`(file: String, isLost: Bool) throws {
        try Self.withDirectory { directory in
            _ = try LocalAuthority(directory: directory).identity(role: "storage", hosts: [])
            try FileManager.default.removeItem(atPath: "\(directory)/\(file)")
            if !isLost { try PrivateFile.write(Data("damaged".utf8), to: "\(directory)/\(file)") }
            let before = Self.authorityFiles(in: directory)
            #expect(throws: RegionError.self) { _ = try LocalAuthority(directory: directory) }
            #expect(Self.authorityFiles(in: directory) == before)
        }
    }

    @Test func `a creation that crashed after writing the key is completed`() throws {
        try Self.withDirectory { directory in
            let key = Data(P256.Signing.PrivateKey().pemRepresentation.utf8)
            try PrivateFile.write(key, to: "\(directory)/authority.key")
            _ = try LocalAuthority(directory: directory)
            #expect(Self.authorityFiles(in: directory)[0] == key)
        }
    }

    @Test func `opening an existing authority neither creates nor renews it`() throws {
        try Self.withDirectory { directory in
            #expect(throws: RegionError.self) { _ = try LocalAuthority(existingIn: directory) }
            _ = try LocalAuthority(directory: directory) { Date(timeIntervalSinceNow: -3400 * 86400) }
            let before = Self.authorityFiles(in: directory)
            _ = try LocalAuthority(existingIn: directory)
            #expect(Self.authorityFiles(in: directory) == before)
        }
    }

    @Test(arguments: [3280.0, 3290.0])
    func `an expiry is announced from the last year until a start renews it`(daysAgo: Double) throws {
        try Self.withDirectory { directory in
            _ = try LocalAuthority(directory: directory) { Date(timeIntervalSinceNow: -daysAgo * 86400) }
            let running = try LocalAuthority(existingIn: directory).nearExpiry
            let restarted = try LocalAuthority(directory: directory).nearExpiry
            let isLastYear = daysAgo > 3285
            #expect((running != nil) == isLastYear)
            #expect(restarted == nil)
        }
    }

    private struct Keys: VolumeKeySource {
        func dataKey(volume: VolumeID) throws -> SymmetricKey { SymmetricKey(size: .bits256) }
    }

    /// A storage process answers those that its authority vouches for as clients, and nobody else.
    @Test func storageProcessesAndTheirClientsKnowEachOther() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/trust-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        for name in ["ours", "theirs", "storage", "impostor"] {
            try FileManager.default.createDirectory(atPath: "\(directory)/\(name)", withIntermediateDirectories: true)
        }
        let (ours, theirs) = (
            try LocalAuthority(directory: "\(directory)/ours"), try LocalAuthority(directory: "\(directory)/theirs")
        )
        func security(_ identity: LocalAuthority.Identity, _ authority: String = "ours") -> TransportSecurity {
            .mutual(
                certificateFile: identity.certificate, keyFile: identity.key,
                authorityFile: "\(directory)/\(authority)/authority.pem")
        }
        func serve(_ name: String, _ identity: LocalAuthority.Identity) throws -> (StorageHost, PeerAddress) {
            let node = try #require(NodeID("a1"))
            let address = PeerAddress(nodes: [node], host: "127.0.0.1", port: try Ports.choose(except: []))
            let host = try StorageHost(
                StorageHostConfiguration(
                    directory: "\(directory)/\(name)", nodes: [node], peers: PeerDirectory([address]),
                    listenHost: address.host, listenPort: address.port, security: security(identity)),
                keys: Keys(), logger: Logger(label: "test"))
            try host.start()
            return (host, address)
        }
        let (host, storage) = try serve("storage", try ours.identity(role: "storage", hosts: []))
        defer { host.stop() }

        func isAnswered(_ security: TransportSecurity, by address: PeerAddress? = nil) throws -> Bool {
            let address = address ?? storage
            let client = try StorageClient(address, role: .tool, security: security)
            client.start()
            defer { client.close() }
            // A refusal reaches a client after its own part of the handshake, so more than one attempt is made here.
            for _ in 0..<50 {
                if (try? client.call(.inventory())) != nil { return true }
                Thread.sleep(forTimeInterval: 0.01)
            }
            return false
        }
        #expect(try isAnswered(security(try ours.identity(role: "driver", hosts: []))))
        #expect(try !isAnswered(security(try ours.serverIdentity(role: "engine", hosts: []))))
        #expect(try !isAnswered(security(try theirs.identity(role: "driver", hosts: []))))
        #expect(try !isAnswered(security(try theirs.identity(role: "driver", hosts: []), "theirs")))
        // The storage process would accept this client, so only the client can refuse.
        #expect(try !isAnswered(security(try ours.identity(role: "driver", hosts: []), "theirs")))
        #expect(try !isAnswered(.plain))
        // An engine's account has the key of its server's certificate.
        let (impostor, address) = try serve("impostor", try ours.serverIdentity(role: "engine", hosts: []))
        defer { impostor.stop() }
        #expect(try !isAnswered(security(try ours.identity(role: "driver", hosts: [])), by: address))
    }

    @Test func `a start with a clock far ahead does not block later starts`() throws {
        try Self.withDirectory { directory in
            for days in [0.0, 7168, 0] {
                _ = try LocalAuthority(directory: directory) { Date() + days * 86400 }.identity(
                    role: "storage", hosts: [])
            }
        }
    }
}
