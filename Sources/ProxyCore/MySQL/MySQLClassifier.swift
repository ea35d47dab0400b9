// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Determines how a MySQL or MariaDB statement text affects its session.
///
/// It matches keywords and does not parse. A false positive costs one query to the server. Effects that the text does
/// not show (procedures, triggers) are found by the server's session tracking.
public struct MySQLClassifier: Sendable {
    public init() {}

    /// The effects of all statements in `text` together. `truncated`: the client sends more than is in `text`.
    public func effects(
        of text: UnsafeRawBufferPointer, mode: MySQLScanner.Mode = .init(), truncated: Bool = false
    ) -> MySQLEffects {
        var effects = MySQLEffects()
        if truncated { effects.flags.formUnion([.truncated, .changesInsertID]) }
        var scanner = MySQLScanner(text, mode: mode)
        effects.isScript = statements(&scanner, &effects) > 1
        if effects.isScript || truncated { effects.shortcut = nil }
        if effects.isConditional || scanner.hasConditionalComment { effects.doubtChanges() }
        // After `SET_VAR(timestamp=…)`, MySQL's clock stands still for the rest of the session.
        if scanner.hasTimestampHint { effects.pins.insert(.processState) }
        return effects
    }

    /// Adds the effects of all statements, and returns their number.
    private func statements(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) -> Int {
        var count = 0
        while true {
            var token = scanner.next()
            while token == .symbol(UInt8(ascii: ";")) || token == .symbol(UInt8(ascii: "(")) { token = scanner.next() }
            if token == .end { return count }
            count += 1
            statement(token, &scanner, &effects)
        }
    }

    private func statement(_ token: MySQLScanner.Token, _ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        guard token == .word else { return body(&scanner, &effects) }
        var returns = false
        switch scanner.lowercasedFirst(scanner.tokenStart) {
        case UInt8(ascii: "s"):
            if scanner.isWord("select") { return body(&scanner, &effects) }
            if scanner.isWord("set") { return set(&scanner, &effects) }
            if scanner.isWord("show") { return show(&scanner, &effects) }
            // With autocommit off, the status flags show no transaction until a table is used.
            if scanner.isWord("savepoint") { effects.flags.insert(.setsTransaction) }
        case UInt8(ascii: "c"):
            if scanner.isWord("commit") { return transactionEnd(.commit, &scanner, &effects) }
            if scanner.isWord("create") { return create(&scanner, &effects) }
            if scanner.isWord("call") {
                effects.flags.formUnion([.changesInsertID, .calls])
                returns = true
            }
            // MariaDB runs CASE, FOR, IF, LOOP, REPEAT and WHILE outside routines too.
            if scanner.isWord("case") { effects.beginCompound() }
        case UInt8(ascii: "i"):
            if scanner.isWord("if") { effects.beginCompound() }
            if scanner.isWord("insert") { effects.changesRows = true }
        case UInt8(ascii: "w"):
            if scanner.isWord("while") { effects.beginCompound() }
        case UInt8(ascii: "e"):
            if scanner.isWord("execute") { return execute(&scanner, &effects) }
        case UInt8(ascii: "r"):
            if scanner.isWord("rollback") { return transactionEnd(.rollback, &scanner, &effects) }
            if scanner.isWord("rename") { effects.flags.formUnion([.definition, .renames]) }
            if scanner.isWord("repeat") { effects.beginCompound() }
            if scanner.isWord("replace") { effects.changesRows = true }
        case UInt8(ascii: "d"):
            if scanner.isWord("drop") { return drop(&scanner, &effects) }
            if scanner.isWord("deallocate") { return deallocate(&scanner, &effects) }
            if scanner.isWord("delete") { effects.changesRows = true }
        case UInt8(ascii: "a"):
            if scanner.isWord("alter") { return alter(&scanner, &effects) }
        case UInt8(ascii: "l"):
            if scanner.isWord("lock") { return lock(&scanner, &effects) }
            if scanner.isWord("loop") { effects.beginCompound() }
            if scanner.isWord("load") {
                (returns, effects.changesRows) = (true, true)
                // Its OK does not report the id that it has generated.
                effects.flags.insert(.changesInsertID)
            }
        case UInt8(ascii: "u"):
            if scanner.isWord("unlock") { unlock(scanner, &effects) }
            if scanner.isWord("update") { effects.changesRows = true }
        case UInt8(ascii: "f"):
            if scanner.isWord("flush") { return flush(&scanner, &effects) }
            if scanner.isWord("for") { effects.beginCompound() }
        case UInt8(ascii: "h"):
            if scanner.isWord("handler") { effects.pins.insert(.processState) }
        case UInt8(ascii: "b"):
            // UNLOCK TABLES does not end a backup stage. BINLOG leaves a format description for the next one.
            if scanner.isWord("backup") || scanner.isWord("binlog") { effects.pins.insert(.processState) }
            if scanner.isWord("begin") { return begin(&scanner, &effects) }
        case UInt8(ascii: "x"):
            if scanner.isWord("xa") { return xa(&scanner, &effects) }
        case UInt8(ascii: "k"):
            if scanner.isWord("kill") { return kill(&scanner, &effects) }
        case UInt8(ascii: "p"):
            if scanner.isWord("prepare") { return prepare(&scanner, &effects) }
        case UInt8(ascii: "g"):
            if scanner.isWord("get") {
                effects.flags.insert(.readsDiagnostics)
                returns = true
            }
        default: break
        }
        body(&scanner, &effects, returns: returns)
    }

