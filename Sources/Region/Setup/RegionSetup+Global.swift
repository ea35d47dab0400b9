// SPDX-License-Identifier: Apache-2.0

internal import Endpoints
internal import Engines
internal import Foundation
internal import Keyring
internal import NetworkModel

extension RegionSetup {
    /// A cluster's role in a global cluster. Nil if it was never a member.
    func globalPart(of cluster: ClusterRecord) throws -> GlobalPart? {
        guard let sealed = cluster.global else { return nil }
        let text = try keyring.unwrapText(sealed, context: WrapContext.globalPart(of: cluster.id))
        return try JSONDecoder().decode(GlobalPart.self, from: Data(text.utf8))
    }

    func save(_ part: GlobalPart, of cluster: String) throws {
        let text = try MetadataStore.text(part)
        let sealed = try keyring.wrapText(text, context: WrapContext.globalPart(of: cluster))
        try metadata.setGlobalPart(sealed, cluster: cluster)
    }

    /// Another region may have taken over as primary while this one was down, so a primary cluster accepts no writes
    /// until the other regions have been asked.
    func awaitPeers() throws {
        guard options.api else { return }
        for cluster in try metadata.clusters() {
            if let part = try globalPart(of: cluster), part.isPrimary, part.isShared {
                awaited.insert(cluster.id)
            }
        }
    }

    /// The source address ranges of replicating regions. A region on this same machine connects from an address in this
    /// region's network.
    func remotes(_ part: GlobalPart) -> [String] {
        part.followers.map { address in
            if let network, network.contains(address) { return "\(network.address(at: 0))/\(network.bits)" }
            return "\(address)/32"
        }.sorted()
    }
}
