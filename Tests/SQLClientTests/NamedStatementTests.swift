// SPDX-License-Identifier: Apache-2.0

import Engines
import SQLClient
import Testing

@Suite struct NamedStatementTests {
    @Test(
        arguments: [
            ("SELECT :a, :b, :a", "SELECT $1, $2, $1", ["a", "b"]),
            ("SELECT :a::int, now()::date, x[1:2], x[i: j]", "SELECT $1::int, now()::date, x[1:2], x[i: j]", ["a"]),
            ("SELECT ':a', \":a\", $$:a$$, $x$ $$ :a $x$, E'\\':a', :b", nil, ["b"]),
            ("SELECT 1 -- :a\n, /* :a /* :a */ :a */ :b", "SELECT 1 -- :a\n, /* :a /* :a */ :a */ $1", ["b"]),
            ("SELECT ARRAY[[:1], [:2, x[1][:3]]]", "SELECT ARRAY[[$1], [$2, x[1][:3]]]", ["1", "2"]),
            ("SELECT ARRAY[:1, x[1:2], :2]", "SELECT ARRAY[$1, x[1:2], $2]", ["1", "2"]),
            ("CALL f(x := :b)", "CALL f(x := $1)", ["b"]),
            ("SELECT :größe_1", "SELECT $1", ["größe_1"]),
            (
                "SELECT x[:2] FROM t WHERE a=:2 AND b IN (:1,:2)", "SELECT x[:2] FROM t WHERE a=$1 AND b IN ($2,$1)",
                ["2", "1"]
            ),
            ("DELETE FROM t WHERE:flag", "DELETE FROM t WHERE $1", ["flag"]),
            ("", "", []),
        ] as [(String, String?, [String])])
    func `named parameters become numbered placeholders for PostgreSQL`(sql: String, text: String?, names: [String]) {
        let statement = NamedStatement(sql, for: .postgres)
        #expect(statement.text == text ?? sql.replacing(", :b", with: ", $1"))
        #expect(statement.names == names)
    }

    @Test(
        arguments: [
            ("SELECT :a, :b, :a", "SELECT ?, ?, ?", ["a", "b", "a"]),
            ("SELECT :1, :2", "SELECT ?, ?", ["1", "2"]),
            ("SELECT ':a', '\\':a', \":a\", `:a`, :b", "SELECT ':a', '\\':a', \":a\", `:a`, ?", ["b"]),
            ("SELECT @v := :b # :a\n, 1 -- :a\n /* :a */", "SELECT @v := ? # :a\n, 1 -- :a\n /* :a */", ["b"]),
        ])
    func `named parameters become one placeholder per use for MySQL`(sql: String, text: String, names: [String]) {
        let statement = NamedStatement(sql, for: .mariadb)
        #expect(statement.text == text)
        #expect(statement.names == names)
    }

    @Test(arguments: [("SELECT :a, $1", true), ("SELECT :a, a$1, '$1', $$ $1 $$", false)])
    func `a placeholder in the server's own form is detected`(sql: String, hasOne: Bool) {
        #expect(NamedStatement(sql, for: .postgres).hasOwnPlaceholder == hasOne)
    }

    @Test(arguments: [("SELECT 1;", false), ("SELECT ';' ; -- x", false), ("SELECT 1; SELECT 2", true)])
    func `a second statement after a semicolon is detected`(sql: String, isSeveral: Bool) {
        for engine in EngineKind.allCases { #expect(NamedStatement(sql, for: engine).isSeveral == isSeveral) }
    }
}
