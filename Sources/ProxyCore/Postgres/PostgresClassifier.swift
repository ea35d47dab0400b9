// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Reads a PostgreSQL query text and says what it does to the session.
///
/// One pass, no allocation for plain statements. Functions are recognised by name only: a user's function that
/// takes a session lock or sets a parameter is not seen, but a changed parameter that the server reports is (see
/// `PostgresClientSession`). The words looked for in a statement's body are listed in `bodyWord`.
public struct PostgresClassifier {
    /// With this on, `nextval`, `currval` and `lastval` pin, so that sequence functions answer as without a proxy.
    public var pinsSequences = false
    /// `standard_conforming_strings` is off.
    var backslashes = false

    /// The server truncates identifiers to NAMEDATALEN - 1 bytes.
    private static let longestName = 63

    public init(pinsSequences: Bool = false) { self.pinsSequences = pinsSequences }

    public func classify(_ text: UnsafeRawBufferPointer) -> ScriptEffects {
        var scanner = PostgresScanner(text, backslashes: backslashes)
        var effects: [StatementEffect] = []
        var plain = 0
        while true {
            let token = scanner.next()
            if token == .end { break }
            if token == .symbol(UInt8(ascii: ";")) { continue }
            let effect = statement(&scanner, first: token)
            if effect.isPlain && effects.isEmpty {
                plain += 1
                continue
            }
            while plain > 0 {
                effects.append(StatementEffect(.plain))
                plain -= 1
            }
            effects.append(effect)
        }
        return effects.isEmpty ? .plain : .statements(effects)
    }

    public func classify(_ text: String) -> ScriptEffects {
        var copy = text
        return copy.withUTF8 { classify(UnsafeRawBufferPointer($0)) }
    }

    /// The effect on custom parameters of a fragment that may begin with `SET` or `set_config`.
    func setting(at fragment: UnsafeRawBufferPointer) -> StatementEffect {
        var scanner = PostgresScanner(fragment, backslashes: backslashes)
        var effect = StatementEffect(.plain)
        guard scanner.next() == .word else { return effect }
        if Self.isKeyword("set_config", scanner) {
            // The function's name may be quoted.
            let arguments = fragment[scanner.index...].drop { $0 == UInt8(ascii: "\"") }
            setConfig(PostgresScanner(.init(rebasing: arguments), backslashes: backslashes), &effect)
        } else if Self.isKeyword("set", scanner) {
            var token = scanner.next()
            if Self.isKeyword("session", scanner) { token = scanner.next() }
            guard token == .word || token == .quotedName else { return effect }
            let name = parameter(&scanner)
            // Without this test, prose such as "set sail. The" would count.
            let isAssigned =
                scanner.next() == .symbol(UInt8(ascii: "=")) || Self.isKeyword("to", scanner)
                || Self.isKeyword("from", scanner)
            if isAssigned { effect.watch(name) }
        }
        return effect
    }

    // MARK: One statement

