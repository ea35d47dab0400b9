// swift-tools-version: 6.2
// SPDX-License-Identifier: Apache-2.0

import PackageDescription

/// Settings shared by every Swift target except the tests: warnings are errors, and imports must be explicit.
let house: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .treatAllWarnings(as: .error),
]

/// For targets on the path of every commit or proxy request, and for the simulator. Exclusive access is checked at run
/// time only in debug builds, because the checks were a fifth of a request's instructions. Small `public` declarations
/// may be inlined into other targets (`package` ones never are).
let hotPath: [SwiftSetting] =
    house + [
        .unsafeFlags(["-enforce-exclusivity=unchecked", "-cross-module-optimization"], .when(configuration: .release))
    ]

/// For the large management targets, which mostly wait. Optimizing them for size shortens compilation.
let management: [SwiftSetting] = house + [.unsafeFlags(["-Osize"], .when(configuration: .release))]

let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
let nioEmbedded = Target.Dependency.product(name: "NIOEmbedded", package: "swift-nio")
let nioSSL = Target.Dependency.product(name: "NIOSSL", package: "swift-nio-ssl")
let crypto = Target.Dependency.product(name: "Crypto", package: "swift-crypto")
let cryptoExtras = Target.Dependency.product(name: "CryptoExtras", package: "swift-crypto")
let x509 = Target.Dependency.product(name: "X509", package: "swift-certificates")
let asn1 = Target.Dependency.product(name: "SwiftASN1", package: "swift-asn1")
let arguments = Target.Dependency.product(name: "ArgumentParser", package: "swift-argument-parser")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let memoryLogging = Target.Dependency.product(name: "InMemoryLogging", package: "swift-log")
let metrics = Target.Dependency.product(name: "CoreMetrics", package: "swift-metrics")
let yams = Target.Dependency.product(name: "Yams", package: "Yams")
let nioHTTP1 = Target.Dependency.product(name: "NIOHTTP1", package: "swift-nio")
let nioLocks = Target.Dependency.product(name: "NIOConcurrencyHelpers", package: "swift-nio")
let hummingbird = Target.Dependency.product(name: "Hummingbird", package: "hummingbird")
let hummingbirdCore = Target.Dependency.product(name: "HummingbirdCore", package: "hummingbird")
let hummingbirdTLS = Target.Dependency.product(name: "HummingbirdTLS", package: "hummingbird")
let serviceLifecycle = Target.Dependency.product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
let httpTypes = Target.Dependency.product(name: "HTTPTypes", package: "swift-http-types")
let httpClient = Target.Dependency.product(name: "AsyncHTTPClient", package: "async-http-client")
let nioFoundation = Target.Dependency.product(name: "NIOFoundationCompat", package: "swift-nio")
let grdb = Target.Dependency.product(name: "GRDB", package: "GRDB.swift")

