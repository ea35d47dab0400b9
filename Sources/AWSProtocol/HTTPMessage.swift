// SPDX-License-Identifier: Apache-2.0

/// A request exactly as received, which is the form that was signed.
package struct HTTPRequestMessage: Sendable {
    package var method: String
    /// The path without the query, still percent-encoded.
    package var path: String
    /// The raw text after the `?`.
    package var query: String
    /// Headers in the order received, including `host`, with lower-case names.
    package var headers: [(name: String, value: String)]
    package var body: [UInt8]
    /// Whether it came through TLS.
    package var isSecure = false

    package init(
        method: String, path: String, query: String, headers: [(name: String, value: String)], body: [UInt8]
    ) {
        self.method = method
        self.path = path
        self.query = query
        self.headers = headers
        self.body = body
    }

    /// The value of the first header with this lower-case name.
    package func header(_ name: String) -> String? { headers.first { $0.name == name }?.value }
}

package struct HTTPResponseMessage: Sendable, Equatable {
    package var status: Int
    package var contentType: String
    package var headers: [String: String]
    package var body: [UInt8]

    package init(status: Int, contentType: String, headers: [String: String] = [:], body: [UInt8]) {
        self.status = status
        self.contentType = contentType
        self.headers = headers
        self.body = body
    }
}