    /// Reads up to and including the statement's semicolon.
    private func statement(_ scanner: inout PostgresScanner, first: PostgresScanner.Token) -> StatementEffect {
        guard first == .word else { return body(&scanner, StatementEffect(.plain)) }
        let verb = scanner.tokenStart..<scanner.index
        switch scanner.lowercasedFirst(verb.lowerBound) {
        case UInt8(ascii: "s"):
            if scanner.spells(verb, "select") { return body(&scanner, StatementEffect(.plain)) }
            if scanner.spells(verb, "set") { return set(&scanner) }
            if scanner.spells(verb, "start") || scanner.spells(verb, "savepoint") {
                return finish(&scanner, .transactionControl)
            }
        case UInt8(ascii: "r"):
            if scanner.spells(verb, "reset") { return reset(&scanner) }
            if scanner.spells(verb, "rollback") { return transactionEnd(&scanner, .rollback) }
            if scanner.spells(verb, "release") { return finish(&scanner, .transactionControl) }
        case UInt8(ascii: "b"):
            if scanner.spells(verb, "begin") { return finish(&scanner, .transactionControl) }
        case UInt8(ascii: "e"):
            if scanner.spells(verb, "end") { return transactionEnd(&scanner, .commit) }
            if scanner.spells(verb, "execute") { return named(&scanner) { .execute(name: $0, at: $1) } }
            if scanner.spells(verb, "explain") { return explain(&scanner) }
        case UInt8(ascii: "c"):
            if scanner.spells(verb, "commit") { return transactionEnd(&scanner, .commit) }
            if scanner.spells(verb, "create") { return create(&scanner) }
            if scanner.spells(verb, "call") {
                return body(&scanner, StatementEffect(.plain, needsAudit: true, changesParsing: true))
            }
            if scanner.spells(verb, "close") { return finish(&scanner, .plain, needsAudit: true) }
        case UInt8(ascii: "a"):
            if scanner.spells(verb, "abort") { return transactionEnd(&scanner, .rollback) }
            if scanner.spells(verb, "alter") { return change(&scanner, needsAudit: false) }
        case UInt8(ascii: "d"):
            if scanner.spells(verb, "delete") { return body(&scanner, StatementEffect(.plain)) }
            if scanner.spells(verb, "discard") { return discard(&scanner) }
            if scanner.spells(verb, "deallocate") { return deallocate(&scanner) }
            if scanner.spells(verb, "declare") { return declare(&scanner) }
            if scanner.spells(verb, "drop") { return change(&scanner, needsAudit: true) }
            if scanner.spells(verb, "do") { return anonymousBlock(&scanner) }
        case UInt8(ascii: "l"):
            if scanner.spells(verb, "listen") { return finish(&scanner, .plain, pins: .listen) }
            if scanner.spells(verb, "load") { return finish(&scanner, .plain, pins: .processState) }
        case UInt8(ascii: "u"):
            if scanner.spells(verb, "unlisten") { return finish(&scanner, .plain, needsAudit: true) }
            if scanner.spells(verb, "update"), Self.isSettingsView(after: scanner) {
                return body(&scanner, StatementEffect(.plain, needsAudit: true, changesParsing: true))
            }
        case UInt8(ascii: "p"):
            if scanner.spells(verb, "prepare") { return prepare(&scanner) }
        default: break
        }
        return body(&scanner, StatementEffect(.plain))
    }

    private static func isSettingsView(after scanner: PostgresScanner) -> Bool {
        var probe = scanner
        func nextIs(_ word: StaticString) -> Bool {
            let quote = probe.next() == .quotedName && probe.index - probe.tokenStart >= 2 ? 1 : 0
            return probe.spells((probe.tokenStart + quote)..<(probe.index - quote), word)
        }
        if !nextIs("only") { probe = scanner }
        let table = probe
        if nextIs("pg_settings") { return true }
        probe = table
        return nextIs("pg_catalog") && nextIs(".") && nextIs("pg_settings")
    }

    /// Skips to the end of the statement without looking at its words.
    private func finish(
        _ scanner: inout PostgresScanner, _ kind: StatementEffect.Kind, pins: PinReasons = [], needsAudit: Bool = false
    ) -> StatementEffect {
        while true {
            let token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { break }
        }
        return StatementEffect(kind, pins: pins, needsAudit: needsAudit)
    }

    /// Scans the rest of a statement and adds the effects of its keywords.
    private func body(_ scanner: inout PostgresScanner, _ start: StatementEffect) -> StatementEffect {
        var effect = start
        var (depth, isSelect) = (0, false)
        while true {
            let previous = scanner.tokenStart..<scanner.index
            if depth == 0, scanner.spells(previous, "select") { isSelect = true }
            let token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { return effect }
            if token == .symbol(UInt8(ascii: "(")) { depth += 1 }
            if token == .symbol(UInt8(ascii: ")")) { depth -= 1 }
            note(token, scanner, &effect)
            guard scanner.spells(scanner.tokenStart..<scanner.index, "into") else { continue }
            // SELECT INTO creates a table, which may be temporary. Its last column may be called insert or merge.
            if isSelect || !scanner.spells(previous, "insert") && !scanner.spells(previous, "merge") {
                (effect.needsAudit, effect.changesSchema) = (true, true)
            }
        }
    }