/// Dependencies point only upwards in this list: vocabulary, codecs, state machines, services, programs.
let package = Package(
    name: "borealis",
    products: [
        .executable(name: "borealis", targets: ["borealis"]),
        .executable(name: "simulate", targets: ["simulate"]),
        .executable(name: "codecprobe", targets: ["codecprobe"]),
        .executable(name: "fuzz", targets: ["fuzz"]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
        .package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"),
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.1"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.7.4"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/groue/GRDB.swift", from: "7.10.0"),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
        // Neither of its two traits is needed. SwiftPM 6.3 passes them to the compiler in an order that varies between
        // build plans, and each change would recompile Hummingbird and then the control plane.
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
    ],
    targets: [
        // Thin C helpers: CRC32C, futex, spawn, gzip, and the ring's ABI.
        .target(name: "CBorealis", cSettings: [.unsafeFlags(["-O2"])], linkerSettings: [.linkedLibrary("z")]),
        .systemLibrary(name: "CLZ4", providers: [.apt(["liblz4-dev"])]),
        .systemLibrary(name: "COpenSSL", providers: [.apt(["libssl-dev"])]),
        .target(name: "Locks", dependencies: [nioLocks], swiftSettings: hotPath),
        .target(name: "Threads", dependencies: ["CBorealis"], swiftSettings: house),
        .target(name: "Files", swiftSettings: house),
        // Vocabulary.
        .target(name: "VolumeModel", swiftSettings: hotPath),
        .target(name: "NetworkModel", swiftSettings: house),
        .target(name: "ClientText", swiftSettings: hotPath),
        // Codecs: bytes to values and back.
        .target(name: "LogWire", dependencies: ["CBorealis", "VolumeModel", nioCore], swiftSettings: hotPath),
        .target(name: "PostgresWire", dependencies: ["ClientText", nioCore, crypto], swiftSettings: hotPath),
        .target(
            name: "MySQLWire", dependencies: ["ClientText", nioCore, crypto, cryptoExtras], swiftSettings: hotPath),
        .target(name: "AWSProtocol", dependencies: ["NetworkModel", "ClientText", crypto], swiftSettings: house),
        // State machines without I/O, and the codec for their messages.
        .target(name: "SegmentCore", dependencies: ["VolumeModel"], swiftSettings: hotPath),
        .target(
            name: "StorageWire", dependencies: ["VolumeModel", "SegmentCore", "LogWire", nioCore],
            swiftSettings: hotPath),
        .target(name: "QuorumCore", dependencies: ["VolumeModel", "SegmentCore"], swiftSettings: hotPath),
        .target(name: "LayerCore", dependencies: ["VolumeModel", "LogWire", "Locks", nioCore], swiftSettings: hotPath),
        .target(name: "NamespaceCore", dependencies: ["VolumeModel", "LogWire", nioCore], swiftSettings: hotPath),
        .target(
            name: "ProxyCore", dependencies: ["PostgresWire", "MySQLWire", "ClientText", nioCore],
            swiftSettings: hotPath),
        // Sockets, files, processes.
        .target(name: "Accepting", dependencies: ["Files", nioCore], swiftSettings: house),
        .target(
            name: "Proxy",
            dependencies: [
                "ProxyCore", "PostgresWire", "MySQLWire", "NetworkModel", "ClientText", "Accepting", crypto, nioCore,
                nioPosix, nioLocks, nioSSL, nioHTTP1, logging, metrics, yams,
            ], swiftSettings: hotPath),
        .target(
            name: "Keyring", dependencies: ["VolumeModel", "CLZ4", "COpenSSL", "Files", crypto, nioCore],
            swiftSettings: hotPath),
        .target(
            name: "LayerStore",
            dependencies: [
                "LayerCore", "NamespaceCore", "LogWire", "Keyring", "VolumeModel", "Locks", "CBorealis", "Files",
                nioCore,
            ],
            swiftSettings: hotPath),
        .target(
            name: "StorageNode",
            dependencies: [
                "SegmentCore", "LayerCore", "LayerStore", "NamespaceCore", "LogWire", "StorageWire", "Keyring",
                "VolumeModel", "Locks", "Threads", "CBorealis", "COpenSSL", "Files", nioCore, logging,
            ], swiftSettings: hotPath),
        .target(
            name: "VolumeDriver",
            dependencies: [
                "QuorumCore", "SegmentCore", "NamespaceCore", "LogWire", "StorageWire", "StorageNode", "LayerCore",
                "LayerStore", "Keyring", "VolumeModel", "Locks", "Threads", "CBorealis", "Files", nioCore, logging,
            ], swiftSettings: hotPath),
        .target(
            name: "ObjectStore",
            dependencies: ["AWSProtocol", "ClientText", "Files", httpClient, crypto, nioCore, nioFoundation, nioHTTP1],
            swiftSettings: house),
        .target(
            name: "Backup",
            dependencies: [
                "ObjectStore", "VolumeDriver", "LayerStore", "LayerCore", "NamespaceCore", "Keyring", "VolumeModel",
                "CBorealis", "Files", crypto, nioCore, nioFoundation,
            ], swiftSettings: house),
        .target(
            name: "Engines",
            dependencies: [
                "MySQLWire", "PostgresWire", "CBorealis", "COpenSSL", "Files", "ClientText", nioCore, crypto, logging,
            ],
            swiftSettings: management),
        .target(
            name: "Endpoints", dependencies: ["NetworkModel", "Accepting", "CBorealis", nioCore, nioPosix, logging],
            swiftSettings: house),
        .target(
            name: "Region",
            dependencies: [
                "AWSProtocol", "Backup", "ObjectStore", "Endpoints", "Engines", "StorageNode", "VolumeDriver",
                "NamespaceCore", "LogWire", "Keyring", "ProxyCore", "VolumeModel", "NetworkModel", "CBorealis",
                "ClientText", "Files", "Threads", nioCore, x509, asn1, crypto, grdb, logging,
            ], swiftSettings: management),
        .target(
            name: "SQLClient",
            dependencies: ["ProxyCore", "PostgresWire", "MySQLWire", "ClientText", "Engines", nioCore],
            swiftSettings: house),
        .target(
            name: "ControlPlane",
            dependencies: [
                "AWSProtocol", "Engines", "Keyring", "NetworkModel", "MySQLWire", "PostgresWire", "ProxyCore",
                "SQLClient", "Files", "Threads", "ClientText", "Accepting", "CBorealis", hummingbird, hummingbirdCore,
                hummingbirdTLS, serviceLifecycle, httpTypes, httpClient, grdb, crypto, nioCore, nioPosix, nioHTTP1,
                nioSSL, logging,
            ], swiftSettings: management),
        // Programs.
        .executableTarget(
            name: "borealis",
            dependencies: [
                "Region", "Proxy", "ControlPlane", "Endpoints", "Engines", "StorageNode", "Keyring", "NetworkModel",
                "VolumeModel", "Files", "Threads", arguments, logging, metrics, nioCore,
            ],
            swiftSettings: management,
            // Code can be mapped on huge pages only if its address and its offset in the file are aligned alike.
            linkerSettings: [.unsafeFlags(["-Xlinker", "-zmax-page-size=0x200000"])]),
        .target(
            name: "SimulationKit",
            dependencies: ["QuorumCore", "SegmentCore", "LayerCore", "LogWire", "VolumeModel", "CBorealis", nioCore],
            swiftSettings: hotPath),
        // The codecs as a filter program, which tests compare with botocore's.
        .executableTarget(name: "codecprobe", dependencies: ["AWSProtocol"], swiftSettings: house),
        .executableTarget(name: "simulate", dependencies: ["SimulationKit", arguments], swiftSettings: house),
        .target(
            name: "FuzzKit",
            dependencies: ["ProxyCore", "PostgresWire", "MySQLWire", "ClientText", "SimulationKit", nioCore],
            swiftSettings: house),
        .executableTarget(name: "fuzz", dependencies: ["FuzzKit", arguments], swiftSettings: house),
        // Tests.
        .testTarget(name: "LogWireTests", dependencies: ["LogWire", "VolumeModel", "CBorealis", nioCore]),
        .testTarget(name: "NetworkModelTests", dependencies: ["NetworkModel"]),
        .testTarget(name: "AWSProtocolTests", dependencies: ["AWSProtocol", crypto]),
        .testTarget(name: "ObjectStoreTests", dependencies: ["ObjectStore", nioCore, nioHTTP1, nioPosix]),
        .testTarget(
            name: "BackupTests", dependencies: ["Backup", "Files", "Keyring", "LayerCore", "VolumeModel", crypto]),
        .testTarget(name: "SQLClientTests", dependencies: ["SQLClient", "Engines", "MySQLWire", nioCore]),
        .testTarget(
            name: "ControlPlaneTests",
            dependencies: [
                "ControlPlane", "AWSProtocol", "ClientText", "Engines", "Keyring", "NetworkModel", "SQLClient", crypto,
                logging,
            ]),
        .testTarget(
            name: "EndpointsTests",
            dependencies: ["Endpoints", "NetworkModel", "CBorealis", nioCore, nioEmbedded, nioPosix, logging]),
        .testTarget(name: "SegmentCoreTests", dependencies: ["SegmentCore", "VolumeModel"]),
        .testTarget(name: "QuorumCoreTests", dependencies: ["QuorumCore", "SegmentCore", "VolumeModel"]),
        .testTarget(name: "PostgresWireTests", dependencies: ["PostgresWire", "ClientText", nioCore]),
        .testTarget(name: "MySQLWireTests", dependencies: ["MySQLWire", crypto, nioCore]),
        .testTarget(
            name: "ProxyCoreTests",
            dependencies: ["ProxyCore", "PostgresWire", "MySQLWire", "FuzzKit", "SimulationKit", "ClientText", nioCore]),
        .testTarget(name: "ProxyTests", dependencies: ["Proxy", "ProxyCore", "NetworkModel", "SimulationKit"]),
        .testTarget(name: "SimulationKitTests", dependencies: ["SimulationKit"]),
        .testTarget(name: "KeyringTests", dependencies: ["Keyring", "Files", crypto, nioCore]),
        .testTarget(
            name: "NamespaceCoreTests",
            dependencies: ["LogWire", "NamespaceCore", "SimulationKit", "VolumeModel", nioCore]),
        .testTarget(name: "LayerCoreTests", dependencies: ["LayerCore", "VolumeModel"]),
        .testTarget(
            name: "LayerStoreTests",
            dependencies: [
                "CBorealis", "Keyring", "LayerCore", "LayerStore", "LogWire", "NamespaceCore", "VolumeModel", crypto,
                nioCore,
            ]),
        .testTarget(name: "EnginesTests", dependencies: ["Engines", "MySQLWire"]),
        .testTarget(
            name: "RegionTests",
            dependencies: [
                "CBorealis", "COpenSSL", "ClientText", "Engines", "Keyring", "NetworkModel", "Region", "StorageNode",
                "VolumeDriver", "VolumeModel", "Files", "Threads", crypto, memoryLogging, logging, x509,
            ]),
        // The driver's tests run real storage nodes, so the two share a target and its fixtures.
        .testTarget(
            name: "VolumeTests",
            dependencies: [
                "Backup", "CBorealis", "Keyring", "LayerCore", "LayerStore", "LogWire", "NamespaceCore", "ObjectStore",
                "SegmentCore", "StorageNode", "StorageWire", "VolumeDriver", "VolumeModel", "Files", "Threads", crypto,
                memoryLogging, logging, nioCore,
            ]),
    ]
)

// Tests run once, so optimizing them costs more time than it saves, except for those that flip every bit.
for target in package.targets where target.type == .test && target.name != "LayerStoreTests" {
    target.swiftSettings = [.unsafeFlags(["-Onone"])]
}
