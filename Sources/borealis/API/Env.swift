// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Region

struct Env: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "env",
        abstract: "Print the environment variables that AWS clients need to reach the region.",
        discussion: """
            eval "$(borealis env)" && aws --endpoint-url $AWS_ENDPOINT_URL rds describe-db-clusters
            On another machine: eval "$(ssh THIS-MACHINE borealis env --network)"
            """)

    @OptionGroup var region: RegionOptions
    @Flag(help: "Print the settings for other machines: the API's network address and its CA certificate.")
    var network = false
    @Flag(help: "Print JSON.") var json = false

    func run() throws {
        let keys = try region.accessKeys()
        let authority = try network ? String(contentsOfFile: region.directory.authorityFile, encoding: .utf8) : nil
        let endpoint = network ? keys.networkEndpoint : keys.endpoint
        guard let endpoint else {
            throw RegionError(
                "the AWS API is not reachable from other machines",
                remedy: "start the region with `borealis up --network RANGE`")
        }
        let environment = keys.environment(at: endpoint)
        if json {
            var all = Dictionary(uniqueKeysWithValues: environment.map { ($0.name, $0.value) })
            all["certificate"] = authority
            return try all.printJSON()
        }
        for (name, value) in environment { print("export \(name)=\(value)") }
        if let authority, let host = URLComponents(string: endpoint)?.host {
            print("export AWS_CA_BUNDLE=\"$HOME/.borealis-\(host).pem\"")
            print("cat >\"$AWS_CA_BUNDLE\" <<'END'\n\(authority.trimmingCharacters(in: .newlines))\nEND")
        }
        print(
            "# AWS CLI version 1 ignores the endpoint for RDS in us-east-1: call it with --endpoint-url $AWS_ENDPOINT_URL"
        )
    }
}
