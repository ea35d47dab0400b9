// SPDX-License-Identifier: Apache-2.0

/// Which settings a running proxy can change.
extension ProxyConfiguration {
    /// The settings that differ in `wanted` and need a restart, by their names in the file.
    func differences(needingRestart wanted: ProxyConfiguration) -> [String] {
        var names: [String] = []
        if wanted.threads != threads { names.append("threads") }
        if wanted.metrics != metrics { names.append("metrics") }
        if wanted.proxyID != proxyID { names.append("proxy_id") }
        // Groups are identified only by their position.
        if wanted.groups.map(\.engine) != groups.map(\.engine) { names.append("groups") }
        return names
    }

    /// This configuration, with the settings that need a restart taken from `running`.
    func keeping(_ running: ProxyConfiguration) -> ProxyConfiguration {
        var kept = self
        kept.threads = running.threads
        kept.metrics = running.metrics
        kept.proxyID = running.proxyID
        return kept
    }
}