    /// Adds the effects of the token last read, if it is a name that has any. Query builders quote function names too.
    @inline(__always)
    private func note(_ token: PostgresScanner.Token, _ scanner: PostgresScanner, _ effect: inout StatementEffect) {
        var word = scanner.tokenStart..<scanner.index
        guard word.count >= 6, token == .word || token == .quotedName else { return }
        if token == .quotedName { word = (word.lowerBound + 1)..<(word.upperBound - 1) }
        // c: currval; d: dblink_connect; l: lastval; n: nextval; p: pg_...; s: set_..., setval; u: update
        switch scanner.lowercasedFirst(word.lowerBound) {
        case 0x63, 0x64, 0x6c, 0x6e, 0x70, 0x73, 0x75: bodyWord(scanner, word, &effect)
        default: break
        }
    }

    private func bodyWord(_ scanner: PostgresScanner, _ word: Range<Int>, _ effect: inout StatementEffect) {
        switch word.count {
        case 6 where scanner.spells(word, "update") && Self.isSettingsView(after: scanner):
            (effect.needsAudit, effect.changesParsing) = (true, true)
        case 6 where pinsSequences && scanner.spells(word, "setval"),
            7
        where pinsSequences
            && (scanner.spells(word, "nextval") || scanner.spells(word, "currval") || scanner.spells(word, "lastval")):
            effect.pins.insert(.sequence)
        case 9 where scanner.spells(word, "set_limit"):
            effect.needsAudit = true
            effect.customNames.append("pg_trgm.similarity_threshold")
        case 10 where scanner.spells(word, "set_config"):
            setConfig(scanner, &effect)
        case 14... where scanner.begins(word, "dblink_connect"),
            15 where scanner.spells(word, "pg_backup_start") || scanner.spells(word, "pg_start_backup"),
            35 where scanner.spells(word, "pg_replication_origin_session_setup"):
            effect.pins.insert(.processState)
        case 32... where scanner.begins(word, "pg_c") && scanner.spells(word.suffix(17), "_replication_slot"):
            // The new slot may be temporary.
            effect.pins.insert(.processState)
        case 16...:
            guard scanner.begins(word, "pg_advisory_") || scanner.begins(word, "pg_try_advisory_") else { return }
            if scanner.begins(word, "pg_advisory_unlock") {
                effect.needsAudit = true
            } else if !scanner.begins(word, "pg_advisory_xact") && !scanner.begins(word, "pg_try_advisory_xact") {
                effect.pins.insert(.advisoryLock)
                // A client that did not get the lock will not release it either.
                if scanner.begins(word, "pg_try_") { effect.needsAudit = true }
            }
        default: break
        }
    }

    // MARK: SET and RESET

    /// The scanner is just before the arguments of `set_config`.
    private func setConfig(_ scanner: PostgresScanner, _ effect: inout StatementEffect) {
        effect.needsAudit = true
        let name = PostgresClassifier.constant(behind: scanner)
        if let name { effect.watch(name) }
        // An audit cannot find a custom parameter without its name.
        if name == nil, PostgresClassifier.mayOutlastTransaction(scanner) { effect.pins.insert(.unknownSetting) }
        if name.map(SessionSettings.affectsParsing) ?? true { effect.changesParsing = true }
    }