    private static let semicolon = MySQLScanner.Token.symbol(UInt8(ascii: ";"))

    /// Scans the rest of a statement for keywords that matter in any position. `returns`: the statement stores its
    /// output in the user variables that it names.
    private func body(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects, returns: Bool = false) {
        var previousInto = false
        var sawVariable = false
        while true {
            if effects.isConditional, Self.precedesStatement(scanner) { return }
            let token = scanner.next()
            switch token {
            case .end, MySQLClassifier.semicolon: return
            case .word:
                previousInto = scanner.isWord("into")
                word(scanner, at: scanner.token, &effects)
            case .assign: if sawVariable { effects.flags.insert(.assignsVariables) }
            case .userVariable:
                sawVariable = true
                if previousInto { effects.flags.insert(.assignsVariables) }
                if returns { effects.flags.insert(.returnsVariables) }
            case .systemVariable:
                systemVariable(scanner, &effects)
            case .quotedName: quotedName(scanner, &effects)
            case .string, .number, .symbol: break
            }
        }
    }

    /// Whether a block of a compound statement begins here, with a statement whose effects only its text shows.
    private static func precedesStatement(_ scanner: MySQLScanner) -> Bool {
        guard ["then", "else", "do", "loop", "repeat", "begin"].contains(where: scanner.isWord) else { return false }
        var probe = scanner
        return probe.next() == .word && ["set", "prepare", "execute", "deallocate"].contains(where: probe.isWord)
    }

    /// Query builders quote function names too.
    @inline(__always)
    private func quotedName(_ scanner: MySQLScanner, _ effects: inout MySQLEffects) {
        var probe = scanner
        guard scanner.token.count >= "`get_lock`".utf8.count, probe.next() == .symbol(UInt8(ascii: "(")) else { return }
        word(scanner, at: scanner.token.dropFirst().dropLast(), &effects)
    }

    private func systemVariable(_ scanner: MySQLScanner, _ effects: inout MySQLEffects) {
        let name = MySQLClassifier.bareName(scanner.string(scanner.token))
        if name == "identity" || name == "last_insert_id" { effects.flags.insert(.readsInsertID) }
        if name == "warning_count" || name == "error_count" { effects.flags.insert(.readsDiagnostics) }
    }

