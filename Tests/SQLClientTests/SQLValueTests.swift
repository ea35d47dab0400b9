// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore
import SQLClient
import Testing

@Suite struct SQLValueTests {
    @Test(
        arguments: [
            (16, "t", .boolean(true)), (20, "-9007199254740993", .integer(-9_007_199_254_740_993)),
            (701, "2.5", .double(2.5)), (1700, "1.50", .decimal("1.50")), (17, "\\x00ff", .bytes([0, 255])),
            (1184, "2026-12-20 10:00:00+02", .moment("2026-12-20 10:00:00+02")), (3802, "{}", .text("{}")),
            (1007, "{1,NULL,-3}", .array([.integer(1), .null, .integer(-3)], of: .integer)),
            (1007, "[0:1]={1,2}", .array([.integer(1), .integer(2)], of: .integer)),
            (1000, "{t,f}", .array([.boolean(true), .boolean(false)], of: .boolean)),
            (1022, "{}", .array([], of: .double)),
            (
                1009, #"{"a b","NULL",c,"q\"\\,{",""}"#,
                .array([.text("a b"), .text("NULL"), .text("c"), .text(#"q"\,{"#), .text("")], of: .text)
            ),
        ] as [(UInt32, String, SQLValue)])
    func `PostgreSQL's text is read by its type`(type: UInt32, text: String, value: SQLValue) throws {
        #expect(try PostgresValue.read(text, of: type) == value)
        #expect(try PostgresValue.read(nil, of: type) == .null)
    }

    @Test func `multidimensional arrays are unsupported`() {
        #expect(throws: SQLFailure.unsupported("a multidimensional array")) {
            try PostgresValue.read("{{1,2},{3,4}}", of: 1007)
        }
    }

    // MARK: - MySQL

    private static func column(
        _ type: UInt8, length: UInt32 = 20, flags: UInt16 = 0, decimals: UInt8 = 0, charset: UInt16 = 45
    ) throws -> MySQLColumn {
        var payload = ByteBuffer()
        for name in ["def", "shop", "i", "item", "n", "name"] { payload.writeLengthEncodedString(name) }
        payload.writeInteger(UInt8(12))
        payload.writeInteger(charset, endianness: .little)
        payload.writeInteger(length, endianness: .little)
        payload.writeInteger(type)
        payload.writeInteger(flags, endianness: .little)
        payload.writeInteger(decimals)
        payload.writeInteger(UInt16(0))
        return try MySQLColumn(reading: payload)
    }

    /// Decodes a row, after checking that every truncation of it is refused.
    private static func read(_ bytes: [UInt8], _ columns: [MySQLColumn]) throws -> [SQLValue] {
        for length in 0..<bytes.count {
            #expect(throws: MySQLWireError.malformed) {
                try MySQLValue.read(ByteBuffer(bytes: bytes.prefix(length)), columns)
            }
        }
        return try MySQLValue.read(ByteBuffer(bytes: bytes), columns)
    }

    @Test func `MySQL's numbers keep their sign and their digits`() throws {
        let columns = [
            try Self.column(1), try Self.column(1, length: 1), try Self.column(2), try Self.column(3, flags: 32),
            try Self.column(8), try Self.column(8, flags: 32), try Self.column(4), try Self.column(246),
        ]
        let bytes: [UInt8] =
            [0, 0, 0, 0xff, 1, 0xfe, 0xff, 0xff, 0xff, 0xff, 0xff] + [UInt8](repeating: 0xff, count: 16)
            + [0xcd, 0xcc, 0x8c, 0x3f, 4] + Array("1.50".utf8)
        #expect(
            try Self.read(bytes, columns) == [
                .integer(-1), .boolean(true), .integer(-2), .integer(4_294_967_295), .integer(-1),
                .decimal("18446744073709551615"), .double(1.1), .decimal("1.50"),
            ])
    }

    @Test func `MySQL's times have the digits that they are declared with`() throws {
        let columns = [
            try Self.column(10), try Self.column(12), try Self.column(12, decimals: 3), try Self.column(11),
            try Self.column(11, decimals: 6),
        ]
        let bytes: [UInt8] =
            [0, 0, 4, 0xea, 7, 12, 20, 4, 0xea, 7, 12, 20, 11, 0xea, 7, 12, 20, 1, 2, 3, 0x40, 0xe2, 1, 0, 0]
            + [12, 1, 2, 0, 0, 0, 1, 2, 3, 0x40, 0xe2, 1, 0]
        #expect(
            try Self.read(bytes, columns) == [
                .text("2026-12-20"), .text("2026-12-20 00:00:00"), .text("2026-12-20 01:02:03.123"),
                .text("00:00:00"), .text("-49:02:03.123456"),
            ])
    }

    @Test func `MySQL's texts and bytes differ by their character set, and NULL has a bit`() throws {
        let columns = [
            try Self.column(253), try Self.column(252, charset: 63), try Self.column(3), try Self.column(16, length: 1),
        ]
        #expect(
            try Self.read([0, 0b1_0000, 1, 97, 2, 0, 255, 1, 1], columns) == [
                .text("a"), .bytes([0, 255]), .null, .boolean(true),
            ])
    }
}
