// SPDX-License-Identifier: Apache-2.0

/// Decides when an idle cluster pauses and a paused one resumes. Uses no clock: times are inputs.
///
/// As in Aurora, the writer runs whenever one of its readers does. Here the reverse holds too: a cluster pauses as a
/// whole, once none of its instances has had a client for the idle time, and resumes as a whole.
package struct PausePolicy: Sendable {
    package enum Verdict: Sendable, Equatable { case stay, pause, resume }

    /// An address at which clients connect to the cluster.
    package struct Endpoint: Sendable {
        /// Clients that wait for an instance.
        package var waiting: Int
        /// Time since the last client disconnected. Nil while clients are connected.
        package var quietMilliseconds: Int?

        package init(waiting: Int, quietMilliseconds: Int?) {
            self.waiting = waiting
            self.quietMilliseconds = quietMilliseconds
        }
    }

    /// The idle time after which the cluster pauses; 0 means never.
    package var seconds: Int
    package var isPaused: Bool
    /// Whether the region needs the cluster's driver, even without clients.
    package var isNeeded = false
    /// How long all instances have served with no client found bypassing the endpoints. Nil unless all are serving.
    package var settledMilliseconds: Int?
    /// Empty if the connection state is unknown.
    package var endpoints: [Endpoint]

    package init(seconds: Int, isPaused: Bool, settledMilliseconds: Int?, endpoints: [Endpoint]) {
        self.seconds = seconds
        self.isPaused = isPaused
        self.settledMilliseconds = settledMilliseconds
        self.endpoints = endpoints
    }

    package var verdict: Verdict {
        if isPaused {
            return seconds == 0 || isNeeded || endpoints.contains { $0.waiting > 0 } ? .resume : .stay
        }
        guard seconds > 0, !isNeeded, !endpoints.isEmpty else { return .stay }
        let quiet = [settledMilliseconds] + endpoints.map(\.quietMilliseconds)
        return quiet.allSatisfy { $0.map { $0 >= seconds * 1000 } ?? false } ? .pause : .stay
    }
}
