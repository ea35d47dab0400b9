// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Walking the tree.
extension Namespace {
    public struct Item: Hashable, Sendable {
        public var path: String
        public var entry: Entry

        public init(path: String, entry: Entry) {
            self.path = path
            self.entry = entry
        }
    }

    /// Every name but the root, each directory before what it holds, siblings in the order of their UTF-8 bytes.
    /// O(n log n).
    public var items: [Item] {
        var result: [Item] = []
        result.reserveCapacity(files.count + directories.count)
        forEachItem { result.append($0) }
        return result
    }

    /// As `items`, without collecting them.
    public func forEachItem(_ body: (Item) throws -> Void) rethrows {
        try walk { path, _, _, node in try body(Item(path: path, entry: describe(node))) }
    }

    /// All names of a file, in the order of `items`. O(n): for tools and tests.
    public func paths(of id: FileID) -> [String] {
        items.compactMap { $0.entry == .file(id) ? $0.path : nil }
    }

    /// The same order as `items`; iterative, since a hostile snapshot may nest without bound.
    func walk(
        from top: DirectoryID = Self.root,
        _ body: (_ path: String, _ parent: DirectoryID, _ name: String, _ node: Node) throws -> Void
    ) rethrows {
        var stack: [(path: String, parent: DirectoryID, name: String, node: Node)] = []
        func push(_ directory: DirectoryID, _ prefix: String) {
            guard let children = directories[directory]?.children else { return }
            for (name, node) in children.sorted(by: { $0.key > $1.key }) {
                stack.append((prefix + name.text, directory, name.text, node))
            }
        }
        push(top, "")
        while let (path, parent, name, node) = stack.popLast() {
            try body(path, parent, name, node)
            if case .directory(let id) = node { push(id, path + "/") }
        }
    }
}

extension Namespace: Equatable {
    /// Same names, files and root mode; how the directories are numbered does not matter. O(n log n).
    public static func == (a: Namespace, b: Namespace) -> Bool {
        a.files == b.files && a.entry(at: "") == b.entry(at: "") && a.maximumFileID == b.maximumFileID
            && a.items == b.items
    }
}
