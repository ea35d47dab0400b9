// SPDX-License-Identifier: Apache-2.0

/// Whether a cluster that nobody uses is paused, and a paused one resumed. A value without a clock: times are facts.
///
/// As in Aurora, a writer is there whenever one of its readers is. Here readers follow it: a cluster is paused as a whole,
/// once nobody has been connected to any of its instances for so long, and resumed as a whole.
package struct PausePolicy: Sendable {
    package enum Verdict: Sendable, Equatable { case stay, pause, resume }

    /// An address at which clients come to the cluster.
    package struct Endpoint: Sendable {
        /// Clients that wait for an instance.
        package var waiting: Int
        /// Since the last client left; nil while there are some.
        package var quietMilliseconds: Int?

        package init(waiting: Int, quietMilliseconds: Int?) {
            self.waiting = waiting
            self.quietMilliseconds = quietMilliseconds
        }
    }

    /// For how long nobody may have been there; 0: it is never paused.
    package var seconds: Int
    package var isPaused: Bool
    /// Whether the region needs its driver, whoever is connected.
    package var isNeeded = false
    /// Since all its instances serve, and nobody was found to use them but through endpoints; nil: not all do.
    package var settledMilliseconds: Int?
    /// None: it is not known who is connected.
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
