// SPDX-License-Identifier: Apache-2.0

/// What the bytes that a backend session has just received amount to.
public enum RelayOutcome: Equatable {
    /// Bytes moved, nothing to decide.
    case moved
    /// The client's requests are answered, and nothing follows the last response.
    case ready
    /// The last of the proxy's own requests is done.
    case internalDone
}
