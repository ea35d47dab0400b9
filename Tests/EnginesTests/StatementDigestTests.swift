// SPDX-License-Identifier: Apache-2.0

import Engines
import Testing

@Suite struct StatementDigestTests {
    private static let postgres = [
        ("SELECT a1 FROM t2 WHERE id = 17 AND x > 1.5e3", "SELECT a1 FROM t2 WHERE id = ? AND x > ?"),
        ("  SELECT /* who */ 1 -- why\n\t+ $12 ", "SELECT ? + ?"),
        (#"SELECT 'it''s', "a ""1"" b" FROM t"#, #"SELECT ?, "a ""1"" b" FROM t"#),
        (#"SELECT 'C:\' || E'\'x' || email"#, "SELECT ? || ? || email"),
        ("DO $a$ SELECT $$ 'x' $$ $a$; SELECT $$y$$", "DO ?; SELECT ?"),
        ("SET a = a + -7, b = b -7", "SET a = a + ?, b = b -?"),
        ("WHERE id IN (1,-2, 3 )", "WHERE id IN (?, ... )"),
        ("VALUES (1, 'a'), (2, 'b'),(3, 'c')", "VALUES (?, ...)"),
        ("SELECT j ? 'k', größe$1 # 2", "SELECT j ? ?, größe$1 # ?"),
        ("PASSWORD /* /* */ ' */ 'secret'", "PASSWORD ?"),
        ("PASSWORD --\r'a\nsecret'", "PASSWORD ?"),
    ]

    private static let mariadb = [
        (#"SELECT `a 1`, "x\"y" + 'a\'b' # why"#, "SELECT `a 1`, ? + ?"),
        ("INSERT INTO t VALUES (?), (0x1F)", "INSERT INTO t VALUES (?)"),
        ("SELECT a--'b\nsecret' /* /* */ -- c", "SELECT a--?"),
    ]

    @Test(arguments: postgres)
    func `values, comments and layout are left out`(statement: String, digest: String) {
        #expect(StatementDigest.text(of: statement, for: .postgres) == digest)
    }

    @Test(arguments: mariadb)
    func `MariaDB's quoting rules are followed`(statement: String, digest: String) {
        #expect(StatementDigest.text(of: statement, for: .mariadb) == digest)
    }

    @Test func `a truncated statement never reveals a value`() {
        let statement = #"ALTER ROLE a PASSWORD 'zq''zq' /* zq */ VALID E'zq\'zq' $x$ zq $x$"#
        for length in 0...statement.count {
            #expect(!StatementDigest.text(of: String(statement.prefix(length)), for: .postgres).contains("z"))
        }
    }

    @Test func `a statement that may have a password is kept without its values`() {
        var session = ActiveSession(wait: nil)
        session.setStatement("CREATE USER a Identified BY 'secret'", of: .mariadb)
        #expect(session.statement == "CREATE USER a Identified BY ?")
        session.setStatement("SET password\u{301} = 'secret'", of: .mariadb)
        #expect(!session.statement.contains("secret"))
        session.setStatement("SELECT 'plain'", of: .mariadb)
        #expect(session.statement == "SELECT 'plain'")
    }
}
