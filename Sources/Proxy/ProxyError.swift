// SPDX-License-Identifier: Apache-2.0

/// What the proxy could not do, and why.
struct ProxyError: Error, CustomStringConvertible {
    let description: String

    init(_ attempt: String, _ cause: any Error) { description = "\(attempt): \(cause)" }
}
