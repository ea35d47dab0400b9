// SPDX-License-Identifier: Apache-2.0

import Foundation
import Keyring
import Logging
import Region
import StorageNode
import Synchronization
import Testing

@Suite struct HostTests {
    @Test func `a machine address is an IPv4 address with an optional port`() throws {
        let address = try #require(MachineAddress(argument: "10.0.2.10"))
        #expect(address.description == "10.0.2.10:14500")
        #expect(MachineAddress(argument: "10.0.2.10:9000")?.port == 9000)
        #expect(HostRecord(argument: "b=10.0.2.10") == HostRecord(zone: "b", address: address))
        for text in ["", "db.example", "10.0.2", "10.0.2.256", "10.0.2.10:", "10.0.2.10:0", "10.0.2.10:1:2", "::1"] {
            #expect(MachineAddress(argument: text) == nil, "\(text)")
        }
        for text in ["b", "d=10.0.2.10", "b="] { #expect(HostRecord(argument: text) == nil, "\(text)") }
    }

    @Test func `no two processes of a machine have the same port`() throws {
        let address = try #require(MachineAddress(argument: "10.0.2.10"))
        let ports = [address.port, address.firstEnginePort] + RegionDefaults.zones.map(address.storagePort)
        #expect(Set(ports).count == ports.count)
        #expect(ports.max() == address.firstEnginePort)
    }

    @Test func `a late report of a host's former process is stale`() throws {
        func report(_ number: Int, of incarnation: Int) throws -> HostReport {
            let text = #"{"number": \#(number), "incarnation": \#(incarnation), "processes": [], "instances": {}}"#
            return try JSONDecoder().decode(HostReport.self, from: Data(text.utf8))
        }
        #expect(try report(2, of: 7).follows(report(1, of: 7)))
        #expect(try !report(9000, of: 6).follows(report(1, of: 7)))
    }

    @Test func `a damaged vote is not mistaken for no vote`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/vote-\(UUID())"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(atPath: path) }
        let termStore = TermStore(DataDirectory(path: path))
        #expect(try termStore.load() == nil)
        try "{}".write(toFile: "\(path)/term.json", atomically: false, encoding: .utf8)
        #expect(throws: RegionError.self) { _ = try termStore.load() }
    }

    // MARK: - Settings

    private static func settings(in directory: DataDirectory) -> String {
        """
        {"format": 1, "role": "storage-b", "peers": [{"nodes": ["b1"], "host": "10.0.2.10", "port": 14502}],
         "storage": {"directory": "\(directory.storage("storage-b"))", "nodes": ["b1", "b2"], "listenHost": "10.0.2.10",
                     "listenPort": 14502, "nodeDirectories": {"b2": "/mnt/second"}},
         "tls": {"certificate": "\(directory.tls)/b.pem", "key": "\(directory.tls)/b.key", "authority": "\(directory.tls)/a.pem"},
         "keyring": "\(directory.keyring)", "keys": [], "adminSocket": "\(directory.socket("storage-b"))",
         "lock": "\(directory.lock(of: "storage-b"))", "failureFile": "\(directory.failure("storage-b"))",
         "shim": "\(directory.shim)", "logLevel": "info", "instances": [
            {"id": "i", "cluster": "c", "volume": "vol-0000000000000001", "directory": "\(directory.instance("i"))",
             "groupBytes": 1, "chunkBytes": 1, "nodes": [], "mayCreate": false,
             "engine": {"engine": "postgres", "binaries": "/usr/bin", "directory": "\(directory.engine("i"))",
                        "host": "10.0.2.10", "port": 1, "superuser": "postgres", "password": "", "overrides": {},
                        "identity": {"certificate": "\(directory.tls)/i.pem", "key": "\(directory.tls)/i.key",
                                     "authority": "\(directory.tls)/a.pem"}}}]}
        """
    }

    @Test func `relocating settings changes only the paths in the data directory`() throws {
        let (old, new) = (DataDirectory(path: "/var/lib/borealis"), DataDirectory(path: "/srv/b"))
        func decoded(_ directory: DataDirectory) throws -> RoleConfiguration {
            try JSONDecoder().decode(RoleConfiguration.self, from: Data(Self.settings(in: directory).utf8))
        }
        func text(_ settings: RoleConfiguration) throws -> String {
            let encoder = JSONEncoder()
            encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
            return String(decoding: try encoder.encode(settings), as: UTF8.self)
        }
        let moved = try text(try decoded(old).relocated(from: old.path, to: new))
        #expect(moved == (try text(try decoded(new))))
        #expect(moved.contains("/mnt/second") && !moved.contains(old.path))
    }