    private func set(_ scanner: inout PostgresScanner) -> StatementEffect {
        var token = scanner.next()
        if Self.isKeyword("local", scanner) { return setLocal(&scanner) }
        while Self.isKeyword("session", scanner) { token = scanner.next() }
        guard token == .word || token == .quotedName else { return ended(token, &scanner) }
        let start = scanner.tokenStart
        let name = parameter(&scanner)
        if name == "characteristics" { return finish(&scanner, .plain, needsAudit: true) }
        if Self.isTransient(name) { return finish(&scanner, .plain) }
        if name == "authorization" {
            if Self.skip("default", &scanner) { return finish(&scanner, .reset(name: "session_authorization")) }
            return assignment(&scanner, from: start, name: "session_authorization", prefix: "SESSION ")
        }
        token = scanner.next()
        if token == .end || token == .symbol(UInt8(ascii: ";")) { return StatementEffect(.plain) }
        // The name is written with Unicode escapes.
        if token == .symbol(UInt8(ascii: "&")) { return finish(&scanner, .plain, pins: .unknownSetting) }
        if Self.isKeyword("from", scanner) {
            // FROM CURRENT would mean another value on another backend.
            var effect = finish(&scanner, .plain, needsAudit: true)
            effect.watch(name)
            return effect
        }
        // SET x TO DEFAULT is RESET x.
        let afterFirst = scanner.tokenStart..<scanner.index
        var probe = scanner
        var value = probe.next()
        var valueRange = probe.tokenStart..<probe.index
        if !(token == .symbol(UInt8(ascii: "=")) || scanner.spells(afterFirst, "to")
            || scanner.spells(afterFirst, "zone"))
        {
            value = token
            valueRange = afterFirst
        }
        if value == .word,
            scanner.spells(valueRange, "default") || (name == "timezone" && scanner.spells(valueRange, "local"))
        {
            return finish(&scanner, .reset(name: name))
        }
        return assignment(&scanner, from: start, name: name)
    }

    /// Whether the current token is this keyword, and not the prefix of a custom parameter such as `session.user_id`.
    private static func isKeyword(_ word: StaticString, _ scanner: PostgresScanner) -> Bool {
        var probe = scanner
        return scanner.spells(scanner.tokenStart..<scanner.index, word) && probe.next() != .symbol(UInt8(ascii: "."))
    }

    /// Reads the parameter name that starts with the current token, in lower case. The first words of special forms,
    /// such as TIME ZONE, stand for their parameters.
    private func parameter(_ scanner: inout PostgresScanner) -> String {
        var name = String(scanner.name(scanner.tokenStart..<scanner.index).prefix(Self.longestName))
        var probe = scanner
        while probe.next() == .symbol(UInt8(ascii: ".")), [.word, .quotedName].contains(probe.next()) {
            name += "." + probe.name(probe.tokenStart..<probe.index).prefix(Self.longestName)
            scanner = probe
        }
        return switch name {
        case "time": "timezone"
        case "names": "client_encoding"
        case "schema": "search_path"
        case "session": "session_authorization"
        case "xml": "xmloption"
        default: name.lowercasedASCII
        }
    }

    /// Whether a SET must not be replayed: it ends with its transaction, or would repeat random numbers.
    private static func isTransient(_ name: String) -> Bool {
        switch name {
        case "constraints", "seed", "transaction", "transaction_deferrable", "transaction_isolation",
            "transaction_read_only":
            true
        default: false
        }
    }

    /// SET LOCAL ends with the transaction, so there is nothing to replay.
    private func setLocal(_ scanner: inout PostgresScanner) -> StatementEffect {
        let token = scanner.next()
        guard token == .word || token == .quotedName else { return ended(token, &scanner) }
        let name = parameter(&scanner)
        var effect = finish(&scanner, .plain)
        effect.changesParsing = SessionSettings.affectsParsing(name)
        return effect
    }

    private func ended(_ token: PostgresScanner.Token, _ scanner: inout PostgresScanner) -> StatementEffect {
        if token == .end || token == .symbol(UInt8(ascii: ";")) { return StatementEffect(.plain) }
        return finish(&scanner, .plain)
    }

    private func assignment(
        _ scanner: inout PostgresScanner, from start: Int, name: String, prefix: String = ""
    ) -> StatementEffect {
        var end = scanner.index
        while true {
            let token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { break }
            end = scanner.index
        }
        let text = prefix + scanner.string(start..<end)
        return StatementEffect(.set(name: name, assignment: text), pins: name.isASCII ? [] : .unknownSetting)
    }

    private func reset(_ scanner: inout PostgresScanner) -> StatementEffect {
        let token = scanner.next()
        guard token == .word || token == .quotedName else { return ended(token, &scanner) }
        let name = parameter(&scanner)
        return finish(&scanner, name == "all" ? .resetAll : Self.isTransient(name) ? .plain : .reset(name: name))
    }

