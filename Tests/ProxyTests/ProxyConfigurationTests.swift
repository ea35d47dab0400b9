// SPDX-License-Identifier: Apache-2.0

import NetworkModel
import Proxy
import ProxyCore
import Testing

@Suite struct ProxyConfigurationTests {
    /// A valid file with the given settings substituted.
    private static func file(
        listener: String = "port: 6432", user: String = "name: app, password: app", group: String = "", top: String = ""
    ) -> String {
        """
        {groups: [{targets: [{host: db, port: 5432}], listeners: [{\(listener)}], users: [{\(user)}], \(group)}], \(top)}
        """
    }

    private static func pool(_ settings: String) -> String { file(group: "pool: {\(settings)}") }

    private static let certificate = "tls: {certificate: c, key: k}"
    private static let digest = "md5e3b0c44298fc1c149afbf4c8996fb924"

    private static let good = [
        file(),
        file(top: "debug_logging_until: 1800000000"),
        file(top: "name: shop, threads: 2, metrics: {host: h, port: 9127}, max_clients: 5, login_timeout_seconds: 2.5"),
        file(top: "logins_per_second: 5, admin_users: [a], proxy_id: 127, peers: {1: {host: h, port: 1}}"),
        file(group: "name: g, engine: POSTGRESQL, target_tls: require, health: {user: app, database: d}"),
        file(group: "target_tls: prefer, target_ca: ca.pem"),
        file(group: "target_tls: verify-full, target_ca: ca.pem"),
        pool("max_connections: 3, min_connections: 3, max_idle_connections: 0, init_query: ''"),
        pool("target_max_connections: 100, max_connections_percent: 40, max_idle_connections_percent: 0"),
        pool("connection_age_seconds: 1.0e+9, connection_borrow_timeout_seconds: 0, idle_client_timeout_seconds: 1"),
        pool("pin_on_sequences: true, max_replica_lag_seconds: 1, allow_local_infile: false"),
        pool("session_pinning_filters: [EXCLUDE_VARIABLE_SETS]"),
        file(listener: "port: 0, role: READ_ONLY, require_tls: true, \(certificate)"),
        file(listener: "port: 1, tls: {certificate: c, key: k, client_ca: a, hosts: {x: {certificate: c, key: k}}}"),
        file(listener: "port: 0, read_write_split: true, host: h, name: n, allowed: []"),
        file(user: "name: app, method: TRUST"),
        file(user: "name: app, password: \(digest), method: POSTGRES_MD5, backend_password: b"),
        file(user: "name: app, password: \(digest), backend_password: \(digest)"),
        file(
            listener: "port: 1, \(certificate)", user: "name: app, method: IAM, backend_password: b, backend_user: u",
            group: "iam: {region: r, hosts: ['h:1'], access_keys: [{id: i, secret: s, users: [app]}]}"),
    ]

    @Test(arguments: good) func `the documented settings are accepted`(yaml: String) throws {
        _ = try ProxyConfiguration(yaml: yaml)
    }

    @Test func `a region's proxy may have no user and no target yet`() throws {
        _ = try ProxyConfiguration(
            yaml: """
                {"name": "p", "admin_users": ["app"], "metrics": {"host": "127.0.0.2", "port": 9127}, "groups": [{
                "engine": "MYSQL", "targets": [], "targets_file": "/run/t.json", "users": [],
                "health": {"user": "app", "password": "x"}, "pool": {"target_max_connections": 100,
                "max_connections_percent": 100, "max_idle_connections_percent": 50,
                "connection_borrow_timeout_seconds": 120, "idle_client_timeout_seconds": 1800,
                "session_pinning_filters": []}, "listeners": [{"host": "127.0.0.2", "port": 3306, "name": "default",
                "role": "READ_WRITE", "require_tls": true, "tls": {"certificate": "c", "key": "k"}}]}]}
                """)
    }

