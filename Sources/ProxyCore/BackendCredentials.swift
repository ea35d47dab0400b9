// SPDX-License-Identifier: Apache-2.0

public import ClientText

/// What the proxy logs in with.
public struct BackendCredentials: Sendable, Hashable {
    public var user: String
    public var password: Secret?

    public init(user: String, password: Secret?) {
        self.user = user
        self.password = password
    }
}
