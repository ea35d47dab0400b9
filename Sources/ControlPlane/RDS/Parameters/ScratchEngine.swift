// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc

/// A throwaway engine in an empty directory, with networking off. It reports the parameter catalog before there is a
/// cluster to query. Takes a second or two.
struct ScratchEngine {
    private static let patience: Duration = .seconds(60)

    let offer: EngineOffer

    /// Blocks until the engine has answered and exited.
    func parameterCatalog() throws -> ParameterCatalogRecord {
        if offer.isMySQL { return try MySQLOptions.catalog(of: offer) }
        let account = getuid() == 0 ? try EngineAccount(named: offer.kind.standardAccount, for: offer.kind) : nil
        let base = try makeBase(for: account)
        defer { try? FileManager.default.removeItem(atPath: base) }
        // The engine owns this directory, so any file in it may have been replaced with a link.
        let directory = "\(base)/engine"
        try makeDirectory(directory, for: account)
        defer { EngineFile.removeDirectory(directory, of: account) }
        let question = CatalogQuestion(kind: offer.kind)
        let statements = "\(base)/statements"
        try Data(self.statements(question.sql.replacing("\n", with: " "), directory).utf8)
            .write(to: URL(fileURLWithPath: statements))
        chmod(statements, 0o644)
        switch offer.kind {
        case .postgres: try runPostgres(statements, in: directory, account)
        case .mariadb: try runMaria(statements, in: directory, account)
        }
        let rows = Self.text(Self.answer(directory)).split(separator: "\n").map {
            $0.split(separator: "\t", omittingEmptySubsequences: false).map(String.init)
        }
        return question.catalog(of: offer, rows)
    }

    private static func answer(_ directory: String) -> String { "\(directory)/answer" }

    private static func text(_ path: String) -> String {
        String(decoding: (try? EngineFile.handle(forReadingAtPath: path)?.readToEnd()) ?? Data(), as: UTF8.self)
    }

    /// One statement per line.
    private func statements(_ sql: String, _ directory: String) -> String {
        switch offer.kind {
        case .postgres: "COPY (\(sql)) TO '\(Self.answer(directory))';\n"
        case .mariadb: "\(sql) INTO OUTFILE '\(Self.answer(directory))';\nSHUTDOWN;\n"
        }
    }

    /// PostgreSQL's single-user mode reads statements from its input.
    private func runPostgres(_ statements: String, in directory: String, _ account: EngineAccount?) throws {
        let data = "\(directory)/data"
        try run(
            "\(offer.binaries)/initdb",
            ["--pgdata", data, "--no-sync", "--auth", "trust", "--locale", "C.UTF-8", "--no-instructions"], directory,
            account)
        try run(
            "/bin/sh",
            ["-c", "exec \"$0\" --single -D \"$1\" postgres <\"$2\"", "\(offer.binaries)/postgres", data, statements],
            directory, account)
    }

    /// MariaDB runs the statements in its init file. The last one shuts it down.
    private func runMaria(_ statements: String, in directory: String, _ account: EngineAccount?) throws {
        let server = try EngineOffer.server(of: offer.kind, binaries: offer.binaries)
        let base =
            ["/usr/sbin", "/usr/bin"].contains { server.hasPrefix($0 + "/") }
            ? [] : ["--basedir=\((offer.binaries as NSString).deletingLastPathComponent)"]
        try run(
            server,
            ["--no-defaults"] + base + [
                "--skip-grant-tables", "--skip-networking", "--skip-log-bin", "--innodb-log-file-size=4M",
                "--socket=\(directory)/socket", "--pid-file=\(directory)/pid", "--datadir=\(directory)",
                "--tmpdir=\(directory)", "--init-file=\(statements)",
            ], directory, account)
    }

    // MARK: - Files and processes

    private func makeBase(for account: EngineAccount?) throws -> String {
        let usual = NSTemporaryDirectory()
        let base = account?.obstacle(on: usual) == nil ? usual : "/tmp"
        var template = Array("\(base)/borealis-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else {
            throw ControlError(
                "cannot create a temporary directory: \(Errno.text(errno))", remedy: "check $TMPDIR")
        }
        let path = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        chmod(path, 0o711)
        return path
    }

    private func makeDirectory(_ path: String, for account: EngineAccount?) throws {
        guard mkdir(path, 0o700) == 0, account.map({ chown(path, uid_t($0.uid), gid_t($0.gid)) }) ?? 0 == 0 else {
            throw ControlError("cannot create \(path): \(Errno.text(errno))", remedy: "check $TMPDIR")
        }
    }

    private func run(_ program: String, _ arguments: [String], _ directory: String, _ account: EngineAccount?) throws {
        var launch = Launch(
            path: program, arguments: arguments,
            environment: [
                "PATH": "\(offer.binaries):/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8", "HOME": directory,
            ])
        launch.environment["LD_PRELOAD"] = offer.shim
        launch.directory = directory
        launch.account = account
        launch.outputFile = "\(directory)/log"
        let process = try ChildProcess.spawn(launch)
        let end = ContinuousClock.now + Self.patience
        while process.poll() == nil {
            if ContinuousClock.now > end { process.signal(SIGKILL) }
            usleep(10_000)
        }
        guard process.wait() == .code(0) else {
            let log = Self.text("\(directory)/log")
            let last = log.split(separator: "\n").last.map(String.init) ?? "it printed nothing"
            throw ControlError("\(program) ended with \(process.wait()): \(last)", remedy: "reinstall it")
        }
    }
}

/// Gets catalogs from scratch engines. Concurrent requests for a family share one run.
actor ScratchCatalogs {
    private var asked: [String: Task<ParameterCatalogRecord, any Error>] = [:]

    func catalog(of offer: EngineOffer) async throws -> ParameterCatalogRecord {
        if let task = asked[offer.family] { return try await task.value }
        let task = Task { try await Blocking.run { try ScratchEngine(offer: offer).parameterCatalog() } }
        asked[offer.family] = task
        defer { asked[offer.family] = nil }
        return try await task.value
    }
}
