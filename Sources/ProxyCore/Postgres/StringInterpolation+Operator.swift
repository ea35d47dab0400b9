// SPDX-License-Identifier: Apache-2.0

extension DefaultStringInterpolation {
    /// A built-in operator, for SQL that runs under a `search_path` that is not ours. Another user's operator could be
    /// found first there, and would run with the session's privileges (CVE-2018-1058).
    ///
    /// All such operators have the same precedence. `IN` and `LIKE` are operators too, and must be spelled with these.
    package mutating func appendInterpolation(op symbol: String) { appendLiteral("OPERATOR(pg_catalog.\(symbol))") }
}
