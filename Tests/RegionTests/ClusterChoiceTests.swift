// SPDX-License-Identifier: Apache-2.0

import Region
import Testing

@Suite struct ClusterChoiceTests {
    private static func choose(_ named: String? = nil, among known: [String]) throws -> String {
        try ClusterChoice.find(named, among: known) { $0 }
    }

    @Test func `the default cluster is the only one, or else the one named demo`() throws {
        #expect(try Self.choose(among: ["shop"]) == "shop")
        #expect(try Self.choose(among: ["copy", "demo"]) == "demo")
        #expect(try Self.choose("copy", among: ["copy", "demo"]) == "copy")
    }

    @Test func `an ambiguous or unknown cluster name gives an error that lists the choices`() {
        #expect(throws: RegionError("several clusters run here", remedy: "name one with --cluster: demo-my, demo-pg")) {
            try Self.choose(among: ["demo-my", "demo-pg"])
        }
        #expect(throws: RegionError("no cluster shop runs here", remedy: "choose one of: demo")) {
            try Self.choose("shop", among: ["demo"])
        }
        #expect(throws: RegionError("no cluster runs here", remedy: "start one with `borealis up`")) {
            try Self.choose(among: [])
        }
    }
}
