// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// Where a bucket's objects are.
///
/// Amazon's buckets use virtual-hosted URLs (`https://BUCKET.s3.REGION.amazonaws.com/KEY`). Buckets at a custom
/// endpoint use path-style URLs (`ENDPOINT/BUCKET/KEY`), which every other S3 server understands.
struct S3Bucket {
    /// The address as originally given.
    let address: String
    let region: String
    /// Prepended to every key. Either empty or ends with `/`.
    let prefix: String
    /// Scheme and authority, such as `https://backups.s3.eu-central-1.amazonaws.com`.
    let server: String
    /// The URL path before a key: `/` or `/BUCKET/`.
    let root: String

    init?(_ address: String) {
        guard let url = URLComponents(string: address), url.scheme == "s3", let bucket = url.host, !bucket.isEmpty,
            isObjectName(bucket)
        else { return nil }
        let path = url.path.split(separator: "/").joined(separator: "/")
        guard path.isEmpty || isObjectName(path) else { return nil }
        self.address = address
        prefix = path.isEmpty ? "" : path + "/"
        var region = "us-east-1"
        var endpoint: String?
        for item in url.queryItems ?? [] {
            guard let value = item.value, !value.isEmpty else { return nil }
            switch item.name {
            case "region": region = value
            case "endpoint": endpoint = value
            default: return nil
            }
        }
        self.region = region
        if var endpoint {
            while endpoint.hasSuffix("/") { endpoint.removeLast() }
            guard let server = URLComponents(string: endpoint), ["http", "https"].contains(server.scheme),
                server.host?.isEmpty == false, server.user == nil, server.path.isEmpty, server.query == nil,
                UInt16(exactly: server.port ?? 0) != nil
            else { return nil }
            self.server = endpoint
            root = "/\(bucket)/"
        } else if bucket.contains(".") {
            // Amazon's wildcard certificate covers only one label, so a name with dots needs a path-style URL.
            server = "https://s3.\(region).amazonaws.com"
            root = "/\(bucket)/"
        } else {
            server = "https://\(bucket).s3.\(region).amazonaws.com"
            root = "/"
        }
    }

    /// The value of the signed `host` header.
    var host: String { String(server.drop { $0 != ":" }.dropFirst(3)) }
}
