// SPDX-License-Identifier: Apache-2.0

/// TCP keepalive for SQL clients: one that vanishes keeps its locks for a minute, not for the default two hours.
package enum Keepalive {
    package static let idleSeconds = 30
    package static let intervalSeconds = 10
    package static let probes = 3
}