    @inline(__always)
    private func word(_ scanner: MySQLScanner, at range: Range<Int>, _ effects: inout MySQLEffects) {
        guard range.count >= 8 else { return }
        switch scanner.lowercasedFirst(range.lowerBound) {
        case UInt8(ascii: "g") where scanner.spells(range, "get_lock"): lockFunction(scanner, &effects)
        case UInt8(ascii: "l") where scanner.spells(range, "last_insert_id"): insertIDFunction(scanner, &effects)
        case UInt8(ascii: "r") where scanner.spells(range, "returning"): effects.flags.insert(.changesInsertID)
        case UInt8(ascii: "f") where scanner.spells(range, "found_rows"),
            UInt8(ascii: "r") where scanner.spells(range, "row_count"):
            effects.flags.insert(.readsDiagnostics)
        case UInt8(ascii: "s") where scanner.spells(range, "sql_calc_found_rows"):
            effects.flags.insert(.leavesDiagnostics)
        case UInt8(ascii: "r") where scanner.spells(range, "release_lock"): effects.flags.insert(.releasesLock)
        case UInt8(ascii: "r") where scanner.spells(range, "release_all_locks"): effects.changes.append(.unlockAll)
        default: break
        }
    }

    /// LAST_INSERT_ID(expr) returns its argument and stores it for later calls.
    private func insertIDFunction(_ scanner: MySQLScanner, _ effects: inout MySQLEffects) {
        effects.flags.insert(.readsInsertID)
        var probe = scanner
        if probe.next() == .symbol(UInt8(ascii: "(")), probe.next() != .symbol(UInt8(ascii: ")")) {
            effects.flags.insert(.changesInsertID)
        }
    }

    private func lockFunction(_ scanner: MySQLScanner, _ effects: inout MySQLEffects) {
        effects.pins.insert(.advisoryLock)
        var probe = scanner
        guard probe.next() == .symbol(UInt8(ascii: "(")), probe.next() == .string else {
            return effects.changes.append(.lock(nil))
        }
        let name = probe.string(probe.token)
        let isKnown = probe.next() == .symbol(UInt8(ascii: ",")) && !name.isLossy
        effects.changes.append(.lock(isKnown ? name : nil))
    }

    /// BEGIN NOT ATOMIC runs a block like a procedure. The statements in it are classified next.
    private func begin(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var probe = scanner
        guard probe.next() == .word, probe.isWord("not"), probe.next() == .word else { return body(&scanner, &effects) }
        effects.beginCompound()
        scanner = probe
    }

    private func transactionEnd(
        _ shortcut: MySQLEffects.Shortcut, _ scanner: inout MySQLScanner, _ effects: inout MySQLEffects
    ) {
        let token = scanner.next()
        if token == .end || token == MySQLClassifier.semicolon {
            effects.shortcut = shortcut
        } else {
            body(&scanner, &effects)
        }
    }

    private func show(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        let token = scanner.next()
        if token == MySQLClassifier.semicolon { return }
        if scanner.isWord("warnings") || scanner.isWord("errors") || scanner.isWord("count") {
            effects.flags.insert(.readsDiagnostics)
        }
        body(&scanner, &effects)
    }

    private func create(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        effects.flags.insert(.definition)
        var temporary = false
        for _ in 0..<12 {
            let token = scanner.next()
            if token == .end || token == MySQLClassifier.semicolon { return }
            if scanner.isWord("temporary") { temporary = true }
            if token == .word,
                scanner.isWord("procedure") || scanner.isWord("function") || scanner.isWord("trigger")
                    || scanner.isWord("event") || scanner.isWord("package")
            {
                return routine(&scanner, &effects)
            }
            if temporary, scanner.isWord("table") || scanner.isWord("sequence") {
                effects.pins.insert(.temporaryObject)
                effects.changes.append(.createTemporary(objectName(&scanner)))
                break
            }
            if scanner.isWord("table") || scanner.isWord("view") || scanner.isWord("index") { break }
            if scanner.isWord("database") || scanner.isWord("schema") { break }
        }
        body(&scanner, &effects)
    }

    /// A routine's body is not executed now, and its semicolons do not separate statements.
    private func routine(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        effects.flags.insert(.definesRoutine)
        while scanner.next() != .end {}
    }