    // MARK: Other statements with a grammar of interest

    /// COMMIT, ROLLBACK and their synonyms.
    private func transactionEnd(_ scanner: inout PostgresScanner, _ kind: StatementEffect.Kind) -> StatementEffect {
        var effect = StatementEffect(kind)
        while true {
            let token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { return effect }
            guard token == .word else { continue }
            let word = scanner.tokenStart..<scanner.index
            if scanner.spells(word, "to") { return finish(&scanner, .rollbackToSavepoint) }
            // This ends a transaction that no longer belongs to the session.
            if scanner.spells(word, "prepared") { return finish(&scanner, .plain) }
            if scanner.spells(word, "no") { return finish(&scanner, kind) }
            if scanner.spells(word, "chain") { effect.chains = true }
        }
    }

    /// An explained statement may name a prepared statement, and with ANALYZE it runs.
    private func explain(_ scanner: inout PostgresScanner) -> StatementEffect {
        var probe = scanner
        var token = probe.next()
        if token == .symbol(UInt8(ascii: "(")) {
            while ![.end, .symbol(UInt8(ascii: ";")), .symbol(UInt8(ascii: ")"))].contains(token) {
                token = probe.next()
            }
            if token == .symbol(UInt8(ascii: ")")) { token = probe.next() }
        }
        if Self.isKeyword("analyze", probe) || Self.isKeyword("analyse", probe) { token = probe.next() }
        if Self.isKeyword("verbose", probe) { token = probe.next() }
        guard Self.isKeyword("execute", probe) || Self.isKeyword("create", probe) else {
            return body(&scanner, StatementEffect(.plain))
        }
        scanner = probe
        var effect = statement(&scanner, first: token)
        // Releases the pins of a statement that did not run.
        effect.needsAudit = true
        return effect
    }

    /// ALTER or DROP.
    private func change(_ scanner: inout PostgresScanner, needsAudit: Bool) -> StatementEffect {
        var database: String?
        if Self.skip("database", &scanner) {
            _ = Self.skip("if", &scanner) && Self.skip("exists", &scanner)
            database = Self.name(after: scanner)
        }
        var effect = finish(&scanner, .plain, needsAudit: needsAudit)
        effect.changesSchema = true
        effect.vacates = database
        return effect
    }

    /// The identifier that comes next, after an optional equals sign.
    private static func name(after scanner: PostgresScanner) -> String? {
        var probe = scanner
        var token = probe.next()
        if token == .symbol(UInt8(ascii: "=")) { token = probe.next() }
        return token == .word || token == .quotedName ? probe.name(probe.tokenStart..<probe.index) : nil
    }

    private func create(_ scanner: inout PostgresScanner) -> StatementEffect {
        // The search path or a quoted schema can make an object temporary too.
        var effect = StatementEffect(.plain, needsAudit: true)
        effect.changesSchema = true
        var (words, depth) = (0, 0)
        var (isTable, isInModifiers) = (false, true)
        let isDatabase = Self.skip("database", &scanner)
        if isDatabase { effect.vacates = "template1" }
        while true {
            let token = scanner.next()
            // A rule's actions are separated by semicolons, inside parentheses.
            if token == .symbol(UInt8(ascii: "(")) { depth += 1 }
            if token == .symbol(UInt8(ascii: ")")) { depth -= 1 }
            if token == .end || token == .symbol(UInt8(ascii: ";")) && depth <= 0 { return effect }
            guard token == .word else { continue }
            words += 1
            let word = scanner.tokenStart..<scanner.index
            // The longest prefix before the schema name is CREATE UNLOGGED TABLE IF NOT EXISTS.
            if isInModifiers && (scanner.spells(word, "temp") || scanner.spells(word, "temporary"))
                || words <= 6 && scanner.spells(word, "pg_temp")
            {
                effect.pins.insert(.temporaryObject)
                effect.needsAudit = false
            }
            isInModifiers = isInModifiers && ["or", "replace", "global", "local"].contains { scanner.spells(word, $0) }
            // ON COMMIT DROP: gone with the transaction.
            if scanner.spells(word, "commit"), Self.skip("drop", &scanner) { effect.pins = [] }
            // A function's body may be several statements only inside quotes or BEGIN ATOMIC.
            if scanner.spells(word, "begin"), Self.skip("atomic", &scanner) { return atomicBody(&scanner, effect) }
            if isDatabase, scanner.spells(word, "template") { effect.vacates = Self.name(after: scanner) }
            if words <= 3, scanner.spells(word, "table") { isTable = true }
            guard isTable, depth == 0, scanner.spells(word, "as") else { continue }
            guard Self.skip("execute", &scanner) else { return body(&scanner, effect) }
            var execution = named(&scanner) { .execute(name: $0, at: $1) }
            execution.include(effect)
            return execution
        }
    }

