// SPDX-License-Identifier: Apache-2.0

import ProxyCore
import Testing

@Suite struct MySQLClassifierTests {
    private func effects(_ text: String, mode: MySQLScanner.Mode = .init()) -> MySQLEffects {
        var text = text
        return text.withUTF8 { MySQLClassifier().effects(of: UnsafeRawBufferPointer($0), mode: mode) }
    }

    @Test(arguments: [
        "SELECT 1", "select * from t where a = 'GET_LOCK(1)'", "INSERT INTO t VALUES (1, \"LOCK TABLES\")",
        "UPDATE t SET a = 1 -- SET NAMES x", "# SET @a = 1\nSELECT 2", "BEGIN", "START TRANSACTION",
        "SELECT @a, @@sql_mode",
        "SELECT 'it''s \\' @a := 1'", "SELECT `a``b` FROM `LOCK`", "SHOW TABLES", "SET GLOBAL max_connections = 5",
        "ROLLBACK TO SAVEPOINT s", "SELECT a INTO OUTFILE '/x' FROM t", "SELECT 1 -1", "UNLOCK INSTANCE",
    ])
    func `statements without effects are plain`(text: String) {
        #expect(effects(text).isPlain)
    }

    @Test(arguments: [
        ("COMMIT", MySQLEffects.Shortcut.commit), (" rollback ; ", .rollback), ("SET autocommit=0", .autocommit(false)),
        ("set @@session.autocommit = ON", .autocommit(true)), ("SET NAMES utf8mb4", .names),
        ("KILL QUERY 17", .kill(queryOnly: true, id: 17)), ("kill connection 18", .kill(queryOnly: false, id: 18)),
    ])
    func `statements that the proxy can answer itself have a shortcut`(text: String, shortcut: MySQLEffects.Shortcut) {
        #expect(effects(text).shortcut == shortcut)
    }

    @Test(arguments: [
        "COMMIT AND CHAIN", "SET autocommit=0, sql_mode=''", "COMMIT; SELECT 1", "SET autocommit=@x",
        "SET GLOBAL autocommit=0",
        "SET NAMES utf8, @a = 1", "KILL 1 + 1", "KILL QUERY ID 17", "ROLLBACK TO s",
    ])
    func `more complex variants of those statements have no shortcut`(text: String) {
        #expect(effects(text).shortcut == nil)
    }

    @Test(arguments: [
        ("SET @a = 5", [MySQLEffects.Change.userVariable("a", "5")]),
        ("SET @a := -1.5, @`B c` = 'x''y'", [.userVariable("a", "-1.5"), .userVariable("b c", "'x''y'")]),
        ("SET NAMES latin1 COLLATE latin1_bin", [.names("NAMES latin1 COLLATE latin1_bin")]),
        ("/*!40101 SET NAMES utf8 */", [.names("NAMES utf8")]),
        ("SET NAMES utf8 /*!40101 COLLATE utf8_bin */", [.names("NAMES utf8 COLLATE utf8_bin")]),
        ("SET timestamp = DEFAULT", [.forget("timestamp")]),
        ("PREPARE `S` FROM 'SELECT ?'", [.prepare("s", "PREPARE `S` FROM 'SELECT ?'")]),
        ("PREPARE s FROM /*!50000 'SELECT 1' */", [.prepare("s", "PREPARE s FROM 'SELECT 1'")]),
        ("DEALLOCATE PREPARE s", [.deallocate("s")]),
        ("ALTER EVENT e DO BEGIN DO 1; DROP TEMPORARY TABLE t; SET @a = 1; END", []),
        ("CREATE TEMPORARY TABLE \u{FFFD} (x int)", [.createTemporary(nil)]),
        ("SELECT GET_LOCK('x', 10)", [.lock("'x'")]),
        ("CREATE TEMPORARY TABLE IF NOT EXISTS db.`T` (x int)", [.createTemporary(MySQLEffects.Table("T", in: "db"))]),
        ("DROP TEMPORARY TABLE IF EXISTS a, b.c", [.drop(.init("a")), .drop(.init("c", in: "b"))]),
    ])
    func `session state changes are detected`(text: String, changes: [MySQLEffects.Change]) {
        #expect(effects(text).changes == changes)
    }

