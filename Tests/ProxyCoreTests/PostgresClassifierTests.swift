// SPDX-License-Identifier: Apache-2.0

import ProxyCore
import Testing

@Suite struct PostgresClassifierTests {
    private func effects(_ text: String) -> [StatementEffect] {
        if case .statements(let list) = PostgresClassifier().classify(text) { return list }
        return []
    }

    @Test(arguments: [
        "SELECT 1", "select * from t where a = 'SET x = 1'", "INSERT INTO t VALUES ($$ LISTEN $$)", "", ";;",
        "-- SET a = 1\nSELECT 1", "/* /* nested */ SET */ SELECT 1", "UPDATE t SET a = 1", "SELECT \"set\" FROM t",
        "SELECT nextval('s')", "SELECT pg_advisory_xact_lock(1)", "SET LOCAL a.b = 1", "SET TRANSACTION READ ONLY",
        "EXPLAIN SELECT 1", "VACUUM t", "NOTIFY a", "SELECT E'\\' SET'", "FETCH 10 FROM c",
        "WITH a AS (SELECT 1) INSERT INTO temp.t SELECT * FROM a",
        "DECLARE c CURSOR FOR SELECT 1", "WITH a AS (INSERT INTO t VALUES (1)) MERGE INTO u USING v ON true",
        "SELECT temp FROM pg_settings FOR UPDATE", "SELECT \"",
    ])
    func `a statement without effects on the session is plain`(text: String) {
        #expect(PostgresClassifier().classify(text) == .plain)
    }

