// SPDX-License-Identifier: Apache-2.0

/// Whether the proxy encrypts its connections to the servers, by the names of libpq's `sslmode`.
public enum BackendTLSMode: String, Sendable, Codable, CaseIterable {
    case disable, prefer, require
    /// The certificate must also match the host name or the address that was connected to.
    case verifyFull = "verify-full"
}
