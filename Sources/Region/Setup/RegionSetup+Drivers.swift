// SPDX-License-Identifier: Apache-2.0

internal import Keyring
internal import Logging
internal import VolumeDriver
internal import VolumeModel

/// Taking over volumes that have no writer, to find the end of their log or to change their members.
extension RegionSetup {
    /// How long a takeover may wait for a write quorum.
    static let takeoverPatience: Duration = .seconds(20)

    /// Whether an instance runs on the volume, or is meant to. True if the metadata cannot be read.
    func mayGetWriter(_ volume: VolumeID) -> Bool {
        guard let clusters = try? runnableClusters(), let instances = try? metadata.instances() else { return true }
        guard let cluster = clusters.first(where: { $0.volume == volume }), !cluster.isPaused else { return false }
        return instances.contains { $0.cluster == cluster.id && $0.isRunning }
    }

    /// A driver in the supervisor's process that has not claimed the volume yet. The caller detaches it.
    func driverWithoutEngine(of volume: VolumeID, logger: Logger) throws -> VolumeDriver {
        guard let record = try metadata.volumes().first(where: { $0.id == volume }) else {
            throw RegionError("\(volume) has been removed", remedy: "see `borealis status`")
        }
        let key = try keyring.unwrap(record.dataKey, context: VolumeKeys.context(volume))
        return try VolumeDriver(
            DriverConfiguration(volume: volume, directory: "", mode: .writer),
            storage: base("backup").remoteAccess(), keys: FixedVolumeKey(key), logger: logger)
    }
}
