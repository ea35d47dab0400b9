// SPDX-License-Identifier: Apache-2.0

package import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging

/// Everything a region keeps on a machine.
///
///     format              the layout version
///     lock                held by the supervisor; its process id
///     metadata.sqlite     clusters, volumes, nodes (0600)
///     hosts/              invitations for the other machines of the region (0700)
///     host.json           on a host, which has no metadata of its own: its invitation (0600)
///     supervisor.json     on a host: the last heartbeat from the supervisor (0600)
///     term.json           on a host: which supervisor it follows (0600)
///     probe               in a multi-machine region: rewritten to test the disk
///     keys/ tls/          the key ring; the local authority and each process's certificate (0700)
///     run/                settings, sockets and locks of the processes; layers on their way to a backup (0700)
///     backups/            backups in the `BackupCatalog` layout, unless stored elsewhere (0700)
///     storage/ROLE/       a storage process's journal and segments (0700)
///     instances/ID/       volume/ (the local cache), dropped/ (one to delete), engine/ (settings, socket, log)
///     lib/                the shim, where every account can load it
///     logs/               one file per process (0700)
///     audit/              who called the AWS API (0700)
///     streams/            activity streams, sealed and kept for a day (0700)
///     insights.sqlite     Performance Insights session activity, sealed (0600)
///     logs.sqlite         exported logs and enhanced monitoring, sealed (0600)
///
/// The directory itself is 0711: an engine's account passes through to its instance and can list nothing.
package struct DataDirectory: Sendable {
    /// To be raised with any change that an older version would take for damage, such as a new kind of journal entry.
    package static let format = 1

    /// Characters that the dynamic loader or an engine's configuration would not treat as part of a path.
    private static let special = #":,#$\'""#

    package let path: String

    package init(path: String) { self.path = path }

    /// The inverse of `instance`.
    init(holding instance: String) {
        path = ((instance as NSString).deletingLastPathComponent as NSString).deletingLastPathComponent
    }

    /// The default: $XDG_STATE_HOME/borealis, or else ~/.local/state/borealis; root's is /var/lib/borealis, because the
    /// engine's account cannot pass through root's home.
    package static func standard(environment: [String: String]) -> String {
        if let state = environment["XDG_STATE_HOME"], state.hasPrefix("/") { return "\(state)/borealis" }
        if getuid() == 0 { return "/var/lib/borealis" }
        return "\(environment["HOME"] ?? NSHomeDirectory())/.local/state/borealis"
    }

    /// An absolute path without `.`, `..` or a slash at its end.
    package static func resolve(_ path: String) -> String {
        URL(fileURLWithPath: path).standardizedFileURL.path
    }

    package var metadata: String { "\(path)/metadata.sqlite" }
    /// The invitation file for a zone's host.
    package func invitation(_ zone: String) -> String { "\(path)/hosts/\(zone).json" }
    package var ownInvitation: String { "\(path)/host.json" }
    var heartbeat: String { "\(path)/supervisor.json" }
    var probe: String { "\(path)/probe" }
    var keys: String { "\(path)/keys" }
    package var keyring: String { "\(keys)/keyring.json" }
    package var tls: String { "\(path)/tls" }
    package var run: String { "\(path)/run" }
    package var lock: String { "\(path)/lock" }
    package var shim: String { "\(path)/lib/libborealis_shim.so" }
    package var regionSocket: String { "\(run)/region.sock" }
    package func socket(_ role: String) -> String { "\(run)/\(role).sock" }
    package func configuration(_ role: String) -> String { "\(run)/\(role).json" }
    package func lock(of role: String) -> String { "\(run)/\(role).lock" }
    package func failure(_ role: String) -> String { "\(run)/\(role).error" }
    package func log(_ role: String) -> String { "\(path)/logs/\(role).log" }
    package func storage(_ role: String) -> String { "\(path)/storage/\(role)" }
    var instances: String { "\(path)/instances" }
    package func instance(_ id: String) -> String { "\(instances)/\(id)" }
    package func engine(_ instance: String) -> String { "\(self.instance(instance))/engine" }

    /// The storage processes that have a directory here. Does not access the directories' content. Other entries are
    /// the operator's, such as the mount point of a node's disk.
    func storageRoles() throws -> [String] {
        try Directory.ownNames(in: "\(path)/storage").filter(RegionSetup.allStorageRoles.contains)
    }

    /// Throws if an engine's account could not traverse the path to its instance directory.
    package func checkPassage(of account: EngineAccount?) throws {
        guard let account, let obstacle = account.obstacle(on: path) else { return }
        throw RegionError(
            "the account \(account.name) cannot access \(obstacle)",
            remedy: "choose --data under /var/lib, or run `chmod o+x \(obstacle)`")
    }

    /// Creates and locks the directory for a supervisor or a host. The process exits if the directory is removed.
    func occupy(logger: Logger) throws -> FileLock {
        try make()
        // Wait briefly: a process that only probes the lock also holds it for a moment.
        switch try FileLock.acquire(lock, waitMilliseconds: 200) {
        case .busy(let pid): throw RegionError.isRunning(pid)
        case .held(let held):
            held.endProcessWhenLost(lock, logger: logger)
            return held
        }
    }

    /// Creates missing directories and checks existing ones. Idempotent. The caller holds the lock.
    package func prepare() throws {
        try make()
        try checkFormat()
        for name in ["keys", "tls", "run", "storage", "logs"] { try make("\(path)/\(name)", mode: 0o700) }
        try makeUnlessDiskHasFailed(instances, mode: 0o711)
        try make("\(path)/lib", mode: 0o755)
        for folder in [keys, tls] { Self.withdrawFromGroup(filesIn: folder) }
    }

    /// Kubernetes gives a pod's `fsGroup` access to every file of a volume, at each mount.
    private static func withdrawFromGroup(filesIn folder: String) {
        for file in names(in: folder).map({ "\(folder)/\($0)" }) {
            let mode = try? FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? UInt
            if mode == 0o660 { chmod(file, 0o600) }
        }
    }

    /// Whether a region was ever started here.
    package var exists: Bool { FileManager.default.fileExists(atPath: "\(path)/format") }

    /// Whether this machine takes commands from the supervisor of another one. After an I/O error that is assumed,
    /// or a host would become a supervisor without an election.
    package var isOfHost: Bool { access(ownInvitation, F_OK) == 0 || errno == EIO || errno == ENOMEM }

    /// Throws on a host, whose copies of the region's files are overwritten by the supervisor's.
    package func checkIsNoHost() throws {
        if isOfHost { throw RegionError.isHost(of: try Invitation.load(ownInvitation).zone) }
    }

    /// Whether the metadata file exists. An empty file does not count, because `sqlite3` creates one when pointed at a
    /// missing file. A file that cannot be examined does count, or a possibly older copy would replace it.
    package var hasMetadata: Bool {
        guard let size = try? FileManager.default.attributesOfItem(atPath: metadata)[.size] as? UInt64 else {
            return access(metadata, F_OK) == 0 || errno != ENOENT
        }
        return size > 0
    }

    /// Refuses a directory that a newer program wrote, and notes the format in any other.
    package func checkFormat() throws {
        let file = "\(path)/format"
        func note() throws { try PrivateFile.write(Data("\(Self.format)\n".utf8), to: file) }
        if PrivateFile.isAbsent(file) { return try note() }
        guard let data = FileManager.default.contents(atPath: file) else {
            throw RegionError(
                "cannot read \(file)",
                remedy: "run as the owner of \(path); if the file is damaged, write \(Self.format) into it")
        }
        let text = String(decoding: data, as: UTF8.self).trimmingCharacters(in: .whitespacesAndNewlines)
        guard let found = Int(text) else {
            throw RegionError(
                "\(file) does not contain a number", remedy: "choose another --data, or restore this one from a backup")
        }
        guard found <= Self.format else {
            throw RegionError(
                "\(path) has format \(found), but this version supports \(Self.format) and older",
                remedy: "use the newer borealis that wrote it")
        }
        if found < Self.format { try note() }
    }

    /// Creates the directory itself. An existing directory may be unrelated, so nothing is changed, not even its mode,
    /// until that is ruled out.
    package func make() throws {
        if exists {
            try checkFormat()
            try checkOwner()
        } else {
            try Self.checkCharacters(of: path, option: "--data")
        }
        if !exists, access(path, F_OK) == 0 {
            guard let names = try? Directory.ownNames(in: path) else {
                throw RegionError("cannot list \(path)", remedy: "give --data a directory that this account owns")
            }
            guard names.allSatisfy(isOfFirstStart) else {
                throw RegionError("\(path) holds other files", remedy: "give --data an empty or a new directory")
            }
        }
        try make(path, mode: 0o711)
    }

    /// Root would follow the links in another account's region, and leave files that the account cannot use.
    package func checkOwner() throws {
        let marker = try? FileManager.default.attributesOfItem(atPath: "\(path)/format")
        guard let id = marker?[.ownerAccountID] as? UInt, id != geteuid(), id != 0 else { return }
        let owner = marker?[.ownerAccountName] as? String ?? "user \(id)"
        throw RegionError(
            "the region in \(path) belongs to \(owner)", remedy: "run as that account, or take it over with `chown -R`")
    }

    /// - Parameter option: the command-line option that sets the path
    static func checkCharacters(of path: String, option: String) throws {
        guard let odd = path.first(where: { $0.isWhitespace || special.contains($0) }) else { return }
        throw RegionError(
            "\(path) contains \(String(reflecting: odd))",
            remedy: "choose a \(option) path without spaces or any of \(special)")
    }

    /// Whether an entry could be left over from a first start that exited before writing the format file.
    private func isOfFirstStart(_ name: String) -> Bool {
        // A disk for the caches may have been mounted in advance.
        if name == "instances" { return (try? Directory.ownNames(in: "\(path)/\(name)"))?.isEmpty == true }
        guard name == "logs" else { return name == "lock" || name.hasPrefix("format.") && name.hasSuffix(".new") }
        return Self.names(in: "\(path)/logs").allSatisfy { $0.hasPrefix("region.log") }
    }

    /// Requires a user-supplied directory to be empty or absent, since existing files would be mistaken for ours. Call
    /// this before `make`, which changes the mode.
    static func checkUnused(_ path: String) throws {
        guard let names = try? Directory.ownNames(in: path), names.isEmpty else {
            throw RegionError("\(path) is not an empty directory", remedy: "give --directory an empty or a new one")
        }
    }

    /// Missing parents are created too. Engines' accounts can pass through them, whatever the umask.
    package func make(_ path: String, mode: UInt32) throws {
        if access(path, F_OK) != 0 {
            let parent = (path as NSString).deletingLastPathComponent
            if parent.count > 1, access(parent, F_OK) != 0 { try make(parent, mode: 0o711) }
            do { try Directory.make(path, mode: mode) } catch {
                if error.errno == ENOSPC { throw error }
                throw RegionError(
                    "cannot create \(path): \(Errno.text(error.errno))",
                    remedy: "choose another directory with --data")
            }
        }
        guard !Self.isSquatted(path) else {
            throw RegionError(
                "\(path) belongs to another account", remedy: "run as its owner, or choose another directory")
        }
        guard chmod(path, mode) == 0, access(path, R_OK | W_OK | X_OK) == 0 else {
            throw RegionError(
                "cannot use \(path): \(Errno.text(errno))",
                remedy: "run as its owner, or choose another --data, such as a new directory within it")
        }
    }

    /// Like `make`, for a directory whose failed disk must not keep the rest of the machine down. Its users report it.
    func makeUnlessDiskHasFailed(_ path: String, mode: UInt32) throws {
        if access(path, W_OK) != 0, errno == EROFS || errno == EIO { return }
        try make(path, mode: mode)
    }

    /// Makes an instance's directory if its disk allows. The instance reports a broken disk itself, and must still get
    /// new settings: a former writer would otherwise keep claiming the volume.
    func makeForInstance(_ path: String) throws {
        do { try make(path, mode: 0o711) } catch { if Self.isSquatted(path) { throw error } }
    }

    /// Whether another account has created `path` in a place such as `/tmp`. It could replace the libraries in it.
    private static func isSquatted(_ path: String) -> Bool {
        let parent = (path as NSString).deletingLastPathComponent + "/."
        guard let owner = try? FileManager.default.attributesOfItem(atPath: path)[.ownerAccountID] as? UInt,
            let mode = try? FileManager.default.attributesOfItem(atPath: parent)[.posixPermissions] as? UInt
        else { return false }
        return owner != geteuid() && owner != 0 && mode & 0o002 != 0
    }

    /// Checks that the longest socket path that the region needs fits in a Unix socket address.
    package func checkSocketPaths(instance: String, port: Int) throws {
        try Self.checkSocketPath(engine: engine(instance), port: port, under: path, option: "--data")
    }

    /// Like `checkSocketPaths`, for a new instance in an existing region, where only the name can change.
    package func checkName(ofInstance name: String, port: Int) throws {
        let excess = -PostgresEngine.socketRoom(in: engine(name), port: port)
        guard excess > 0 else { return }
        throw RegionError(
            "the name \(name) is too long for Unix sockets in \(path)",
            remedy: "choose a name that is \(excess) characters shorter")
    }

    static func checkSocketPath(engine: String, port: Int, under path: String, option: String) throws {
        let excess = -PostgresEngine.socketRoom(in: engine, port: port)
        guard excess > 0 else { return }
        throw RegionError(
            "the path \(path) is too long for Unix sockets by \(excess) bytes",
            remedy: "choose a shorter one with \(option)")
    }
}