    @Test func `settings are detected along with the text needed to replay them`() {
        #expect(
            effects("set search_path to a, b") == [
                StatementEffect(.set(name: "search_path", assignment: "search_path to a, b"))
            ])
        #expect(
            effects("SET SESSION my.x = 'a;b' ;") == [StatementEffect(.set(name: "my.x", assignment: "my.x = 'a;b'"))])
        #expect(
            effects("SET TIME ZONE 'UTC'") == [StatementEffect(.set(name: "timezone", assignment: "TIME ZONE 'UTC'"))])
        #expect(effects("SET x TO DEFAULT") == [StatementEffect(.reset(name: "x"))])
        #expect(effects("RESET x") == [StatementEffect(.reset(name: "x"))])
        #expect(effects("RESET ALL") == [StatementEffect(.resetAll)])
        #expect(
            effects("SET SESSION AUTHORIZATION bob") == [
                StatementEffect(.set(name: "session_authorization", assignment: "SESSION AUTHORIZATION bob"))
            ])
    }

    @Test(arguments: [
        "SET timezone = 'UTC'", "SET LOCAL search_path = a", "SET LOCAL TIME ZONE 'UTC'", "RESET ROLE", "DISCARD ALL",
        "CALL p()", "DO 'BEGIN END'", "SELECT set_config('TimeZone', 'UTC', true)", "SELECT set_config($1, 'a', true)",
        "UPDATE ONLY pg_settings SET setting = 'a'",
        "UPDATE pg_catalog.pg_settings SET setting = 'a'", #"UPDATE "pg_settings" SET setting = 'a'"#,
        "PREPARE p AS UPDATE pg_settings SET setting = $1", "EXPLAIN ANALYZE UPDATE pg_settings SET setting = 'a'",
    ])
    func `statements that can affect later parsing are flagged`(text: String) {
        #expect(effects(text).first?.changesParsing == true)
    }

    @Test(arguments: ["SELECT 1 AS merge INTO TEMP t", "SELECT a.insert INTO pg_temp.t FROM a"])
    func `a column named like a verb does not hide SELECT INTO`(text: String) {
        #expect(effects(text).first?.needsAudit == true)
    }

    @Test(arguments: [
        "SET statement_timeout = 5", "SET app.user = 7", "SELECT set_config('app.user', '7', true)", "DROP TABLE t",
        "CLOSE c", "UNLISTEN *", "SELECT pg_advisory_unlock(1)", "SELECT 1 INTO TEMP t",
    ])
    func `statements that cannot affect later parsing are not flagged`(text: String) {
        #expect(effects(text).first?.changesParsing == false)
    }

    @Test func `a script yields one effect per statement, in order`() {
        let list = effects("SELECT pg_advisory_unlock_all(); CLOSE ALL; UNLISTEN *; RESET ALL;")
        #expect(list.map(\.kind) == [.plain, .plain, .plain, .resetAll])
        #expect(list.map(\.needsAudit) == [true, true, true, false])
        #expect(effects("SELECT 1; SELECT 2; DISCARD ALL").map(\.kind) == [.plain, .plain, .discardAll])
    }

    @Test(arguments: [
        ("CREATE TEMP TABLE t (a int)", PinReasons.temporaryObject), ("create temporary sequence s", .temporaryObject),
        ("SELECT pg_advisory_lock(1)", .advisoryLock), ("SELECT pg_try_advisory_lock_shared(1)", .advisoryLock),
        ("LISTEN a", .listen), ("DECLARE c CURSOR WITH HOLD FOR SELECT 1", .holdCursor), ("LOAD 'x'", .processState),
        ("WITH x AS (SELECT pg_advisory_lock(1)) SELECT 1", .advisoryLock),
        ("CREATE TEMP TABLE t ON COMMIT DROP AS SELECT a FROM jobs WHERE pg_try_advisory_lock(a)", .advisoryLock),
        (#"DECLARE c CURSOR FOR SELECT "pg_advisory_lock" (1)"#, .advisoryLock),
        ("DO $$BEGIN EXECUTE 'PREPARE p AS SELECT 1'; END$$", .processState),
        ("DO $$BEGIN LOAD 'x'; END$$", .processState), ("SELECT pg_backup_start('a')", .processState),
        ("DO $$BEGIN EXECUTE format('PREPARE %I AS SELECT 1', n); END$$", .processState),
        ("DO $$BEGIN EXECUTE q USING 'load'; RAISE NOTICE 'Prepare data (step 1)'; END$$", PinReasons()),
        ("SELECT pg_create_logical_replication_slot('s', 'pgoutput', true)", .processState),
        ("SELECT pg_replication_origin_session_setup('a')", .processState),
    ])
    func `state that cannot be replayed pins the session`(text: String, reason: PinReasons) {
        #expect(effects(text).first?.pins == reason)
    }

    @Test func `a temporary table that ends with its transaction does not pin`() {
        #expect(effects("CREATE TEMP TABLE t (a int) ON COMMIT DROP").first?.pins == [])
    }

    @Test func `prepared statement names are found with their positions`() {
        #expect(effects("EXECUTE foo(1)") == [StatementEffect(.execute(name: "foo", at: 8..<11))])
        #expect(effects("DEALLOCATE PREPARE \"Foo\"") == [StatementEffect(.deallocate(name: "Foo", at: 19..<24))])
        #expect(effects("PREPARE p AS SELECT 1") == [StatementEffect(.prepare(name: "p", at: 8..<9))])
        #expect(effects("DEALLOCATE ALL") == [StatementEffect(.deallocateAll)])
    }

    @Test(arguments: [
        "DO $x$ BEGIN PERFORM set_config('my.a', 'b', false); END $x$",
        "DO 'BEGIN PERFORM set_config(''my.a'', ''b'', false); END'",
        "DO $$ BEGIN SET LOCAL my.b = 1; UPDATE t SET c = 1; SET my.a = 1; END $$",
        "DO $$ BEGIN EXECUTE format('SET SESSION my.a = %L', 1); END $$",
    ])
    func `a parameter set in a DO block is audited by name`(text: String) {
        let effect = effects(text).first
        #expect(effect?.needsAudit == true)
        #expect(effect?.customNames == ["my.a"])
    }

    @Test func `set_config pins if its name is unknown, unless it is local`() {
        #expect(effects("SELECT set_config($1, $2, false)").first?.pins == .unknownSetting)
        #expect(effects("SELECT set_config('app.' || k, v, false) FROM t").first?.pins == .unknownSetting)
        #expect(effects("SELECT set_config($1, lower($2), TRUE), set_config($3, $4, true)").first?.pins == [])
        // The search for the last argument ends at a nested call, or it would take quadratic time.
        #expect(effects(#"SELECT set_config($1, "set_config"('a', 'b', true), true)"#).first?.pins == .unknownSetting)
        #expect(effects("SELECT set_config('app.a'::text, $1, false)").first?.pins == [])
    }

    @Test func `a fingerprint holds no constants`() {
        var text = "INSERT INTO t VALUES (42, 'secret', E'x\\'y', $$z$$)"
        let print = text.withUTF8 { Fingerprint.of(UnsafeRawBufferPointer($0)) }
        #expect(!print.contains("secret") && !print.contains("42") && !print.contains("z"))
        #expect(print.hasPrefix("INSERT INTO t VALUES"))
    }

    @Test(arguments: [
        "EXPLAIN", "explain analyze verbose", "EXPLAIN (COSTS OFF, FORMAT 'json')", "CREATE UNLOGGED TABLE t (a) AS",
        "EXPLAIN ANALYSE CREATE LOCAL TEMP TABLE t AS",
    ])
    func `EXECUTE is found inside other statements`(prefix: String) {
        let start = prefix.count + " EXECUTE ".count
        let found = PostgresClassifier().classify("\(prefix) EXECUTE foo(1)").single
        #expect(found?.kind == .execute(name: "foo", at: start..<start + 3))
        #expect(found?.pins.contains(.temporaryObject) == prefix.contains("TEMP"))
        #expect(found?.changesSchema == prefix.contains("CREATE"))
    }

    @Test(arguments: ["(atomic int)", "AS SELECT 1 AS execute FROM u"])
    func `a column named like a keyword does not hide the next statement`(definition: String) {
        #expect(effects("CREATE TABLE t \(definition); RESET ALL").map(\.kind) == [.plain, .resetAll])
    }
}
