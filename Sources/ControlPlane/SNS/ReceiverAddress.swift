// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// The `http` or `https` URL of a receiver of a topic's messages.
struct ReceiverAddress {
    /// Without the user and the password.
    let url: String
    /// The `Authorization` header value for the URL's user and password.
    let authorization: String?

    /// Nil unless `text` is an HTTP or HTTPS URL.
    init?(_ text: String) {
        guard var parts = URLComponents(string: text), ["http", "https"].contains(parts.scheme?.lowercased()),
            parts.host?.isEmpty == false, UInt16(exactly: parts.port ?? 0) != nil
        else { return nil }
        authorization = parts.user.map { "Basic " + Data("\($0):\(parts.password ?? "")".utf8).base64EncodedString() }
        (parts.user, parts.password) = (nil, nil)
        guard let url = parts.string else { return nil }
        self.url = url
    }
}
