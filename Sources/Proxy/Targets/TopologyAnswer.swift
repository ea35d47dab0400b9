// SPDX-License-Identifier: Apache-2.0

package struct TopologyAnswer {
    var isWriter: Bool
    var lagSeconds: Double
    /// If two targets claim to be the writer, the higher generation wins.
    var generation: Int
    /// Whether only a promotion raises `generation`, so that a writer with a lower one is stale.
    var isEpoch = false
    /// The reader has replayed all the log it received, and is no longer streaming.
    var isCutOff = false
    var isStreaming = true
    /// Identifies the log that the server writes or streams, if the monitor's account may see that: a PostgreSQL
    /// timeline, or a MySQL writer's server id.
    var origin: Int?
    /// The `origin` that a MySQL server receives from, or is connecting to. It may claim to be a writer all the same.
    var upstream: Int?
}

extension TopologyAnswer {
    package static func writer(epoch: Int) -> Self {
        Self(isWriter: true, lagSeconds: 0, generation: epoch, isEpoch: true)
    }
    package static func reader(lagSeconds: Double) -> Self {
        Self(isWriter: false, lagSeconds: lagSeconds, generation: 0)
    }
}
