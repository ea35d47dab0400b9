// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import PostgresWire

extension PostgresEngine {
    /// The verifier that `PASSWORD` accepts in place of an ASCII password, in `pg_authid` format. Other passwords would
    /// have to be normalized first (SASLprep). Costs some milliseconds.
    package static func passwordVerifier(
        of password: String, salt: [UInt8] = (0..<16).map { _ in UInt8.random(in: .min ... .max) }
    ) -> String {
        let verifier = SCRAMVerifier(password: Secret(password), salt: salt)
        let cost = "\(verifier.iterations):\(Base64.encode(salt))"
        return "SCRAM-SHA-256$\(cost)$\(Base64.encode(verifier.storedKey)):\(Base64.encode(verifier.serverKey))"
    }
}

extension MariaEngine {
    /// The hash that `IDENTIFIED VIA mysql_native_password USING` takes. Nil for MySQL, which computes its hashes
    /// itself and leaves passwords out of its logs.
    package static func passwordHash(of password: String, binaries: String) -> String? {
        MySQLServer.find(in: binaries)?.server.flavour == .mysql ? nil : MariaAccounts.hash(of: password)
    }
}