    /// Reads the next token if it is this keyword.
    private static func skip(_ word: StaticString, _ scanner: inout PostgresScanner) -> Bool {
        var probe = scanner
        guard probe.next() == .word, isKeyword(word, probe) else { return false }
        scanner = probe
        return true
    }

    private func atomicBody(_ scanner: inout PostgresScanner, _ effect: StatementEffect) -> StatementEffect {
        var depth = 1
        while true {
            let token = scanner.next()
            if token == .end { return effect }
            if token == .symbol(UInt8(ascii: ";")), depth <= 0 { return effect }
            guard token == .word else { continue }
            let word = scanner.tokenStart..<scanner.index
            if scanner.spells(word, "case") { depth += 1 }
            if scanner.spells(word, "end") { depth -= 1 }
        }
    }

    private func declare(_ scanner: inout PostgresScanner) -> StatementEffect {
        var previousWith = false
        var effect = StatementEffect(.plain)
        while true {
            let token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { return effect }
            let word = scanner.tokenStart..<scanner.index
            if token == .word, previousWith, scanner.spells(word, "hold") { effect.pins.insert(.holdCursor) }
            previousWith = token == .word && scanner.spells(word, "with")
            note(token, scanner, &effect)
        }
    }

    private func discard(_ scanner: inout PostgresScanner) -> StatementEffect {
        let token = scanner.next()
        guard token == .word else { return ended(token, &scanner) }
        let all = scanner.spells(scanner.tokenStart..<scanner.index, "all")
        return finish(&scanner, all ? .discardAll : .plain, needsAudit: !all)
    }

    /// A DO block's code is a string; what it does is found by asking the server afterwards.
    private func anonymousBlock(_ scanner: inout PostgresScanner) -> StatementEffect {
        var effect = StatementEffect(.plain, needsAudit: true, changesParsing: true)
        while true {
            let token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { return effect }
            if token == .string { scanner.scanQuoted { code(&$0, &effect, isNested: false) } }
        }
    }

    /// Finds what an audit cannot in a block's code and in its strings, which it may EXECUTE.
    private func code(_ scanner: inout PostgresScanner, _ effect: inout StatementEffect, isNested: Bool) {
        var token = scanner.next()
        var isExecuted = false
        while token != .end {
            if token == .string, !isNested { scanner.scanQuoted { code(&$0, &effect, isNested: true) } }
            let word = scanner.tokenStart..<scanner.index
            note(token, scanner, &effect)
            if !isNested, Self.beginsProcessState(token, scanner, isExecuted: isExecuted) {
                effect.pins.insert(.processState)
            }
            isExecuted =
                scanner.spells(word, "execute") || isExecuted && ["format", "("].contains { scanner.spells(word, $0) }
            if ["alter", "create", "drop"].contains(where: { scanner.spells(word, $0) }) {
                effect.changesSchema = true
            }
            token = scanner.next()
            guard scanner.spells(word, "set") else { continue }
            if Self.isKeyword("session", scanner) { token = scanner.next() }
            guard token == .word || token == .quotedName else { continue }
            effect.watch(parameter(&scanner))
        }
    }

