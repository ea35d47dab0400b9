// SPDX-License-Identifier: Apache-2.0

/// TCP keepalive for SQL connections. A client that vanishes keeps its locks for a minute, not for the default two
/// hours, and no firewall forgets a pooled connection.
package enum Keepalive {
    package static let idleSeconds = 30
    package static let intervalSeconds = 10
    package static let probes = 3
}
