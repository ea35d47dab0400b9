// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import SQLClient
import Testing

@Suite struct DataAPIFormatTests {
    private static func format(rounds: Bool = false, text: Bool = false) -> DataAPIFormat {
        var format = DataAPIFormat()
        format.roundsDecimals = rounds
        format.hasLongsAsText = text
        return format
    }

    @Test(
        arguments: [
            (["isNull": true], nil, .null), (["booleanValue": false], nil, .boolean(false)),
            (["longValue": 7], nil, .integer(7)), (["doubleValue": .double(0.5)], nil, .double(0.5)),
            (["blobValue": .blob([1])], nil, .bytes([1])), (["stringValue": "x"], nil, .text("x", .text)),
            (["stringValue": "1.5"], "DECIMAL", .text("1.5", .decimal)),
            (["stringValue": "{}"], "JSON", .text("{}", .json)),
        ] as [(AWSValue, String?, SQLParameter)])
    func `a parameter has the type of its member, or of its hint`(
        value: AWSValue, hint: String?, expected: SQLParameter
    ) throws {
        var parameter: [String: AWSValue] = ["name": "p", "value": value]
        parameter["typeHint"] = hint.map(AWSValue.string)
        #expect(try DataAPIFormat.parameter(.structure(parameter)) == expected)
    }

    @Test(
        arguments: [
            ["name": "p", "value": ["arrayValue": ["longValues": [1]]]], ["name": "p", "value": [:]], ["name": "p"],
            ["name": "p", "value": ["stringValue": "x"], "typeHint": "COLOUR"],
            ["name": "p", "value": ["isNull": false]], ["name": "p", "value": ["isNull": true, "stringValue": "x"]],
        ] as [AWSValue])
    func `unsupported or incomplete parameters are refused`(parameter: AWSValue) {
        let error = #expect(throws: AWSError.self) { try DataAPIFormat.parameter(parameter) }
        #expect(error?.code == "ValidationException")
    }

    @Test(
        arguments: [
            (.null, ["isNull": true]), (.boolean(true), ["booleanValue": true]), (.integer(-1), ["longValue": -1]),
            (.double(2.5), ["doubleValue": .double(2.5)]), (.decimal("1.50"), ["stringValue": "1.50"]),
            (.text("x"), ["stringValue": "x"]), (.bytes([1]), ["blobValue": .blob([1])]),
            (.moment("2026-12-20 01:02:03.123456+05:30"), ["stringValue": "2026-12-19 19:32:03.123456"]),
            (.moment("2026-12-20 01:02:03-02"), ["stringValue": "2026-12-20 03:02:03"]),
            (.moment("1900-01-01 00:19:32+00:19:32"), ["stringValue": "1900-01-01 00:00:00"]),
            (.moment("0044-03-15 12:00:00+01 BC"), ["stringValue": "0044-03-15 12:00:00+01 BC"]),
            (.moment("9999-12-31 23:59:59-05"), ["stringValue": "10000-01-01 04:59:59"]),
            (.moment("infinity"), ["stringValue": "infinity"]),
            (.array([.integer(1)], of: .integer), ["arrayValue": ["longValues": [1]]]),
            (.array([.decimal("1.0")], of: .text), ["arrayValue": ["stringValues": ["1.0"]]]),
            (.array([], of: .boolean), ["arrayValue": ["booleanValues": []]]),
        ] as [(SQLValue, AWSValue)])
    func `each SQL value maps to the matching field member`(value: SQLValue, expected: AWSValue) throws {
        #expect(try Self.format().field(value) == expected)
    }

    @Test func `clients choose how numbers are returned`() throws {
        #expect(try Self.format(text: true).field(.integer(7)) == ["stringValue": "7"])
        #expect(try Self.format(rounds: true).field(.decimal("7")) == ["longValue": 7])
        #expect(try Self.format(rounds: true).field(.decimal("7.5")) == ["doubleValue": .double(7.5)])
    }

    @Test(arguments: [.double(.infinity), .array([.null], of: .text)] as [SQLValue])
    func `a value that no field member can represent is refused`(value: SQLValue) {
        let error = #expect(throws: AWSError.self) { try Self.format().field(value) }
        #expect(error?.code == "UnsupportedResultException")
    }

    @Test func `rows become objects, with their columns in order`() throws {
        let rows: [[SQLValue]] = [
            [.integer(1), .text("a\"b"), .null],
            [.double(0.5), .array([.boolean(true)], of: .boolean), .bytes([1, 2])],
        ]
        let expected = #"[{"z":1,"a":"a\"b","m":null},{"z":0.5,"a":[true],"m":"AQI="}]"#
        #expect(try Self.format().json(rows, ["z", "a", "m"]) == expected)
        #expect(try Self.format().json([], ["z"]) == "[]")
    }
}