    @Test func `a listener can be restricted to some clients`() throws {
        let yaml = Self.file(listener: "port: 1, allowed: [10.0.0.0/8, 192.168.1.5]")
        let listener = try ProxyConfiguration(yaml: yaml).groups[0].listeners[0]
        #expect(listener.allowed?.map(\.description) == ["10.0.0.0/8", "192.168.1.5/32"])
        #expect(try ProxyConfiguration(yaml: Self.file()).groups[0].listeners[0].allowed == nil)
    }

    private func complaint(_ yaml: String) -> String {
        let error = #expect(throws: ProxyConfiguration.Invalid.self, "\(yaml)") { try ProxyConfiguration(yaml: yaml) }
        return error?.description ?? ""
    }

    private static let badFiles = [
        ("", "the file is empty"),
        ("groups: 5", "groups: is not a list"),
        ("groups: []", "groups: is empty"),
        ("name: x", "groups: is missing"),
        ("groups: [", "line 2, column 1: did not find expected node content"),
        (file(group: "target_tls: verify-ca"), "groups[0].target_tls: is verify-ca, but must be one of disable"),
        (file(group: "target_tls: verify-full"), "groups[0].target_ca: is missing"),
        (file(group: "target_ca: ca.pem"), "groups[0].target_ca: needs target_tls"),
        (file(group: "engine: ORACLE"), "groups[0].engine: is ORACLE"),
        (file(group: "health: {user: other}"), "groups[0].health: has no password"),
        (
            file(user: "name: a, password: a}, {name: b, password: b, backend_user: a"),
            "groups[0].users[1]: conflicts with an earlier user's backend password"
        ),
        (file(group: "pool: [20]"), "groups[0].pool: is not a mapping"),
        (file(listener: "port: 65536"), "groups[0].listeners[0].port: is 65536, but must be from 0 to 65535"),
        (file(listener: "name: rw"), "groups[0].listeners[0].port: is missing"),
        (file(listener: "port: 1, require_tls: true"), "groups[0].listeners[0].require_tls: needs tls"),
        (file(listener: "port: 1, tls: {certificate: c}"), "groups[0].listeners[0].tls.key: is missing"),
        (
            file(listener: "port: 1, allowed: [10.0.0.0/8, all]"),
            "groups[0].listeners[0].allowed[1]: is not an address range"
        ),
        (file(listener: "port: 1}, {port: 1"), "groups[0].listeners[1]: has the same address as another listener"),
        (file(top: "proxy_id: 128"), "proxy_id: is 128"),
        (file(top: "peers: {one: {host: h, port: 1}}"), "peers.one: is not a valid proxy ID"),
        (file(top: "peers: {1: {host: h, port: 0}}"), "peers.1.port: is 0"),
        (file(top: "max_clients: -1"), "max_clients: is -1"),
        (file(top: "threads: 0"), "threads: is 0"),
        ("{groups: [{targets: [], listeners: [{port: 1}], users: []}]}", "groups[0].targets: is empty"),
        ("{groups: [{targets: [{host: h, port: 1}], listeners: [], users: []}]}", "groups[0].listeners: is empty"),
        ("{groups: [{targets: [{host: h, port: 1}], listeners: [{port: 1}], users: []}]}", "groups[0].users: is empty"),
    ]

    @Test(arguments: badFiles)
    func `an invalid file is refused with a one-line error that gives the location`(yaml: String, begins: String) {
        let complaint = complaint(yaml)
        #expect(complaint.hasPrefix(begins))
        #expect(!complaint.contains("\n"))
    }