    /// Whether the token last read begins a LOAD or a PREPARE, which no audit finds.
    ///
    /// - Parameter isExecuted: it follows `EXECUTE` or `EXECUTE format(`, so a string begins a statement
    private static func beginsProcessState(_ token: PostgresScanner.Token, _ scanner: PostgresScanner, isExecuted: Bool)
        -> Bool
    {
        if token == .string, isExecuted {
            var isFound = false
            scanner.scanQuoted { isFound = skip("load", &$0) || skip("prepare", &$0) }
            return isFound
        }
        var probe = scanner
        let word = scanner.tokenStart..<scanner.index
        if scanner.spells(word, "load") { return probe.next() == .string }
        guard scanner.spells(word, "prepare"), [.word, .quotedName].contains(probe.next()) else { return false }
        return skip("as", &probe) || probe.next() == .symbol(UInt8(ascii: "("))
    }

    /// The first argument of a call, in lower case, if it is a plain ASCII constant with at most a cast.
    private static func constant(behind scanner: PostgresScanner) -> String? {
        var probe = scanner
        guard probe.next() == .symbol(UInt8(ascii: "(")), probe.next() == .string else { return nil }
        let text = probe.string(probe.tokenStart..<probe.index)
        guard text.hasPrefix("'"), text.hasSuffix("'"), text.isASCII else { return nil }
        var token = probe.next()
        while [.word, .symbol(UInt8(ascii: ":")), .symbol(UInt8(ascii: "."))].contains(token) { token = probe.next() }
        let name = text.dropFirst().dropLast().lowercased()
        // A RESET could not name a longer part.
        let isPlain = !name.contains("'") && name.split(separator: ".").allSatisfy { $0.count <= Self.longestName }
        return token == .symbol(UInt8(ascii: ",")) && isPlain ? name : nil
    }

    /// Whether the `set_config` just read is a call whose last argument is not the constant true.
    private static func mayOutlastTransaction(_ scanner: PostgresScanner) -> Bool {
        var probe = scanner
        guard probe.next() == .symbol(UInt8(ascii: "(")) else { return false }
        var depth = 1
        var (isLocal, beginsArgument) = (false, false)
        while true {
            let token = probe.next()
            let range = probe.tokenStart..<probe.index
            // Stopping at a nested call keeps the scan linear.
            if token == .end || probe.spells(range, "set_config") || probe.spells(range, #""set_config""#) {
                return true
            }
            if token == .symbol(UInt8(ascii: "(")) { depth += 1 }
            if token == .symbol(UInt8(ascii: ")")) { depth -= 1 }
            if depth == 0 { return !isLocal }
            isLocal = beginsArgument && ["true", "'true'", "'t'"].contains { probe.spells(range, $0) }
            beginsArgument = token == .symbol(UInt8(ascii: ","))
        }
    }

    private func named(
        _ scanner: inout PostgresScanner, _ kind: (String, Range<Int>) -> StatementEffect.Kind
    ) -> StatementEffect {
        let token = scanner.next()
        guard token == .word || token == .quotedName else { return ended(token, &scanner) }
        let range = scanner.tokenStart..<scanner.index
        return body(&scanner, StatementEffect(kind(scanner.name(range), range)))
    }

    private func prepare(_ scanner: inout PostgresScanner) -> StatementEffect {
        let token = scanner.next()
        guard token == .word || token == .quotedName else { return ended(token, &scanner) }
        let range = scanner.tokenStart..<scanner.index
        if scanner.spells(range, "transaction") { return finish(&scanner, .commit) }
        // The body takes effect at EXECUTE; the session keeps its effects until then.
        return body(&scanner, StatementEffect(.prepare(name: scanner.name(range), at: range)))
    }

    private func deallocate(_ scanner: inout PostgresScanner) -> StatementEffect {
        var token = scanner.next()
        if token == .word, scanner.spells(scanner.tokenStart..<scanner.index, "prepare") { token = scanner.next() }
        guard token == .word || token == .quotedName else { return ended(token, &scanner) }
        let range = scanner.tokenStart..<scanner.index
        if token == .word, scanner.spells(range, "all") { return finish(&scanner, .deallocateAll) }
        return finish(&scanner, .deallocate(name: scanner.name(range), at: range))
    }
}