    private func alter(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        effects.flags.insert(.definition)
        var probe = scanner
        var isEvent = false
        while ![.end, MySQLClassifier.semicolon].contains(probe.next()) {
            if probe.isWord("rename") { effects.flags.insert(.renames) }
            if probe.isWord("event") { isEvent = true }
            if isEvent, probe.isWord("do") { return routine(&scanner, &effects) }
        }
        body(&scanner, &effects)
    }

    /// The table name after IF [NOT] EXISTS; nil if it cannot be told from other names.
    private func objectName(_ scanner: inout MySQLScanner) -> MySQLEffects.Table? {
        var token = scanner.next()
        while scanner.isWord("if") || scanner.isWord("not") || scanner.isWord("exists") {
            token = scanner.next()
        }
        guard token == .word || token == .quotedName else { return nil }
        var table = MySQLEffects.Table(scanner.exactName(scanner.token))
        var probe = scanner
        if probe.next() == .symbol(UInt8(ascii: ".")) {
            let next = probe.next()
            guard next == .word || next == .quotedName else { return nil }
            table = MySQLEffects.Table(probe.exactName(probe.token), in: table.name)
            scanner = probe
        }
        return table.name.isLossy || table.database?.isLossy == true ? nil : table
    }

    private func drop(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        effects.flags.insert(.definition)
        var token = scanner.next()
        if scanner.isWord("prepare") {
            token = scanner.next()
            if token == .word || token == .quotedName {
                effects.changes.append(.deallocate(scanner.name(scanner.token)))
            }
            return body(&scanner, &effects)
        }
        if scanner.isWord("temporary") { token = scanner.next() }
        if scanner.isWord("database") || scanner.isWord("schema") {
            effects.flags.insert(.dropsDatabase)
        }
        guard scanner.isWord("table") || scanner.isWord("tables") || scanner.isWord("sequence") else {
            if token != MySQLClassifier.semicolon { body(&scanner, &effects) }
            return
        }
        while let name = objectName(&scanner) {
            effects.changes.append(.drop(name))
            var probe = scanner
            guard probe.next() == .symbol(UInt8(ascii: ",")) else { break }
            scanner = probe
        }
        body(&scanner, &effects)
    }

    private func lock(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        let token = scanner.next()
        if scanner.isWord("table") || scanner.isWord("tables") { effects.lockTables() }
        if scanner.isWord("instance") { effects.pins.insert(.processState) }
        if token != MySQLClassifier.semicolon { body(&scanner, &effects) }
    }

    /// MySQL's UNLOCK INSTANCE leaves tables locked.
    private func unlock(_ scanner: MySQLScanner, _ effects: inout MySQLEffects) {
        var probe = scanner
        if probe.next() == .word, !probe.isWord("instance") { effects.flags.insert(.unlocksTables) }
    }

    private func flush(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var tables = false
        while true {
            let token = scanner.next()
            if token == .end || token == MySQLClassifier.semicolon { return }
            if scanner.isWord("table") || scanner.isWord("tables") { tables = true }
            if tables, scanner.isWord("lock") || scanner.isWord("export") {
                effects.lockTables()
            }
        }
    }

    private func xa(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        let token = scanner.next()
        if scanner.isWord("start") || scanner.isWord("begin") {
            effects.pins.insert(.distributedTransaction)
        }
        if scanner.isWord("commit") || scanner.isWord("rollback") { effects.flags.insert(.endsXA) }
        if token != MySQLClassifier.semicolon { body(&scanner, &effects) }
    }

    private func kill(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var queryOnly = false
        var token = scanner.next()
        // KILL QUERY ID names a server's query, not a client.
        while token == .word, !scanner.isWord("id") {
            if scanner.isWord("query") { queryOnly = true }
            token = scanner.next()
        }
        guard token == .number, let id = UInt64(scanner.string(scanner.token)) else {
            if token != MySQLClassifier.semicolon { body(&scanner, &effects) }
            return
        }
        token = scanner.next()
        if token == .end || token == MySQLClassifier.semicolon {
            effects.shortcut = .kill(queryOnly: queryOnly, id: id)
        } else {
            body(&scanner, &effects)
        }
    }