    @Test(arguments: [
        ("SELECT @a := b FROM t", MySQLEffects.Flags.assignsVariables), ("SELECT 1 INTO @a", .assignsVariables),
        ("SET @a = (SELECT 1)", .assignsVariables), ("SET @a = @b", .assignsVariables),
        ("SET @a = 'é'", .assignsVariables), ("SET @a = 'it\\'s'", .assignsVariables),
        ("SET @a = \"b\"", .assignsVariables), ("SET @a = --1", .assignsVariables),
        ("INSERT INTO t SELECT LAST_INSERT_ID()", .readsInsertID), ("SELECT @@identity", .readsInsertID),
        ("CALL p()", .changesInsertID), ("INSERT INTO t VALUES (1) RETURNING a", .changesInsertID),
        ("UPDATE t SET a = LAST_INSERT_ID(a + 1)", .changesInsertID), ("EXECUTE s", .changesInsertID),
        ("SET last_insert_id = 5", .changesInsertID), ("LOAD DATA INFILE 'f' INTO TABLE t", .changesInsertID),
        ("CALL p(1, @sum)", .returnsVariables), ("EXECUTE s USING @a", .returnsVariables),
        ("LOAD DATA INFILE 'f' INTO TABLE t (a, @b)", .returnsVariables),
        ("GET DIAGNOSTICS CONDITION 1 @code = MYSQL_ERRNO", .returnsVariables),
        ("SHOW WARNINGS", .readsDiagnostics), ("SELECT ROW_COUNT()", .readsDiagnostics),
        ("SELECT SQL_CALC_FOUND_ROWS 1", .leavesDiagnostics), ("SET TRANSACTION READ ONLY", .setsTransaction),
        ("ALTER TABLE t ADD b int", .definition), ("UNLOCK TABLES", .unlocksTables),
        ("SET sql_mode = ''", .setsSystemVariable),
        ("SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", .setsSystemVariable),
        ("DROP DATABASE d", .dropsDatabase),
        ("SELECT RELEASE_LOCK('x')", .releasesLock), ("SET session_track_schema = OFF", .changesTracking),
    ])
    func `a statement's flags are detected, even after another statement`(text: String, flag: MySQLEffects.Flags) {
        #expect(effects(text).flags.contains(flag))
        #expect(effects("SELECT 1; " + text).flags.contains(flag))
    }

    @Test(arguments: [
        ("LOCK TABLES t READ", PinReasons.tableLock), ("FLUSH TABLES WITH READ LOCK", .tableLock),
        ("CREATE TEMPORARY TABLE t (x int)", .temporaryObject), ("SELECT GET_LOCK(?, 1)", .advisoryLock),
        ("XA START 'a'", .distributedTransaction), ("HANDLER t OPEN", .processState), ("SET ROLE r", .unknownSetting),
        ("PREPARE s FROM @text", .processState), ("CREATE /*!50000 TEMPORARY */ TABLE t (x int)", .temporaryObject),
        ("LOCK INSTANCE FOR BACKUP", .processState), ("BACKUP STAGE START", .processState),
        ("BINLOG 'AAAA'", .processState), ("SET RESOURCE GROUP batch", .processState),
        ("SET SESSION AUTHORIZATION bob", .processState), ("PREPARE s FROM 'CALL p()'", .processState),
        ("PREPARE s FROM 'SET TRANSACTION READ ONLY'", .processState),
        ("SET @@session.`insert_id` = 500", .processState), ("PREPARE é FROM 'SELECT 1'", .processState),
        ("SELECT /*+ SET_VAR(TimeStamp=1) */ NOW()", .processState),
        ("EXECUTE IMMEDIATE '/*!80000 SET NAMES latin1 */'", .processState),
    ])
    func `statements that pin the session are detected`(text: String, pins: PinReasons) {
        #expect(effects(text).pins == pins)
    }