    @Test func `a late parcel replaces no file of a later one`() throws {
        let directory = DataDirectory(path: FileManager.default.temporaryDirectory.path + "/parcel-\(UUID())")
        defer { try? FileManager.default.removeItem(atPath: directory.path) }
        try directory.prepare()
        let receiver = ParcelReceiver(directory, logger: Logger(label: "test"))
        func unpack(_ files: [String: String], revision: Int, number: Int) throws {
            let stamp = Parcel.Stamp(start: Knowledge(term: 1, revision: revision), number: number)
            try receiver.unpack(Parcel(directory: "/a", stamp: stamp, files: files.mapValues { Data($0.utf8) }))
        }
        func text(_ place: String) throws -> String {
            try String(contentsOfFile: "\(directory.path)/\(place)", encoding: .utf8)
        }
        try unpack(["keys/ring": "new"], revision: 5, number: 2)
        try unpack(["keys/ring": "old", "tls/other": "old"], revision: 5, number: 1)
        #expect(throws: RegionError.self) { try unpack(["keys/ring": "older"], revision: 4, number: 9) }
        #expect(try [text("keys/ring"), text("tls/other")] == ["new", "old"])
        try unpack(["keys/ring": "newer"], revision: 6, number: 1)
        #expect(try text("keys/ring") == "newer")
    }

    @Test func `a parcel does not lock engines out of the data directory`() throws {
        let directory = DataDirectory(path: FileManager.default.temporaryDirectory.path + "/parcel-\(UUID())")
        defer { try? FileManager.default.removeItem(atPath: directory.path) }
        try directory.prepare()
        let parcel = Parcel(directory: "/a", stamp: .init(start: .none, number: 1), files: ["topics.json": Data([1])])
        try ParcelReceiver(directory, logger: Logger(label: "test")).unpack(parcel)
        #expect(FileManager.default.contents(atPath: directory.topics) == Data([1]))
        #expect(try FileManager.default.attributesOfItem(atPath: directory.path)[.posixPermissions] as? Int == 0o711)
    }

    @Test func `a process does not get settings that later ones have overtaken`() throws {
        let receiver = ParcelReceiver(DataDirectory(path: "/nowhere"), logger: Logger(label: "test"))
        var applied: [Int] = []
        for (number, role) in [(2, "instance-a"), (1, "instance-a"), (0, "instance-b"), (3, "instance-a")] {
            try? receiver.apply(Parcel.Stamp(start: .none, number: number), to: role) { applied.append(number) }
        }
        #expect(applied == [2, 0, 3])
    }

    @Test func `a host keeps a key ring that has keys which the supervisor's lacks`() throws {
        let directory = DataDirectory(path: FileManager.default.temporaryDirectory.path + "/parcel-\(UUID())")
        defer { try? FileManager.default.removeItem(atPath: directory.path) }
        try directory.prepare()
        let source = "\(directory.path)/source.json"
        let keyring = try LocalKeyring(path: source, create: true)
        let old = try #require(FileManager.default.contents(atPath: source))
        _ = try keyring.rotate()
        let new = try #require(FileManager.default.contents(atPath: source))
        let receiver = ParcelReceiver(directory, logger: Logger(label: "test"))
        for (number, ring) in [old, new, old, old].enumerated() {
            let stamp = Parcel.Stamp(start: .none, number: number)
            try receiver.unpack(Parcel(directory: "/a", stamp: stamp, files: ["keys/keyring.json": ring]))
        }
        let names = try FileManager.default.contentsOfDirectory(atPath: "\(directory.path)/keys").sorted()
        #expect(names.map { FileManager.default.contents(atPath: "\(directory.path)/keys/\($0)") } == [old, new])
    }

    @Test(arguments: [false, true])
    func `a host keeps a key ring that is damaged or unreadable`(isReadable: Bool) throws {
        let files = FileManager.default
        let directory = DataDirectory(path: files.temporaryDirectory.path + "/parcel-\(UUID())")
        defer { try? files.removeItem(atPath: directory.path) }
        try directory.prepare()
        let source = "\(directory.path)/source.json"
        _ = try LocalKeyring(path: source, create: true)
        let ring = try #require(files.contents(atPath: source))
        if isReadable {
            try ring.dropLast(2).write(to: URL(fileURLWithPath: directory.keyring))
        } else {
            // Not even root can read a link to itself.
            try files.createSymbolicLink(atPath: directory.keyring, withDestinationPath: directory.keyring)
        }
        let stamp = Parcel.Stamp(start: .none, number: 1)
        try ParcelReceiver(directory, logger: Logger(label: "test"))
            .unpack(Parcel(directory: "/a", stamp: stamp, files: ["keys/keyring.json": ring]))
        #expect(files.contents(atPath: directory.keyring) == ring)
        let names = try files.contentsOfDirectory(atPath: "\(directory.path)/keys")
        #expect(names.filter { $0.hasPrefix("keyring.json.displaced-") }.count == 1)
    }

    // MARK: - Invitations

