// SPDX-License-Identifier: Apache-2.0

import ControlPlane
import Engines
import Testing

@Suite struct MySQLOptionsTests {
    private static let help = """
          --wait-timeout=#    Seconds

        Variables (--variable-name=value)
        and boolean options {FALSE|TRUE}  Value (after reading options)
        --------------------------------- -------------
        admin-address                     (No default value)
        admin-port                        33062
        daemonize                         FALSE
        default-time-zone                 (No default value)
        init-connect                      (No default value)
        local-infile                      FALSE
        long-query-time                   10
        mandatory-roles
        sync-binlog                       1
        wait-timeout                      28800

        To 1
        """

    private let parameters = MySQLOptions.catalog(
        of: EngineOffer(kind: .mariadb, version: "8.4.2", binaries: ""), help: help
    ).parameters

    @Test func `types follow from the printed defaults`() {
        let found = ["init_connect", "local_infile", "long_query_time", "time_zone", "wait_timeout"].map { name in
            parameters.first { $0.name == name }.map { "\($0.dataType) \($0.value ?? "none")" }
        }
        #expect(found == ["string none", "boolean 0", "float 10", "string SYSTEM", "integer 28800"])
        #expect(!parameters.contains { $0.isDynamic })
    }

    @Test(arguments: ["admin_address", "admin_port", "daemonize", "mandatory_roles", "sync_binlog", "to"])
    func `a group cannot set what opens a port, grants privileges or weakens durability`(name: String) {
        #expect(!parameters.contains { $0.name == name && $0.isModifiable })
    }
}
