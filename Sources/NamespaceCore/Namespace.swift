// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// A volume's names: which paths there are, which file each one names, how large the files are and where their chunks
/// live.
///
/// This is a copy-on-write value type. Paths are relative to the volume's root, without a leading `/`, and the root is
/// the empty path. Paths are resolved through a tree of directories rather than looked up whole, so renaming a
/// directory changes no entry below it.
///
/// Nothing here traps on odd input. An operation that POSIX would refuse throws, and changes no name or file.
public struct Namespace: Sendable {
    /// What a path names.
    public enum Entry: Hashable, Sendable {
        case directory(mode: UInt32)
        case file(FileID)
        case symlink(target: String)
    }

    /// A file's metadata, apart from its names.
    public struct File: Hashable, Sendable {
        /// Bytes.
        public var size: UInt64
        public var mode: UInt32
        /// How many names it has; never 0 for a file that is listed.
        public var links: UInt32
        /// Which group holds which chunk, sorted by chunk; a chunk that is not listed was never written.
        public var chunks: [ChunkPlace]

        public init(size: UInt64 = 0, mode: UInt32, links: UInt32 = 1, chunks: [ChunkPlace] = []) {
            self.size = size
            self.mode = mode
            self.links = links
            self.chunks = chunks
        }
    }

    public struct ChunkPlace: Hashable, Sendable {
        public var chunk: UInt64
        public var group: GroupID

        public init(chunk: UInt64, group: GroupID) {
            self.chunk = chunk
            self.group = group
        }
    }

    /// A directory's number in the arena; the root is 0.
    typealias DirectoryID = Int

    enum Node: Hashable, Sendable {
        case directory(DirectoryID)
        case file(FileID)
        case symlink(String)
    }

    /// A name within a directory. It compares by its bytes, as in Linux, whereas `String` equates Unicode's normal forms.
    struct Name: Hashable, Comparable, Sendable {
        let text: String

        init(_ text: String) { self.text = text }
        static func == (a: Name, b: Name) -> Bool { a.text.utf8.elementsEqual(b.text.utf8) }
        static func < (a: Name, b: Name) -> Bool { a.text.utf8.lexicographicallyPrecedes(b.text.utf8) }
    }

    struct Directory: Sendable {
        var mode: UInt32
        var parent: DirectoryID
        var children: [Name: Node] = [:]
    }

    static let root: DirectoryID = 0
    /// The longest name that a cache's file system takes.
    static let nameBytesMax = 255
    /// The longest path or symbolic link target. With a cache's own path before it, it stays below PATH_MAX.
    static let pathBytesMax = 3072

    /// Nil where a directory was removed. `free` lists those slots.
    var directories: [Directory?]
    var free: [DirectoryID] = []
    var files: [FileID: File] = [:]

    /// The largest file id that any operation named so far, removed files included.
    public internal(set) var maximumFileID: FileID = .none

    /// An empty volume: only the root.
    public init(rootMode: UInt32 = 0o700) { directories = [Directory(mode: rootMode, parent: 0)] }
}

/// Why an operation was refused; the cases are those of `errno(3)`.
public enum NamespaceError: Error, Hashable, Sendable, CustomStringConvertible {
    /// ENOENT: a path or a part of it does not exist.
    case noEntry(String)
    /// No file has this id: it never existed or its last name is gone.
    case noFile(FileID)
    /// EEXIST
    case exists(String)
    /// ENOTDIR
    case notDirectory(String)
    /// EISDIR
    case isDirectory(String)
    /// ENOTEMPTY
    case notEmpty(String)
    /// EINVAL: an empty path, a name such as `..`, file id 0, a directory moved into itself.
    case invalid(String)
    /// Bytes that are not a snapshot.
    case badSnapshot(String)

    public var description: String {
        switch self {
        case .noEntry(let path): "a part of \(path) does not exist"
        case .noFile(let file): "file \(file.value) does not exist"
        case .exists(let path): "\(path) already exists"
        case .notDirectory(let path): "a part of \(path) is not a directory"
        case .isDirectory(let path): "\(path) is a directory"
        case .notEmpty(let path): "\(path) is not empty"
        case .invalid(let path): "the operation on \(path) is invalid"
        case .badSnapshot(let reason): "the namespace snapshot is damaged: \(reason)"
        }
    }
}

// MARK: - Looking things up

extension Namespace {
    public var fileCount: Int { files.count }
    public var directoryCount: Int { directories.count - free.count }

    /// What the path names; nil if nothing. O(depth).
    public func entry(at path: String) -> Entry? {
        if path.isEmpty { return directories[Self.root].map { .directory(mode: $0.mode) } }
        guard let (parent, name) = try? locate(path), let node = directories[parent]?.children[name] else { return nil }
        return describe(node)
    }

    /// The id of the file that the path names; nil if it names none.
    public func fileID(at path: String) -> FileID? {
        if case .file(let id) = entry(at: path) { return id }
        return nil
    }

    public func file(_ id: FileID) -> File? { files[id] }

    /// Bytes; nil if there is no such file.
    public func size(of id: FileID) -> UInt64? { files[id]?.size }

    /// The group that holds a chunk of a file; nil if the chunk was never mapped. O(log chunks).
    public func group(of id: FileID, chunk: UInt64) -> GroupID? {
        guard let file = files[id] else { return nil }
        let at = Self.position(of: chunk, in: file.chunks)
        guard at < file.chunks.count, file.chunks[at].chunk == chunk else { return nil }
        return file.chunks[at].group
    }

    /// Ids of all files, ascending. O(n log n).
    public var fileIDs: [FileID] { files.keys.sorted() }

    /// The first index in `chunks` whose chunk is not below `chunk`.
    static func position(of chunk: UInt64, in chunks: [ChunkPlace]) -> Int {
        if let last = chunks.last, last.chunk < chunk { return chunks.count }
        return chunks.partitioningIndex { $0.chunk >= chunk }
    }

    func describe(_ node: Node) -> Entry {
        switch node {
        case .directory(let id): .directory(mode: directories[id]?.mode ?? 0)
        case .file(let id): .file(id)
        case .symlink(let target): .symlink(target: target)
        }
    }

    /// Returns the path's parent directory and last component. Empty components (`a//b`, `a/`) are skipped.
    func locate(_ path: String) throws(NamespaceError) -> (DirectoryID, Name) {
        var at = Self.root
        var name: Substring?
        for part in path.utf8.split(separator: UInt8(ascii: "/")).lazy.map(Substring.init) {
            if let parent = name {
                switch directories[at]?.children[Name(String(parent))] {
                case .directory(let next): at = next
                case nil: throw .noEntry(path)
                default: throw .notDirectory(path)
                }
            }
            name = part
        }
        guard let name, name.utf8.count <= Self.nameBytesMax, path.utf8.count <= Self.pathBytesMax else {
            throw .invalid(path)
        }
        guard Self.isSafe(name: name) else { throw .invalid(path) }
        return (at, Name(String(name)))
    }

    /// An engine's administrator can forge paths. None may lead out of a cache or an archive.
    static func isSafe(name: some StringProtocol) -> Bool {
        !name.isEmpty && name != "." && name != ".." && !name.utf8.contains { $0 == 0 || $0 == UInt8(ascii: "/") }
    }
}
