// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import SQLClient

/// The Data API: runs SQL received over HTTP on a cluster's writer, with the credentials in a secret.
///
/// It behaves like AWS's Data API for provisioned clusters:
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/data-api.html>.
struct DataAPIService: AWSService {
    private static let statementLengthMax = 65_536
    /// MariaDB needs a copy of a value for each placeholder, so a small request could fill the memory.
    private static let valueBytesMax = 16 << 20
    private static let batchValuesMax = 1_000_000

    /// The server and login that a call resolves to.
    private struct Target: Sendable {
        let engine: EngineKind
        let server: SQLServer
        let login: SQLLogin
        let owner: DataAPISessions.Owner
    }

    let model = ServiceModel.rdsData
    let keeper: StateKeeper
    let account: Account
    let box: SecretBox
    /// The path of the region's CA certificate.
    let authority: String
    let sessions = DataAPISessions()

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        do {
            switch operation {
            case "ExecuteStatement": return try await execute(input)
            case "BatchExecuteStatement": return try await executeBatch(input)
            case "BeginTransaction": return try await begin(input)
            case "CommitTransaction": return try await finish(input, commits: true)
            case "RollbackTransaction": return try await finish(input, commits: false)
            default:
                throw fault("BadRequestException", "\(operation) is not supported. Use ExecuteStatement.")
            }
        } catch let failure as SQLFailure {
            throw told(failure)
        }
    }

    private func told(_ failure: SQLFailure) -> AWSError {
        switch failure {
        case .refused(let text, isSyntax: _): fault("DatabaseErrorException", text)
        case .unsupported(let what):
            fault("UnsupportedResultException", "The result contains \(what).")
        case .tooLarge:
            fault(
                "UnsupportedResultException",
                "The result exceeds the size limit 1 MB (10 MB as JSON). Ask for fewer rows at a time. "
                    + "Outside a transaction, the statement may have taken effect. A transaction may have ended.")
        case .disconnected(let reason): fault("DatabaseUnavailableException", "The writer is not available: \(reason).")
        }
    }

    // MARK: - Operations

    private func execute(_ input: Input) async throws -> AWSValue {
        let format = try format(input)
        let sql = try sql(input)
        let target = try target(input)
        let statement = NamedStatement(sql, for: target.engine)
        let values = try self.values(input.raw("parameters"), of: statement)
        let hasColumns = input.boolean("includeResultMetadata") == true && !format.isJSON
        let result = try await run(input, on: target, continues: input.boolean("continueAfterTimeout") ?? false) {
            try run(statement, values, bytesMax: format.bytesMax, hasColumns: hasColumns, in: $0)
        }
        var answer: [String: AWSValue] = ["numberOfRecordsUpdated": .integer(result.updated)]
        guard let rows = result.rows else {
            answer["generatedFields"] = Self.generated(result)
            return .structure(answer)
        }
        if format.isJSON {
            answer["formattedRecords"] = .string(try format.json(rows, result.labels))
        } else {
            answer["records"] = .list(try rows.map { row in AWSValue.list(try row.map { try format.field($0) }) })
        }
        if let columns = result.columns { answer["columnMetadata"] = .list(columns.map { format.column($0) }) }
        return .structure(answer)
    }

    /// If the call names no transaction, the batch runs atomically in its own.
    private func executeBatch(_ input: Input) async throws -> AWSValue {
        let sql = try sql(input)
        let target = try target(input)
        let statement = NamedStatement(sql, for: target.engine)
        let given = input.raw("parameterSets")?.list ?? []
        guard given.count * statement.names.count <= Self.batchValuesMax else {
            throw fault("ValidationException", "The batch fills more than \(Self.batchValuesMax) placeholders.")
        }
        let sets = try given.map { try values($0, of: statement) }
        guard !sets.isEmpty else { return ["updateResults": []] }
        let isAlone = !input.has("transactionId")
        let bytesMax = DataAPIFormat().bytesMax
        let results = try await run(input, on: target) { session in
            if isAlone { try session.begin() }
            let results = try sets.map { values -> AWSValue in
                // Rows are dropped at once: the limit on their size is per statement, and their types do not matter.
                do {
                    return Self.generated(
                        try run(statement, values, bytesMax: bytesMax, hasColumns: false, in: session))
                } catch SQLFailure.unsupported { return [] }
            }
            if isAlone { _ = try session.finish(commits: true) }
            return results
        }
        return ["updateResults": .list(results.map { ["generatedFields": $0] })]
    }

    private func begin(_ input: Input) async throws -> AWSValue {
        try refuseSchema(input)
        let target = try target(input)
        let owner = DataAPISessions.Owner(
            cluster: target.owner.cluster, secret: target.owner.secret, database: target.login.database)
        let id = try await sessions.begin(for: owner) {
            let session = try target.server.logIn(target.login)
            try session.begin()
            return session
        }
        return ["transactionId": .string(id)]
    }

    private func finish(_ input: Input, commits: Bool) async throws -> AWSValue {
        let target = try target(input)
        let isCommitted = try await sessions.run(
            in: input.string("transactionId") ?? "", of: target.owner, isLast: true
        ) { try $0.finish(commits: commits) }
        return ["transactionStatus": isCommitted ? "Transaction Committed" : "Rollback Complete"]
    }

    private static func generated(_ result: SQLResult) -> AWSValue {
        guard let number = result.generated else { return [] }
        return [Int64(exactly: number).map { ["longValue": .integer($0)] } ?? ["stringValue": .string("\(number)")]]
    }

    // MARK: - Statements

    /// Runs `body` in the call's transaction, or otherwise in a dedicated session.
    private func run<Answer: Sendable>(
        _ input: Input, on target: Target, continues: Bool = false,
        _ body: @escaping @Sendable (any SQLSession) throws -> Answer
    ) async throws -> Answer {
        if let transaction = input.string("transactionId") {
            return try await sessions.run(in: transaction, of: target.owner, continues: continues, body)
        }
        return try await sessions.run(in: { try target.server.logIn(target.login) }, continues: continues, body)
    }

    private func run(
        _ statement: NamedStatement, _ values: [SQLParameter], bytesMax: Int, hasColumns: Bool,
        in session: any SQLSession
    ) throws -> SQLResult {
        do {
            return try session.run(statement.text, values, bytesMax: bytesMax, hasColumns: hasColumns)
        } catch SQLFailure.refused(let text, isSyntax: true) where statement.isSeveral {
            throw fault("ValidationException", "Multistatements aren't supported. Engine error: \(text)")
        }
    }

    private func sql(_ input: Input) throws -> String {
        try refuseSchema(input)
        let sql = input.string("sql") ?? ""
        guard sql.contains(where: { !$0.isWhitespace }) else {
            throw fault("ValidationException", "The sql parameter must contain a statement.")
        }
        guard sql.unicodeScalars.count <= Self.statementLengthMax else {
            throw fault(
                "ValidationException",
                "Number of characters in SQLStatement is longer than \(Self.statementLengthMax)")
        }
        return sql
    }

    private func refuseSchema(_ input: Input) throws {
        guard !input.has("schema") else {
            throw fault("ValidationException", "The schema parameter isn't supported. Specify it in the statement.")
        }
    }

    /// The values of a statement's placeholders, from a list of `SqlParameter`.
    private func values(_ parameters: AWSValue?, of statement: NamedStatement) throws -> [SQLParameter] {
        guard statement.names.isEmpty || !statement.hasOwnPlaceholder else {
            throw fault("ValidationException", "The statement contains a $ placeholder: use :name throughout.")
        }
        var given: [String: SQLParameter] = [:]
        for parameter in parameters?.list ?? [] {
            let name = parameter["name"]?.string ?? ""
            let value = try DataAPIFormat.parameter(parameter)
            guard given.updateValue(value, forKey: name) == nil else {
                throw fault("ValidationException", "Duplicate parameter \(name)")
            }
        }
        var bytes = 0
        return try statement.names.map { name in
            guard let value = given[name] else {
                throw fault("ValidationException", "Cannot find parameter: \(name)")
            }
            bytes += value.size
            guard bytes <= Self.valueBytesMax else {
                throw fault("ValidationException", "The parameters exceed 16 MiB, counting each use of one.")
            }
            return value
        }
    }

    private func format(_ input: Input) throws -> DataAPIFormat {
        let options = input.structure("resultSetOptions")
        var format = DataAPIFormat()
        format.isJSON = try choice(input, "formatRecordsAs", "NONE", "JSON")
        format.roundsDecimals = try choice(options, "decimalReturnType", "STRING", "DOUBLE_OR_LONG")
        format.hasLongsAsText = try choice(options, "longReturnType", "LONG", "STRING")
        return format
    }

    /// Whether a member is set to `other` rather than to its default, `usual`.
    private func choice(_ input: Input?, _ name: String, _ usual: String, _ other: String) throws -> Bool {
        guard let value = input?.string(name), value != usual else { return false }
        guard value == other else {
            throw fault("ValidationException", "The value of \(name) must be \(usual) or \(other).")
        }
        return true
    }

    // MARK: - Clusters and secrets

    private func target(_ input: Input) throws -> Target {
        let state = keeper.state
        let cluster = try cluster(input.string("resourceArn") ?? "", in: state)
        let name = input.string("secretArn") ?? ""
        guard let secret = state.secret(name, account), secret.deletion == nil else {
            throw fault("SecretsErrorException", "Secrets Manager can't find the secret \(name.prefix(200)).")
        }
        guard let user = SecretLogin(secret, box, account) else {
            throw fault(
                "InvalidSecretException",
                "The value of the secret \(secret.id) must be a JSON object with username and password.")
        }
        let database = input.nonEmpty("database")
        // A NUL would end the name in the login message, and what follows could name another user.
        guard !(user.username + (database ?? "")).utf8.contains(0) else {
            throw fault("ValidationException", "The names of the database and the user must not contain NUL.")
        }
        let standard = cluster.databaseName ?? (cluster.engine == .postgres ? "postgres" : nil)
        return Target(
            engine: cluster.engine,
            server: SQLServer(
                engine: cluster.engine, host: cluster.localHost ?? cluster.host, port: cluster.port,
                authority: authority),
            login: SQLLogin(user: user.username, password: user.password, database: database ?? standard),
            owner: DataAPISessions.Owner(cluster: cluster.resourceID, secret: secret.arn(account), database: database))
    }

    private func cluster(_ arn: String, in state: DesiredState) throws -> ClusterRecord {
        let found = state.clusters.values.first { account.arn(.cluster, $0.id) == arn }
        guard let found, found.hasHTTPEndpoint == true, found.status != .deleting else {
            throw fault(
                "HttpEndpointNotEnabledException",
                "HttpEndpoint is not enabled for resource \(arn.prefix(200)). Enable it with EnableHttpEndpoint.")
        }
        guard !state.members(of: found.id).isEmpty else {
            throw fault("DatabaseNotFoundException", "The DB cluster \(found.id) doesn't have a DB instance.")
        }
        guard !found.host.isEmpty, ![.creating, .starting, .stopping, .stopped].contains(found.status) else {
            throw fault(
                "InvalidResourceStateException",
                "The DB cluster \(found.id) is \(found.status.rawValue). Retry when it is available.")
        }
        return found
    }
}

// MARK: - Authorization

extension DataAPIService {
    /// The cluster and the secret. The caller acts as the secret's database user, and so must be allowed to read it.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        let state = keeper.state
        let arn = input.string("resourceArn") ?? ""
        let cluster = state.clusters.values.first { account.arn(.cluster, $0.id) == arn }
        var secret = CallResource(secret: input.string("secretArn") ?? "", in: state, of: account)
        secret.action = "secretsmanager:GetSecretValue"
        return [CallResource(arn: arn, tags: cluster?.tags ?? []), secret]
    }
}
