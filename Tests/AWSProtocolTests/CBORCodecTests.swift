// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import Testing

/// Most items are the examples of RFC 8949's appendix A.
@Suite struct CBORCodecTests {
    /// A member, an item in hexadecimal digits, and what it means.
    private typealias Example = (member: String, item: String, value: AWSValue)

    private let model = ServiceModel(
        table: """
            service test
            protocol smithy-rpc-v2-cbor
            version 2020-01-01
            signing test
            target Test_2020
            operation Echo Values Values -
            operation Put PutInput - -
            structure Values Integer:i Long:l Double:d Boolean:b Time:t Text:s Data:x List:LongList Map:TextMap
             Structure:Pair
            structure Pair Fun:b Amt:l
            structure PutInput Name:s!
            list LongList l member
            map TextMap s s key value
            """)

    private static func bytes(_ hexadecimal: String) -> [UInt8] {
        let digits = hexadecimal.compactMap(\.hexDigitValue)
        return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] << 4 | digits[$0 + 1]) }
    }

    /// A map with one member.
    private static func body(_ member: String, _ item: String) -> [UInt8] {
        var body: [UInt8] = [0xa1, 0x60 | UInt8(member.utf8.count)]
        body += member.utf8
        body += bytes(item)
        return body
    }

    private func decode(_ body: [UInt8], _ name: String = "Echo") throws -> AWSValue {
        try CBORCodec.decode(body, of: try #require(model.operations[name]), model: model)
    }

    private func encode(_ value: AWSValue) throws -> [UInt8] {
        CBORCodec.answer(value, to: try #require(model.operations["Echo"]), model: model).body
    }

    /// Encodings that the encoder also produces.
    private static let shortest: [Example] = [
        ("Long", "00", 0), ("Long", "01", 1), ("Long", "0a", 10), ("Long", "17", 23), ("Long", "1818", 24),
        ("Long", "1864", 100), ("Long", "1903e8", 1000), ("Long", "1a000f4240", 1_000_000),
        ("Long", "1b000000e8d4a51000", 1_000_000_000_000), ("Long", "20", -1), ("Long", "29", -10),
        ("Long", "3863", -100), ("Long", "3903e7", -1000), ("Long", "1b7fffffffffffffff", .integer(.max)),
        ("Long", "3b7fffffffffffffff", .integer(.min)), ("Integer", "1a7fffffff", 2_147_483_647),
        ("Double", "fb3ff199999999999a", .double(1.1)), ("Double", "fb7e37e43c8800759c", .double(1.0e+300)),
        ("Double", "fbc010666666666666", .double(-4.1)), ("Double", "fb7ff0000000000000", .double(.infinity)),
        ("Boolean", "f4", false), ("Boolean", "f5", true),
        ("Time", "c1fb41d452d9ec200000", .timestamp(Timestamp(milliseconds: 1_363_896_240_500))),
        ("Data", "40", .blob([])), ("Data", "4401020304", .blob([1, 2, 3, 4])), ("Text", "60", ""),
        ("Text", "6161", "a"), ("Text", "6449455446", "IETF"), ("Text", "62225c", "\"\\"), ("Text", "62c3bc", "ü"),
        ("Text", "63e6b0b4", "水"), ("Text", "64f0908591", "\u{10151}"), ("List", "80", []),
        ("List", "83010203", [1, 2, 3]),
        ("Map", "a0", [:]), ("Map", "a26161614161626142", ["a": "A", "b": "B"]),
        ("Structure", "a26346756ef563416d7421", ["Fun": true, "Amt": -2]),
    ]

    /// Encodings that only other encoders produce.
    private static let others: [Example] = [
        ("Long", "1b0000000000000001", 1), ("Double", "1bffffffffffffffff", .double(0x1p64)),
        ("Double", "3bffffffffffffffff", .double(-0x1p64)), ("Double", "0a", .double(10)),
        ("Double", "f90000", .double(0)), ("Double", "f93c00", .double(1)), ("Double", "f93e00", .double(1.5)),
        ("Double", "f97bff", .double(65504)), ("Double", "f90001", .double(5.960464477539063e-8)),
        ("Double", "f90400", .double(0.00006103515625)), ("Double", "f9c400", .double(-4)),
        ("Double", "f97c00", .double(.infinity)), ("Double", "f9fc00", .double(-.infinity)),
        ("Double", "fa47c35000", .double(100_000)), ("Double", "fa7f7fffff", .double(3.4028234663852886e+38)),
        ("Time", "c11a514b67b0", .timestamp(Timestamp(seconds: 1_363_896_240))),
        ("Data", "5f42010243030405ff", .blob([1, 2, 3, 4, 5])), ("Text", "7f657374726561646d696e67ff", "streaming"),
        ("Text", "d9d9f76161", "a"), ("List", "9fff", []), ("List", "9f01f602f703ff", [1, 2, 3]),
        ("Map", "bf61616141ff", ["a": "A"]), ("Structure", "bf6346756ef563416d7421ff", ["Fun": true, "Amt": -2]),
        ("Structure", "a263416d742163426967a1616182f6a0", ["Amt": -2]),
    ]

    @Test func `items are read`() throws {
        for example in Self.shortest + Self.others {
            let value = try decode(Self.body(example.member, example.item))[example.member]
            #expect(value == example.value, "\(example.item)")
        }
        let number = try #require(try decode(Self.body("Double", "f97e00"))["Double"]?.double)
        #expect(number.isNaN)
    }

    @Test func `items are written in their shortest form, except floating-point numbers`() throws {
        for example in Self.shortest {
            let written = try encode(.structure([example.member: example.value]))
            #expect(written == Self.body(example.member, example.item), "\(example.item)")
        }
        let written = try encode(["Text": .string(String(repeating: "x", count: 300))])
        #expect(written == Self.body("Text", "79012c" + String(repeating: "78", count: 300)))
    }

    @Test func `an empty body, null and undefined count as absent members`() throws {
        for item in ["f6", "f7"] { #expect(try decode(Self.body("Long", item)) == [:]) }
        #expect(try decode([]) == [:])
        #expect(try decode(Self.body("Name", "6161"), "Put") == ["Name": "a"])
        for body in [[], [0xa0], Self.body("Name", "f6")] {
            let error = #expect(throws: AWSError.self) { try decode(body, "Put") }
            #expect(error?.code == "ValidationException")
        }
    }

    private func refuse(_ body: [UInt8], _ note: String) {
        let error = #expect(throws: AWSError.self, "\(note)") { try decode(body) }
        #expect(error?.code == "SerializationException" && error?.status == 400, "\(note)")
    }

    @Test func `the number of maps is limited`() throws {
        func body(maps: Int) -> [UInt8] { Self.body("Unknown", "9f" + String(repeating: "a0", count: maps) + "ff") }
        _ = try decode(body(maps: 50_000))
        refuse(body(maps: 100_000), "too many")
    }

    @Test func `a value of the wrong type is refused`() {
        for (member, item) in [
            ("Integer", "1a80000000"), ("Integer", "f93c00"), ("Long", "1bffffffffffffffff"), ("Long", "6131"),
            ("Double", "6131"), ("Boolean", "01"), ("Time", "1a514b67b0"), ("Time", "c16161"), ("Time", "c1f97e00"),
            ("Time", "c1fb7e37e43c8800759c"), ("Text", "4161"), ("Data", "6161"), ("List", "a0"), ("List", "816161"),
            ("Map", "80"), ("Structure", "f5"),
        ] { refuse(Self.body(member, item), "\(member) \(item)") }
    }

    @Test func `malformed CBOR is refused`() {
        for body in [
            "00", "80", "ff", "a000", "a10102", "bf", "bf6141ff", "bbffffffffffffffff", "a161411c", "a161411f",
            "a16141f8", "a16141f818", "a16141df", "a161415f6161ff", "a161415f5f4100ffff", "a161417bffffffffffffffff",
            "a161419b7fffffffffffffff", "a1614161ff",
        ] { refuse(Self.bytes(body), body) }
        for nest in ["81", "9f", "c6"] {
            refuse(Self.body("A", String(repeating: nest, count: 100_000)), "many of \(nest)")
        }
    }

    /// One of each type.
    private func whole() throws -> [UInt8] {
        try encode([
            "Integer": -70_000, "Long": 1_000_000_000_000, "Double": .double(1.1), "Boolean": true,
            "Time": .timestamp(Timestamp(milliseconds: 1500)), "Text": "two words", "Data": .blob([1, 2, 3]),
            "List": [1, 300], "Map": ["a": "A"], "Structure": ["Fun": false, "Amt": 24],
        ])
    }

    @Test func `a body truncated at any byte is refused`() throws {
        let body = try whole()
        for count in 1..<body.count { refuse(Array(body.prefix(count)), "\(count) bytes") }
    }

    @Test func `corrupted input never traps`() throws {
        var random = Seeded(state: 7)
        let body = try whole()
        for _ in 0..<5000 {
            var noisy = body
            for _ in 0..<3 { noisy[Int(random.next() % UInt64(body.count))] = UInt8(truncatingIfNeeded: random.next()) }
            do { _ = try decode(noisy) } catch { #expect(error is AWSError) }
        }
    }

    @Test func `the end of the path names the operation`() {
        func name(_ path: String, _ headers: [(name: String, value: String)] = []) -> String? {
            let request = HTTPRequestMessage(method: "POST", path: path, query: "", headers: headers, body: [])
            return CBORCodec.operation(of: request, model: model)?.name
        }
        #expect(name("/service/Test_2020/operation/Echo") == "Echo")
        #expect(name("/v1/service/com.example.Test_2020/operation/Echo") == "Echo")
        for path in [
            "/", "/service/Test_2020/operation/Get", "/service/Test/operation/Echo", "/service/Test_2020/Echo",
            "/service/Test_2020/operation/Echo/more",
        ] { #expect(name(path) == nil, "\(path)") }
        #expect(name("/service/Test_2020/operation/Echo", [("x-amz-target", "Test_2020.Put")]) == nil)
    }
}