    /// Creates the directory's authority, or renews it if it is due.
    private static func invitation(
        from directory: DataDirectory, to address: String = "10.0.2.10", daysAgo: Double = 0
    ) throws -> Invitation {
        try directory.prepare()
        let authority = try LocalAuthority(directory: directory.tls) { Date() - daysAgo * 86400 }
        let place = try #require(MachineAddress(argument: address))
        return try Invitation(zone: "b", address: place, authority)
    }

    @Test func `a host accepts only its own region's invitations, also after a renewal`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/host-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (region, host) = (DataDirectory(path: "\(path)/region"), DataDirectory(path: "\(path)/host"))
        let first = try Self.invitation(from: region, daysAgo: 3400)
        let renewed = try Self.invitation(from: region)
        let foreign = try Self.invitation(from: DataDirectory(path: "\(path)/other"))
        #expect(renewed.authority != first.authority)

        try host.prepare()
        try first.checkRegion(of: host)
        _ = try first.install(in: host)
        try first.checkRegion(of: host)
        try renewed.checkRegion(of: host)
        #expect(throws: RegionError.self) { try foreign.checkRegion(of: host) }
        try FileManager.default.removeItem(atPath: host.tls)
        try foreign.checkRegion(of: host)
    }

    @Test func `only its own region's invitation for its own address is redundant for a supervisor`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/host-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: path) }
        let region = DataDirectory(path: "\(path)/region")
        func isRedundant(_ invitation: Invitation) throws -> Bool {
            try ConfigurationFile.save(invitation, to: "\(path)/b.json")
            return MachineRole.isRedundant(invitation: "\(path)/b.json", in: region)
        }
        let first = try Self.invitation(from: region, daysAgo: 3400)
        let renewed = try Self.invitation(from: region)
        let elsewhere = try Self.invitation(from: region, to: "10.0.3.10")
        let foreign = try Self.invitation(from: DataDirectory(path: "\(path)/other"))
        try MetadataStore(path: region.metadata).set("address", to: "\(first.address)")
        let answers = try [first, renewed, elsewhere, foreign].map(isRedundant)
        #expect(answers == [true, true, false, false])
    }

    // MARK: - Authentication

    private final class Heard: Sendable { let roles = Mutex<[String?]>([]) }

    /// A storage process trusts every process in the region; a host accepts commands only from the supervisor.
    @Test func `a host and the supervisor authenticate each other`() throws {
        let path = FileManager.default.temporaryDirectory.path + "/host-\(UUID())"
        let (region, place) = (DataDirectory(path: "\(path)/region"), DataDirectory(path: "\(path)/host"))
        defer { try? FileManager.default.removeItem(atPath: path) }
        for directory in [region, place] { try directory.prepare() }
        let (ours, theirs) = (try LocalAuthority(directory: region.tls), try LocalAuthority(directory: region.run))
        let port = try Ports.choose(except: [])
        let address = try #require(MachineAddress(argument: "127.0.0.1:\(port)"))
        let invitation = try Invitation(zone: "b", address: address, ours)
        try ConfigurationFile.save(invitation, to: "\(region.run)/b.json")
        #expect(try Invitation.load("\(region.run)/b.json") == invitation)

        let heard = Heard()
        let context = try #require(try TLSContext(try invitation.install(in: place)))
        let server = try AdminServer(at: address, context, peer: HostLine.supervisor) { request, _ in
            heard.roles.withLock { $0.append(request.role) }
            return AdminReply(ok: true, note: "done")
        }
        defer { server.stop() }

        func ask(as identity: LocalAuthority.Identity, zone: String = "b") throws -> String? {
            let security = TransportSecurity.mutual(
                certificateFile: identity.certificate, keyFile: identity.key,
                authorityFile: "\(region.tls)/authority.pem")
            let line = HostLine(
                HostRecord(zone: zone, address: address), try #require(try TLSContext(security)), from: region,
                in: Term(number: 1, holder: "10.0.1.10:14500"))
            return try AdminClient(line, role: "storage-b").send(AdminRequest(.status), timeoutSeconds: 10).note
        }
        let supervisor = try ours.identity(role: HostLine.supervisor, hosts: [])
        #expect(try ask(as: supervisor) == "done")
        for stranger in [
            try ours.identity(role: "storage-a", hosts: []), try ours.identity(role: "host-c", hosts: []),
            try ours.serverIdentity(role: HostLine.supervisor, hosts: []),
            try theirs.identity(role: HostLine.supervisor, hosts: []),
        ] {
            #expect(throws: RegionError.self) { try ask(as: stranger) }
        }
        // The host presents a certificate for a different zone than expected.
        #expect(throws: RegionError.self) { try ask(as: supervisor, zone: "c") }
        #expect(heard.roles.withLock { $0 } == ["storage-b"])
    }
}
