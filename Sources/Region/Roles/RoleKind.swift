// SPDX-License-Identifier: Apache-2.0

/// Something of which a region runs several. Each is known by its *role*, such as `instance-demo-1`, which names its
/// process in `status`, and its settings, log and certificate in the data directory.
package enum RoleKind: String, CaseIterable, Sendable {
    case instance, proxy, mount, backup

    package func role(_ name: some StringProtocol) -> String { "\(rawValue)-\(name)" }

    package func includes(_ role: some StringProtocol) -> Bool { role.hasPrefix(self.role("")) }

    /// The inverse of `role`. Nil for a role of another kind.
    package func name(in role: String) -> String? {
        includes(role) ? String(role.dropFirst(self.role("").count)) : nil
    }
}