    private func prepare(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var token = scanner.next()
        guard token == .word || token == .quotedName else { return body(&scanner, &effects) }
        let (name, written) = (scanner.name(scanner.token), scanner.string(scanner.token))
        token = scanner.next()
        guard scanner.isWord("from") else { return body(&scanner, &effects) }
        var prepared = MySQLEffects()
        if let constant = dynamicText(after: scanner, &prepared) {
            // Built from tokens, as in `names`.
            let text = "PREPARE \(written) FROM \(scanner.string(constant))"
            effects.changes.append(.prepare(name, text))
            if text.isLossy || !written.isASCII { effects.pins.insert(.processState) }
        }
        // EXECUTE does not show what the statement does, so its lasting effects count from now.
        let isLasting = !prepared.flags.isDisjoint(with: [.calls, .setsTransaction])
        if isLasting || !prepared.pins.isEmpty || prepared.changes.contains(where: \.needsCertainty) {
            effects.pins.insert(.processState)
        }
        effects.flags.formUnion(prepared.flags.intersection([.setsRole, .changesTracking]))
        body(&scanner, &effects)
    }

    private func execute(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        effects.flags.formUnion([.changesInsertID, .returnsVariables])
        var probe = scanner
        if probe.next() == .word, probe.isWord("immediate") { _ = dynamicText(after: probe, &effects) }
        body(&scanner, &effects)
    }

    /// Adds the effects of the text that PREPARE or EXECUTE IMMEDIATE is given. Returns its place if it is a constant.
    private func dynamicText(after scanner: MySQLScanner, _ effects: inout MySQLEffects) -> Range<Int>? {
        var text = scanner
        let token = text.next()
        var probe = text
        let after = probe.next()
        guard token == .string, after == .end || after == MySQLClassifier.semicolon || probe.isWord("using") else {
            // A computed text may do anything, even set a role, which outlives a reset.
            effects.pins.insert(.processState)
            effects.flags.insert(.setsRole)
            return nil
        }
        text.scanQuoted { inner in
            _ = statements(&inner, &effects)
            if inner.hasConditionalComment { effects.isConditional = true }
        }
        effects.shortcut = nil
        return text.token
    }

    private func deallocate(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var token = scanner.next()
        if scanner.isWord("prepare") { token = scanner.next() }
        if token == .word || token == .quotedName { effects.changes.append(.deallocate(scanner.name(scanner.token))) }
        if token != MySQLClassifier.semicolon { body(&scanner, &effects) }
    }

    /// Strips the prefix from `@@session.sql_mode`, `session.sql_mode` and the like.
    private static func bareName(_ text: String) -> String {
        let lower = text.lowercased().drop { $0 == "@" }
        return String(lower.split(separator: ".").last ?? lower).filter { $0 != "`" }
    }
}

// MARK: SET

extension MySQLClassifier {
    /// One assignment of a SET statement.
    private struct Assignment {
        var isGlobal = false
        /// Written as `@@name`. MariaDB's session tracking misses these, unlike `name` and `@@session.name`.
        var isUnscoped = false
        var name = ""
        var isUserVariable = false
        /// The value, if it is one token or a signed number and can therefore be replayed.
        var constant: String?
        var tokens = 0
    }

