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

    @Test func `a name that means two clusters after a rename is refused`() throws {
        let apiNames = ["shop": "old", "copy": "shop"]
        func pick(_ name: String) throws -> String {
            try ClusterChoice.find(name, among: ["copy", "shop"], { $0 }, apiName: { apiNames[$0] })
        }
        let refusal = RegionError(
            "shop means more than one cluster since a rename in the API",
            remedy: "use --cluster copy/shop for the one now named shop, or shop/old for the one now named old")
        #expect(throws: refusal) { try pick("shop") }
        let picked = try ["copy/shop", "copy", "shop/old", "old"].map(pick)
        #expect(picked == ["copy", "copy", "shop", "shop"])
    }

    @Test func `an instance goes by either name, unless that means two`() throws {
        func pick(_ name: String) throws -> String {
            try ClusterChoice.instance(name, among: ["i", "j", "k"], apiNames: ["i": "old", "j": "i"])
        }
        let refusal = RegionError(
            "i means more than one instance since a rename in the API",
            remedy: "use i/old for the one now named old, or j/i for the one now named i")
        #expect(throws: refusal) { try pick("i") }
        let picked = try ["old", "i/old", "j", "j/i", "k", "unknown"].map(pick)
        #expect(picked == ["i", "i", "j", "j", "k", "unknown"])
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
