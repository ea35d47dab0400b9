// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Foundation
import Keyring
import Logging

/// The RDS operations over an in-memory state. Requests are carried out only if a test runs the reconciler.
struct ServiceFixture {
    /// A store that can be told to fail after a given number of changes.
    actor MemoryStore: StateStore {
        private struct Refusal: Error {}

        private var documents: [StoreKey: Data] = [:]
        private var rest: Int?

        func refuse(after count: Int?) { rest = count }

        func load() async throws -> [StoredDocument] { documents.map { StoredDocument(key: $0.key, value: $0.value) } }

        func commit(_ changes: [StoreChange]) async throws {
            if let left = rest {
                guard left > 0 else { throw Refusal() }
                rest = left - 1
            }
            for change in changes {
                switch change {
                case .put(let key, let value): documents[key] = value
                case .remove(let key): documents[key] = nil
                }
            }
        }
    }

    actor MemoryKeys: KeyPlane {
        private var keys = MasterKeys(now: .now)

        func answer(_ order: KeyCommand) async throws -> KeyAnswer {
            var next = keys
            let answer = try next.answer(order, now: .now)
            keys = next
            return answer
        }
    }

    static let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

    let store = MemoryStore()
    let keys = MemoryKeys()
    let keeper: StateKeeper
    let service: RDSService
    let ec2: EC2Service
    let callers: Callers
    let iam: IAMService
    private let offers: [EngineOffer]
    private let secrets = SecretBox(key: Data(repeating: 7, count: 32))
    private let account = Account()

    /// - Parameters:
    ///   - postgres: the installed versions, the default first
    ///   - binaries: the directory of an engine's programs
    ///   - plane: the one that the service itself asks
    init(
        postgres: [String] = ["15.14"], binaries: (EngineKind) throws -> String = { _ in "/none" },
        plane: ScriptedPlane = ScriptedPlane()
    ) async throws {
        keeper = try await StateKeeper(store: store)
        offers =
            try postgres.map { EngineOffer(kind: .postgres, version: $0, binaries: try binaries(.postgres)) }
            + [EngineOffer(kind: .mariadb, version: "10.11.11", binaries: try binaries(.mariadb))]
        service = RDSService(
            keeper: keeper, offers: offers, account: account, secrets: secrets,
            logs: InstanceLogs(directory: "/none", plane: ScriptedPlane()),
            authority: CertificateFacts(thumbprint: "", validFrom: 0, validTill: 0), topics: try TopicFile(path: nil),
            keys: keys, plane: plane)
        ec2 = EC2Service(keeper: keeper, account: account)
        callers = Callers(
            keeper: keeper, keys: try AccessKeyFile(AccessKeys.make(endpoint: "http://127.0.0.1")), account: account,
            box: secrets)
        iam = IAMService(callers: callers)
    }

    func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await service.perform(operation, input)
    }

    /// The password in a cluster's secret, or nil if there is no secret or it has no value yet.
    func secretPassword(of cluster: String) throws -> String? {
        let state = keeper.state
        guard let name = state.clusters[cluster]?.masterSecret, let secret = state.secrets[name],
            let version = secret.current
        else { return nil }
        let text = try secrets.open(version.value, context: secret.arn(account))
        return try JSONDecoder().decode([String: String].self, from: Data(text.utf8))["password"]
    }

    // MARK: - Reconciling

    /// Runs a new reconciler until the condition holds.
    func reconcile(_ plane: ScriptedPlane, until isDone: (DesiredState) throws -> Bool) async throws {
        let work = try start(plane)
        defer { work.cancel() }
        while try !isDone(keeper.state) { try await Task.sleep(for: .milliseconds(5)) }
        work.cancel()
        await work.value
    }

    /// Runs a new reconciler for the given time.
    func reconcile(_ plane: ScriptedPlane, for time: Duration) async throws {
        let work = try start(plane)
        try await Task.sleep(for: time)
        work.cancel()
        await work.value
    }

    private func start(_ plane: ScriptedPlane) throws -> Task<Void, Never> {
        let reconciler = Reconciler(
            keeper: keeper, plane: plane, offers: offers, secrets: secrets, account: account,
            callers: callers, crash: CrashPoint(environment: [:]),
            logger: Self.logger)
        return Task { await reconciler.run() }
    }

    // MARK: - Inputs

    static func cluster(_ id: String) -> AWSValue {
        [
            "DBClusterIdentifier": .string(id), "Engine": "aurora-postgresql", "MasterUsername": "app",
            "MasterUserPassword": "long-enough",
        ]
    }

    static func instance(_ id: String, _ cluster: String) -> AWSValue {
        [
            "DBInstanceIdentifier": .string(id), "DBClusterIdentifier": .string(cluster), "Engine": "aurora-postgresql",
            "DBInstanceClass": "db.r6g.large",
        ]
    }

    static func subnetGroup(_ id: String, _ count: Int) -> AWSValue {
        [
            "DBSubnetGroupName": .string(id), "DBSubnetGroupDescription": "d",
            "SubnetIds": AWSValue((0..<count).map { "subnet-\($0)" }),
        ]
    }

    static func parameterGroup(_ noun: String, _ id: String) -> AWSValue {
        .structure([
            "\(noun)Name": .string(id), "DBParameterGroupFamily": "aurora-postgresql15", "Description": "d",
        ])
    }

    static func subscription(_ id: String) -> AWSValue {
        ["SubscriptionName": .string(id), "SnsTopicArn": "arn:aws:sns:us-east-1:123456789012:t"]
    }

    static func proxy(_ id: String) -> AWSValue {
        [
            "DBProxyName": .string(id), "EngineFamily": "POSTGRESQL", "RoleArn": "arn:aws:iam::123456789012:role/any",
            "VpcSubnetIds": ["subnet-1", "subnet-2"],
        ]
    }
}