    private func set(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var assignments = 0
        var autocommit: Bool?
        while true {
            var assignment = Assignment()
            var token = scanner.next()
            if token == .end || token == .symbol(UInt8(ascii: ";")) { return }
            assignments += 1
            if token == .word {
                if scanner.isWord("names") || scanner.isWord("charset") || scanner.isWord("character") {
                    if names(&scanner, &effects) { continue }
                    if assignments == 1 { effects.shortcut = .names }
                    return
                }
                if scanner.isWord("statement") { return statementVariables(&scanner, &effects) }
                if scanner.isWord("password") || scanner.isWord("default") {
                    return body(&scanner, &effects)
                }
                if scanner.isWord("role") {
                    // The previous state cannot be restored if the account has a default role.
                    effects.pins.insert(.unknownSetting)
                    effects.flags.insert(.setsRole)
                    return body(&scanner, &effects)
                }
                if scanner.isWord("transaction") {
                    effects.flags.insert(.setsTransaction)
                    return body(&scanner, &effects)
                }
                let isScope =
                    scanner.isWord("session") || scanner.isWord("local") || scanner.isWord("global")
                    || scanner.isWord("persist") || scanner.isWord("persist_only")
                if isScope {
                    var probe = scanner
                    let after = probe.next()
                    if after == .word || after == .quotedName {
                        assignment.isGlobal = !(scanner.isWord("session") || scanner.isWord("local"))
                        token = after
                        scanner = probe
                    }
                }
                if scanner.isWord("transaction") {
                    // With a scope, this sets a variable that the server reports. The code below would misparse it.
                    if !assignment.isGlobal { effects.flags.insert(.setsSystemVariable) }
                    return body(&scanner, &effects)
                }
            }
            assignment.isUserVariable = token == .userVariable
            assignment.name =
                assignment.isUserVariable
                ? scanner.variableName(scanner.token) : MySQLClassifier.bareName(scanner.string(scanner.token))
            if token == .systemVariable {
                let text = scanner.string(scanner.token).lowercased()
                assignment.isGlobal = text.hasPrefix("@@global.") || text.hasPrefix("@@persist")
                assignment.isUnscoped = !text.contains(".")
            } else if token == .word || token == .quotedName {
                qualified(&scanner, &assignment)
            }
            let more = value(&scanner, &assignment, &effects)
            note(assignment, &effects)
            if assignment.name == "autocommit", !assignment.isUserVariable, !assignment.isGlobal {
                autocommit = MySQLClassifier.boolean(assignment.constant)
            }
            guard more else { break }
        }
        if assignments == 1, let autocommit { effects.shortcut = .autocommit(autocommit) }
    }

    /// Reads SET STATEMENT up to its FOR. The statement after that is classified next.
    private func statementVariables(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) {
        var previous = scanner.token
        while true {
            let token = scanner.next()
            if token == .end || token == MySQLClassifier.semicolon || scanner.isWord("for") { return }
            if token == .symbol(UInt8(ascii: "=")) || token == .assign {
                effects.statementVariables.insert(MySQLClassifier.bareName(scanner.string(previous)))
            }
            previous = scanner.token
        }
    }

    /// `session.name` and `global.name` without the at signs.
    private func qualified(_ scanner: inout MySQLScanner, _ assignment: inout Assignment) {
        var probe = scanner
        guard probe.next() == .symbol(UInt8(ascii: ".")) else { return }
        let next = probe.next()
        guard next == .word || next == .quotedName else { return }
        if assignment.name == "global" { assignment.isGlobal = true }
        assignment.name = probe.name(probe.token)
        scanner = probe
    }

    /// Reads `= expression`; true when a comma and another assignment follow.
    private func value(
        _ scanner: inout MySQLScanner, _ assignment: inout Assignment, _ effects: inout MySQLEffects
    ) -> Bool {
        var depth = 0
        var sign = ""
        while true {
            let token = scanner.next()
            switch token {
            case .end, .symbol(UInt8(ascii: ";")): return false
            case .symbol(UInt8(ascii: ",")) where depth == 0: return true
            case .assign, .symbol(UInt8(ascii: "=")):
                if assignment.tokens == 0, sign.isEmpty { continue }
                if token == .assign { effects.flags.insert(.assignsVariables) }
                assignment.tokens += 2
            case .symbol(UInt8(ascii: "-")), .symbol(UInt8(ascii: "+")):
                if assignment.tokens > 0 || !sign.isEmpty { assignment.tokens += 2 }
                sign = scanner.string(scanner.token)
            case .symbol(UInt8(ascii: "(")):
                depth += 1
                assignment.tokens += 2
            case .symbol(UInt8(ascii: ")")): depth -= 1
            case .number, .string, .word:
                assignment.tokens += 1
                assignment.constant = sign + scanner.string(scanner.token)
                if token == .word { word(scanner, at: scanner.token, &effects) }
            default:
                if token == .systemVariable { systemVariable(scanner, &effects) }
                if token == .quotedName { quotedName(scanner, &effects) }
                assignment.tokens += 2
            }
            if assignment.tokens > 1 { assignment.constant = nil }
        }
    }