    @Test func `dynamic SQL has the effects of its text`() {
        #expect(effects("EXECUTE IMMEDIATE 'SELECT ?' USING 1").pins.isEmpty)
        #expect(effects("EXECUTE IMMEDIATE 'COMMIT'").shortcut == nil)
        #expect(effects("EXECUTE IMMEDIATE 'LOCK TABLES t READ'").pins == .tableLock)
        #expect(effects("EXECUTE IMMEDIATE 'DO GET_LOCK(''a'', 1)'").changes == [.lock("'a'")])
        #expect(effects("EXECUTE IMMEDIATE CONCAT('LOCK TABLES ', @t, ' READ')").pins == .processState)
        #expect(effects(#"PREPARE s FROM 'SELECT \'a\',\nGET_LOCK(?, 1)'"#).pins == .processState)
        for text in ["EXECUTE IMMEDIATE 'SET ROLE r'", "PREPARE s FROM 'SET ROLE r'", "PREPARE s FROM @text"] {
            #expect(effects(text).flags.contains(.setsRole))
        }
    }

    @Test(arguments: [
        "/*!80000 % */", "/*M! % */", "IF 0 THEN DO 1; %; END IF", "WHILE 0 DO DO 1; %; END WHILE",
        "IF 0 THEN %; END IF",
    ])
    func `a statement that the server may skip is not taken for granted`(frame: String) {
        func framed(_ text: String) -> MySQLEffects { effects(frame.split(separator: "%").joined(separator: text)) }
        #expect(framed("SET @a = 1").flags.contains(.returnsVariables))
        #expect(framed("SET NAMES latin1").pins == .processState)
        #expect(framed("SET autocommit = 0").shortcut == nil)
        #expect(framed("DROP TEMPORARY TABLE t").changes.isEmpty)
        #expect(framed("DO RELEASE_ALL_LOCKS()").changes.isEmpty)
        #expect(!framed("UNLOCK TABLES").flags.contains(.unlocksTables))
        #expect(framed("SET @@max_statement_time = 0").pins.isEmpty)
    }

    @Test func `quotes follow sql_mode`() {
        var mode = MySQLScanner.Mode()
        #expect(effects("SELECT 'a\\'; LOCK TABLES t READ; '").pins.isEmpty)
        mode.noBackslashEscapes = true
        #expect(effects("SELECT 'a\\'; LOCK TABLES t READ; '", mode: mode).pins == .tableLock)
        mode = .init()
        mode.ansiQuotes = true
        #expect(
            effects("CREATE TEMPORARY TABLE \"My\" (x int)", mode: mode).changes == [
                .createTemporary(MySQLEffects.Table("My"))
            ])
    }

    @Test func `creating a routine does not apply the effects of its body`() {
        let made = effects(
            "CREATE PROCEDURE p() BEGIN SET NAMES utf8; LOCK TABLES t READ; SELECT GET_LOCK('a', 1); END")
        #expect(made.pins.isEmpty && made.changes.isEmpty && made.flags == [.definition, .definesRoutine])
        #expect(effects("CREATE DATABASE event").flags == .definition)
    }

    @Test func `seeded garbage never traps`() {
        let pieces = [
            "SET", "@a", ":=", "'", "\"", "`", "/*!", "*/", ",", ";", "(", "GET_LOCK", "TEMPORARY", "TABLE", "CREATE",
            "DROP", "x", "1", "\\", "--", " ", "#", "\n", "@@", ".", "PREPARE", "FROM", "NAMES", "XA", "KILL", "é",
        ]
        var state: UInt64 = 11
        func next(_ bound: Int) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int(state >> 33) % bound
        }
        for _ in 0..<20_000 {
            let text = (0..<next(12)).map { _ in pieces[next(pieces.count)] + (next(2) == 0 ? " " : "") }.joined()
            _ = effects(text)
        }
    }
}
