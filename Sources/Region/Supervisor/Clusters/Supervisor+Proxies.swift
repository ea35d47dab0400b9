// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc

/// DB proxies: one process each, whose configuration the control plane resends continually.
///
/// Only their network addresses are in the metadata. A restarted supervisor receives the rest within a second.
extension Supervisor {
    private static let proxyStopSeconds = 10
    /// The name of a proxy's default listener. Other listeners are named after their endpoints.
    private static let ownEndpoint = "default"

    /// Writes a proxy's settings and runs its process with them. Returns whether it is listening.
    ///
    /// A running process reloads its settings without dropping clients.
    func ensureProxy(_ command: ProxyCommand) throws -> Bool {
        let role = RoleKind.proxy.role(command.name)
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        try ConfigurationFile.write(try encoder.encode(command.targets), to: targetsFile(role))
        let (settings, keeper) = (try configuration(command, role), keeper(ofRole: role))
        do {
            if try ConfigurationFile.write(settings, to: directory.configuration(role)) { keeper?.signal(SIGHUP) }
        } catch {
            // The file may have been replaced nevertheless, and a retry would find it unchanged.
            keeper?.signal(SIGHUP)
            throw error
        }
        if keeper == nil { startService(role, subcommand: "proxy") }
        guard let port = Self.port(of: command.configuration) else { return false }
        return keepers.contains { $0.role == role && $0.pid != nil }
            && command.hosts.allSatisfy { !Ports.isFree(port, host: $0) }
    }

    /// The proxy's log and certificates stay until the next start, since it may only be without targets for a while.
    func removeProxy(_ name: String) {
        let role = RoleKind.proxy.role(name)
        if let keeper = keeper(ofRole: role) {
            keeper.stop(timeoutSeconds: Self.proxyStopSeconds)
            forget(keeper)
        }
        for file in [directory.configuration(role), targetsFile(role)] {
            try? FileManager.default.removeItem(atPath: file)
        }
    }

    private func targetsFile(_ role: String) -> String { "\(directory.run)/\(role).targets.json" }

    /// Adds what only the supervisor knows to the control plane's settings: network addresses, certificates and the
    /// path of the targets file.
    private func configuration(_ command: ProxyCommand, _ role: String) throws -> Data {
        guard var whole = try JSONSerialization.jsonObject(with: command.configuration) as? [String: Any],
            var group = (whole["groups"] as? [[String: Any]])?.first,
            var listeners = group["listeners"] as? [[String: Any]]
        else { throw RegionError("the request has no settings", remedy: "use the same borealis version on both sides") }
        let others = try networkListeners(of: command, listeners)
        listeners += others
        let hosts = command.hosts + others.compactMap { $0["host"] as? String }
        let identity = try setup.authority.serverIdentity(role: role, hosts: hosts)
        for index in listeners.indices {
            listeners[index]["tls"] = ["certificate": identity.certificate, "key": identity.key]
        }
        group["listeners"] = listeners
        if var iam = group["iam"] as? [String: Any], let names = iam["hosts"] as? [String] {
            iam["hosts"] = names + others.compactMap(Self.address(of:))
            group["iam"] = iam
        }
        group["target_ca"] = identity.authority
        group["targets"] = [Any]()
        group["targets_file"] = targetsFile(role)
        whole["groups"] = [group]
        return Self.yaml(try JSONSerialization.data(withJSONObject: whole, options: [.sortedKeys, .prettyPrinted]))
    }

    /// JSON is YAML except for a few characters, which YAML forbids or takes for line breaks (YAML 1.1, 4.1). One of
    /// them in a password would make the proxy refuse every later change, including revocations.
    private static func yaml(_ json: Data) -> Data {
        var text = String.UnicodeScalarView()
        for scalar in String(decoding: json, as: UTF8.self).unicodeScalars {
            switch scalar.value {
            case 0x7F...0x9F, 0x2028, 0x2029, 0xFEFF, 0xFFFE, 0xFFFF:
                text += String(format: "\\u%04X", scalar.value).unicodeScalars
            default: text.append(scalar)
            }
        }
        return Data(String(text).utf8)
    }

    /// Duplicates a proxy's listeners at their network addresses. Skips addresses that this machine does not have yet,
    /// because a proxy that cannot bind a listener does not start.
    private func networkListeners(of command: ProxyCommand, _ listeners: [[String: Any]]) throws -> [[String: Any]] {
        let hosts = try setup.metadata.networkHosts()
        return listeners.compactMap { listener in
            let name = listener["name"] as? String ?? Self.ownEndpoint
            let id = name == Self.ownEndpoint ? command.name : name
            guard let host = hosts[NetworkAddressRecord.owner(proxy: id)], Ports.isFree(0, host: host) else {
                return nil
            }
            return listener.merging(["host": host]) { $1 }
        }
    }

    /// A listener's address as it appears in IAM tokens.
    private static func address(of listener: [String: Any]) -> String? {
        guard let host = listener["host"] as? String, let port = listener["port"] as? Int else { return nil }
        return "\(host):\(port)"
    }

    private static func port(of configuration: Data) -> Int? {
        let whole = try? JSONSerialization.jsonObject(with: configuration) as? [String: Any]
        let group = (whole?["groups"] as? [[String: Any]])?.first
        return (group?["listeners"] as? [[String: Any]])?.first?["port"] as? Int
    }
}
