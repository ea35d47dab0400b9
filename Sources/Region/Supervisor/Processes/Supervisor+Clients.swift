// SPDX-License-Identifier: Apache-2.0

/// Finding the process to send a request to.
extension Supervisor {
    /// The process that runs an instance.
    func process(of instance: String) -> String {
        switch setup.layout {
        case .compact: keepers.first(where: \.hostsNodes)?.role ?? "storage"
        case .zones: RoleKind.instance.role(instance)
        }
    }

    /// A cluster's writer, provided that its process still reports it. Resumes a paused cluster first.
    func runningWriter(of cluster: String) throws -> String {
        try awaken(cluster)
        let writer = try setup.metadata.cluster(cluster)?.writer
        guard let writer, let (status, ago) = heard(of: writer), status.part == .writer,
            ago < .milliseconds(FailoverPolicy.silenceLimitMilliseconds)
        else {
            try checkHasWriter(self.cluster(cluster))
            throw RegionError("\(cluster) has no running writer", remedy: "see `borealis status`")
        }
        return writer
    }

    func client(forWriterOf cluster: String) throws -> AdminClient {
        try client(ofInstance: runningWriter(of: cluster))
    }

    /// A client for the process that runs an instance.
    func client(ofInstance id: String) -> AdminClient { client(ofRole: process(of: id)) }

    func client(ofRole role: String) -> AdminClient {
        keeper(ofRole: role)?.client ?? AdminClient(path: directory.socket(role))
    }
}
