// SPDX-License-Identifier: Apache-2.0

/// Filling a secondary cluster's volume.
///
/// MariaDB cannot send its files, and a dump is not an exact copy: it rounds a `FLOAT` to six digits, leaves out
/// prepared transactions, and is exact for InnoDB alone. So the primary cluster's region sends its volume, at an LSN at
/// which a reader would be mounted.
extension MariaEngine {
    /// The file with the authorization header for `curl`.
    var copyHeaderFile: String { "\(settings.directory)/source-header" }

    /// `$0` is the volume's root, the rest are curl's arguments. A transfer that stalls for five minutes is aborted.
    private static let copyScript = """
        set -o pipefail
        curl --disable --silent --show-error --fail --connect-timeout 30 --speed-limit 1 --speed-time 300 "$@" |
            tar --extract --file - --blocking-factor 256 --preserve-permissions --directory "$0" &&
            exec sync "$0/mydata/ibdata1"
        """

    /// The program that copies the volume. Exit code 0 means that everything is synced.
    func copying(from source: ReplicationSource?, _ mount: EngineMount) throws -> Launch {
        guard let volume = source?.volume else { throw EngineError.sourceUnknown }
        try writeOwn("Authorization: \(volume.authorization)\n", to: copyHeaderFile)
        // Without --capath, curl would trust the system's authorities too.
        let trust = ["--cacert", sourceAuthority, "--capath", "/dev/null"]
        let arguments = trust + ["--header", "@\(copyHeaderFile)", "--url", volume.url]
        return base(
            "/bin/bash", mount, arguments: ["-c", Self.copyScript, mount.root] + arguments, output: creationLogFile)
    }
}
