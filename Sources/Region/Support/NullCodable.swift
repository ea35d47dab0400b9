// SPDX-License-Identifier: Apache-2.0

/// An optional property that encodes nil as null, whereas plain optionals are omitted.
@propertyWrapper
package struct NullCodable<Value: Codable & Sendable>: Codable, Sendable {
    package var wrappedValue: Value?

    package init(wrappedValue: Value?) { self.wrappedValue = wrappedValue }

    package init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        wrappedValue = container.decodeNil() ? nil : try container.decode(Value.self)
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        if let wrappedValue { try container.encode(wrappedValue) } else { try container.encodeNil() }
    }
}

extension KeyedDecodingContainer {
    /// Tolerates missing keys, because older versions omit some of these properties.
    func decode<Value>(_ type: NullCodable<Value>.Type, forKey key: Key) throws -> NullCodable<Value> {
        try decodeIfPresent(type, forKey: key) ?? NullCodable(wrappedValue: nil)
    }
}