    private func note(_ assignment: Assignment, _ effects: inout MySQLEffects) {
        if assignment.isUserVariable {
            // Any other name depends on the character set, or has escapes.
            let isPlain = assignment.name.utf8.allSatisfy { $0 < 0x80 && !#"\'"`"#.utf8.contains($0) }
            guard isPlain, let constant = assignment.constant, MySQLClassifier.isRepeatable(constant) else {
                effects.flags.insert(.assignsVariables)
                return
            }
            effects.changes.append(.userVariable(assignment.name, constant))
            return
        }
        if assignment.isGlobal { return }
        effects.flags.insert(.setsSystemVariable)
        let name = assignment.name
        switch name {
        case "timestamp" where ["default", "0"].contains(assignment.constant?.lowercased()):
            guard effects.timestampReset == nil else { return }
            effects.timestampReset = effects.changes.count
            effects.changes.append(.forget(name))
        case "last_insert_id", "identity": effects.flags.insert(.changesInsertID)
        // It waits for the next generated value, however many statements come first.
        case "insert_id": effects.pins.insert(.processState)
        // SET RESOURCE GROUP and SET SESSION AUTHORIZATION change no variable.
        case "resource", "authorization": effects.pins.insert(.processState)
        case "rand_seed1", "rand_seed2", "gtid_seq_no": effects.flags.insert(.oneShot)
        case "tx_isolation", "tx_read_only", "transaction_isolation", "transaction_read_only":
            // Without a scope, these apply to the next transaction only.
            if assignment.isUnscoped { effects.flags.insert(.setsTransaction) }
        case _ where name.hasPrefix("session_track"): effects.flags.insert(.changesTracking)
        default:
            if name == "timestamp", let index = effects.timestampReset.take() { effects.changes.remove(at: index) }
            if assignment.isUnscoped || (MySQLSettings.isCoveredByNames(name) && effects.setsNames) {
                effects.changes.append(.unreported(name))
            }
            if let dependent = MySQLSettings.dependents[name] { effects.changes.append(.unreported(dependent)) }
        }
    }

    /// A constant of one token that means the same under any character set and `sql_mode`: a number, a string of plain
    /// ASCII, NULL, TRUE or FALSE. Other words are names.
    private static func isRepeatable(_ constant: String) -> Bool {
        guard let first = constant.utf8.first, constant.utf8.allSatisfy({ $0 < 0x80 && $0 != UInt8(ascii: "\\") })
        else { return false }
        if "'+-0123456789".utf8.contains(first) { return true }
        return ["null", "true", "false"].contains(constant.lowercased())
    }

    private static func boolean(_ constant: String?) -> Bool? {
        switch constant?.lowercased() {
        case "1", "on", "true", "'on'": true
        case "0", "off", "false", "'off'": false
        default: nil
        }
    }

    /// `SET NAMES x [COLLATE y]`, `SET CHARACTER SET x`; true when another assignment follows.
    private func names(_ scanner: inout MySQLScanner, _ effects: inout MySQLEffects) -> Bool {
        // Built from tokens, because a slice of the text could hold one half of an executable comment.
        var text = scanner.string(scanner.token)
        // CHARACTER SET takes the collation of the default database, which may be another when it is replayed.
        if !scanner.isWord("names") { effects.changes.append(.unreported("collation_connection")) }
        while true {
            let token = scanner.next()
            let more = token == .symbol(UInt8(ascii: ","))
            if more || token == .end || token == .symbol(UInt8(ascii: ";")) {
                effects.changes.append(.names(text))
                effects.setsNames = true
                // The server parses the next statement only after it has run this one.
                if !more { scanner.mode.doubleByteSet = MySQLScanner.DoubleByteSet(namedIn: text) }
                return more
            }
            text += " " + scanner.string(scanner.token)
        }
    }
}
