// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// A policy string in which `*` matches any text, `?` one character, and `${KEY}` a condition key's value.
///
/// <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_variables.html>
package struct IAMPattern: Sendable {
    /// Options for parsing a pattern.
    struct Reading: Sendable {
        var hasWildcards = true
        var hasVariables = false
        var ignoresCase = false
        /// Whether the six fields of an ARN are matched separately. Otherwise a `*` for the account would also match
        /// the start of a path, which may contain colons.
        var isARN = false
    }

    private enum Part: Sendable, Equatable {
        case character(Unicode.Scalar)
        case any, one
        /// `key` is in lower case. `standard` is the default for a key that has no value.
        case variable(key: String, standard: String?)
    }

    private let parts: [Part]
    private let reading: Reading

    /// A pattern without variables, as used in EC2 filters.
    package init?(wildcards text: String) { self.init(text, Reading()) }

    /// Nil if a variable is not written as `${KEY}` or `${KEY, 'VALUE'}`.
    init?(_ text: String, _ reading: Reading) {
        var parts: [Part] = []
        var rest = Self.scalars(text, ignoringCase: reading.ignoresCase)[...]
        while let scalar = rest.popFirst() {
            switch scalar {
            case "*" where reading.hasWildcards: parts.append(.any)
            case "?" where reading.hasWildcards: parts.append(.one)
            case "$" where reading.hasVariables && rest.first == "{":
                guard let end = rest.firstIndex(of: "}"), let part = Self.variable(rest[..<end].dropFirst()) else {
                    return nil
                }
                parts.append(part)
                rest = rest[end...].dropFirst()
            default: parts.append(.character(scalar))
            }
        }
        self.parts = parts
        self.reading = reading
    }

    /// Name lookups use Swift's string equality, for which equivalent spellings are the same, such as K and the Kelvin
    /// sign. Patterns must agree, or such a spelling could bypass a `Deny`.
    private static func scalars(_ text: String, ignoringCase: Bool) -> [Unicode.Scalar] {
        let text = ignoringCase ? text.lowercased() : text
        let isASCII = text.utf8.allSatisfy { $0 < 128 }
        return Array((isASCII ? text : text.precomposedStringWithCanonicalMapping).unicodeScalars)
    }

    /// - Parameter content: what is between the braces
    private static func variable(_ content: ArraySlice<Unicode.Scalar>) -> Part? {
        // These three stand for themselves.
        if content.count == 1, let scalar = content.first, ["*", "?", "$"].contains(scalar) {
            return .character(scalar)
        }
        let halves = content.split(separator: ",", maxSplits: 1, omittingEmptySubsequences: false).map(text)
        let key = halves[0].lowercased()
        guard key.contains(":") else { return nil }
        guard halves.count == 2 else { return .variable(key: key, standard: nil) }
        let quoted = halves[1]
        guard quoted.count >= 2, quoted.hasPrefix("'"), quoted.hasSuffix("'") else { return nil }
        return .variable(key: key, standard: String(quoted.dropFirst().dropLast()))
    }

    /// Trims surrounding spaces.
    private static func text(_ scalars: ArraySlice<Unicode.Scalar>) -> String {
        var text = String(String.UnicodeScalarView(scalars.drop { $0 == " " }))
        while text.hasSuffix(" ") { text.removeLast() }
        return text
    }

    /// - Parameter context: the values of condition keys, as in `IAMPolicy.Request`. A variable with no value or with
    ///   several values matches nothing.
    package func matches(_ text: String, in context: [String: [String]]) -> Bool {
        let text = Self.scalars(text, ignoringCase: reading.ignoresCase)
        guard let parts = resolved(in: context, lengthMax: text.count) else { return false }
        guard reading.isARN else { return Self.matches(parts, text) }
        // The last field of a shorter pattern, such as `*`, stands for all that follow.
        let patterns = parts.split(separator: .character(":"), maxSplits: 5, omittingEmptySubsequences: false)
        let fields = text.split(separator: ":", maxSplits: patterns.count - 1, omittingEmptySubsequences: false)
        return patterns.elementsEqual(fields) { Self.matches(Array($0), Array($1)) }
    }

    private static func matches(_ parts: [Part], _ text: [Unicode.Scalar]) -> Bool {
        var (part, position) = (0, 0)
        // The backtracking point: after a mismatch, the last `*` consumes one more character.
        var retry: (part: Int, position: Int)?
        while position < text.count {
            if part < parts.count, parts[part] == .any {
                part += 1
                retry = (part, position)
            } else if part < parts.count, parts[part] == .one || parts[part] == .character(text[position]) {
                part += 1
                position += 1
            } else if let last = retry {
                part = last.part
                position = last.position + 1
                retry = (part, position)
            } else {
                return false
            }
        }
        return parts[part...].allSatisfy { $0 == .any }
    }

    /// Substitutes the variables' values, in which `*` and `?` are literal.
    ///
    /// - Parameter lengthMax: of the text. Values that are longer in total cannot match, and could fill the memory.
    private func resolved(in context: [String: [String]], lengthMax: Int) -> [Part]? {
        var resolved: [Part] = []
        var length = 0
        for part in parts {
            guard case .variable(let key, let standard) = part else {
                resolved.append(part)
                continue
            }
            let values = context[key] ?? []
            guard let value = values.isEmpty ? standard : values.first, values.count < 2 else { return nil }
            let scalars = Self.scalars(value, ignoringCase: reading.ignoresCase)
            length += scalars.count
            guard length <= lengthMax else { return nil }
            resolved += scalars.map(Part.character)
        }
        return resolved
    }
}
