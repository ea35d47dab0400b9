// SPDX-License-Identifier: Apache-2.0

package import Foundation

/// Objects by name, each written and replaced as a whole: a bucket, or a directory.
///
/// A name consists of letters, digits, `-`, `_` and `.`, with `/` between its components. Calls block and retry
/// transient failures. Thread-safe.
package protocol ObjectStore: Sendable {
    /// The address in the form that `openObjectStore` accepts. It contains no secrets.
    var address: String { get }
    /// Durable on return.
    func put(_ name: String, _ content: Data) throws
    /// Durably stores a file's content. The file must never be modified afterwards, since the store may link to it.
    func put(_ name: String, file path: String) throws
    /// Reads a small object into memory. Returns nil if it does not exist.
    func get(_ name: String) throws -> Data?
    /// Fetches an object into a new file, which must never be modified.
    /// - Throws: on any failure, including a missing object
    func get(_ name: String, file path: String) throws
    /// Returns the objects whose names have this prefix and sort after `start`, in any order.
    func objects(_ prefix: String, after start: String) throws -> [ListedObject]
    /// Removing a missing object is not an error.
    func remove(_ name: String) throws
}

/// An object's name and size, as a listing reports them.
package struct ListedObject: Sendable {
    package let name: String
    /// Nil if the store does not tell.
    package let bytes: UInt64?
}

extension ObjectStore {
    /// Where an object is, for messages. A bucket's options are left out.
    package func location(of name: String) -> String {
        "\(address.hasPrefix("/") ? address[...] : address.prefix { $0 != "?" })/\(name)"
    }

    /// Returns the names with this prefix that sort after `start`, in ascending order.
    package func list(_ prefix: String, after start: String) throws -> [String] {
        try objects(prefix, after: start).map(\.name).sorted()
    }

    /// Returns all names with this prefix, in ascending order.
    package func list(_ prefix: String) throws -> [String] { try list(prefix, after: "") }
}

/// The store at an address: `s3://BUCKET[/PREFIX][?region=NAME][&endpoint=URL]`, or the absolute path of a directory.
///
/// - Parameter environment: where to look for credentials (see `S3Credentials`)
package func openObjectStore(_ address: String, environment: [String: String]) throws -> any ObjectStore {
    if address.hasPrefix("/") { return DirectoryStore(address) }
    guard let bucket = S3Bucket(address) else {
        throw ObjectStoreError(
            "`\(address)` is not a valid object store address",
            remedy: "specify the absolute path of a directory, or s3://bucket/prefix?region=eu-central-1")
    }
    return try S3Store(bucket, environment: environment)
}

/// Whether a name, or a part of one, needs no escaping anywhere.
func isObjectName(_ text: some StringProtocol) -> Bool {
    text.utf8.allSatisfy { byte in
        switch byte {
        case 45...57, 65...90, 95, 97...122: true
        default: false
        }
    } && !text.split(separator: "/", omittingEmptySubsequences: false).contains { [".", "..", ""].contains($0) }
}