    private static let badPools = [
        (
            "connection_age_seconds: 1.0e+10",
            "connection_age_seconds: is 10000000000.0, but must be from 0 to 1000000000"
        ),
        ("idle_client_timeout_seconds: 0", "idle_client_timeout_seconds: is 0"),
        ("idle_client_timeout_seconds: .inf", "idle_client_timeout_seconds: is inf"),
        ("idle_client_timeout_seconds: .nan", "idle_client_timeout_seconds: is nan"),
        ("connection_borrow_timeout_seconds: -1", "connection_borrow_timeout_seconds: is -1"),
        ("max_connections: 9223372036854775807", "max_connections: is 9223372036854775807"),
        ("max_connections: 0", "max_connections: is 0, but must be from 1 to 1000000"),
        ("max_connections: many", "max_connections: is not a whole number"),
        ("max_connections: 999999999999999999:0", "max_connections: is not a whole number"),
        ("target_max_connections: 9223372036854775807", "target_max_connections: is 9223372036854775807"),
        ("max_connections_percent: 50", "target_max_connections: is missing"),
        ("max_idle_connections_percent: 50", "target_max_connections: is missing"),
        (
            "target_max_connections: 9, max_connections: 2, max_connections_percent: 50",
            "max_connections_percent: cannot be combined"
        ),
        ("max_connections: 3, min_connections: 4", "min_connections: is more than the maximum of 3"),
        ("max_idle_connections: -1", "max_idle_connections: is -1"),
        ("pin_on_sequences: perhaps", "pin_on_sequences: must be true or false"),
        ("session_pinning_filters: [ALL]", "session_pinning_filters[0]: is ALL"),
    ]

    @Test(arguments: badPools)
    func `invalid pool settings are refused, not adjusted`(settings: String, begins: String) {
        #expect(complaint(Self.pool(settings)).hasPrefix("groups[0].pool.\(begins)"))
    }

    private static let badUsers = [
        ("name: app, pasword: app, backend_password: app", ".pasword: is not a setting; use one of backend_password, "),
        ("name: app, backend_password: app", ".password: is missing; use the method TRUST"),
        ("password: app", ".name: is missing"),
        ("name: app, password: a, method: SCRAM", ".method: is SCRAM, but must be one of POSTGRES_SCRAM_SHA_256, "),
        ("name: app, password: a, method: MYSQL_NATIVE_PASSWORD", ".method: is not supported by this group's engine"),
        ("name: app, method: IAM", ".backend_password: is missing"),
        ("name: app, method: IAM, backend_password: a", ".method: IAM needs a listener with tls"),
        ("name: app, password: \(digest), method: POSTGRES_MD5", ".backend_password: is missing"),
        ("name: app, password: \(digest), backend_password: b", ".method: must be POSTGRES_MD5 for this password hash"),
        ("name: app, password: a}, {name: app, password: b", ": duplicates the user app"),
    ]

    @Test(arguments: badUsers)
    func `unusable or insecure user entries are refused`(user: String, begins: String) {
        let index = user.contains("}") ? 1 : 0
        #expect(complaint(Self.file(user: user)).hasPrefix("groups[0].users[\(index)]\(begins)"))
    }

    @Test func `a MySQL password digest requires a backend password`() {
        let user = "name: a, password: '*5BCB3E6AC345B435C7C2E6B7949A04CE6F6563D3'"
        let complaint = complaint(Self.file(user: user, group: "engine: MYSQL"))
        #expect(complaint.hasPrefix("groups[0].users[0].backend_password: is missing"))
    }

    @Test(arguments: [("db.example", true), ("3com.example", true), ("10.0.0.1", false), ("fd00::1", false)])
    func `a target's TLS server name is its host name, never an IP address`(host: String, isName: Bool) {
        #expect(ProxyConfiguration.Address(host: host, port: 5432).serverName == (isName ? host : nil))
    }

    @Test func `nobody gets in without a password unless the method is TRUST`() throws {
        let user = "name: app, password: app}, {name: open, method: TRUST"
        var group = try ProxyConfiguration(yaml: Self.file(user: user)).groups[0]
        group.users[0].password = nil
        let authenticator = FileAuthenticator(users: group.users, iam: group.iam)
        guard case .refuse = authenticator.method(user: "app", tls: true),
            case .refuse = authenticator.mysqlMethod(user: "app", tls: true),
            case .trust = authenticator.method(user: "open", tls: false)
        else {
            Issue.record("a user without a password is let in")
            return
        }
    }
}
