// SPDX-License-Identifier: Apache-2.0

/// What somebody may do, in the language of AWS's Identity and Access Management.
///
/// What is not understood makes a document invalid, for it may be what forbids something. The grammar is that of
/// <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_grammar.html>.
package struct IAMPolicy: Sendable {
    /// Who or what has it, which says what its statements name.
    package enum Kind: Sendable {
        /// A user, a group or a role: `Resource`, and no `Principal`.
        case identity
        /// A role, of those who may assume it: `Principal`, and no `Resource`.
        case trust
        /// A key or a topic: both.
        case resource
    }

    /// An action on one resource.
    package struct Request: Sendable {
        /// `SERVICE:OPERATION`
        package var action: String
        /// An ARN, or `*` for what is about nothing in particular.
        package var resource: String
        /// The values of condition keys, by the keys in lower case.
        package var context: [String: [String]]
        /// The names under which `Principal` may have whoever asks.
        package var principals: Set<String> = []
        /// Whether it has not been made yet, so that nobody can tell whether a condition will hold: then those with which
        /// something is allowed do not, and those with which it is forbidden do.
        package var isAhead: Bool

        package init(
            _ action: String, on resource: String, context: [String: [String]] = [:], isAhead: Bool = false
        ) {
            self.action = action
            self.resource = resource
            self.context = context
            self.isAhead = isAhead
        }
    }

    package enum Decision: Sendable, Equatable {
        case allowed
        /// No statement allows it.
        case notAllowed
        /// A statement forbids it, whatever others say.
        case forbidden
    }

    /// What is wrong with a document.
    package struct Invalid: Error, Equatable, CustomStringConvertible {
        /// As `Statement[1].Effect`; empty for the document as a whole.
        package var path: String
        package var reason: String

        package init(_ path: String, _ reason: String) {
            self.path = path
            self.reason = reason
        }

        package var description: String { path.isEmpty ? "it \(reason)" : "\(path) \(reason)" }
    }

    /// More than all policies together that a user can have at AWS.
    private static let bytesMax = 64 << 10
    /// The language's version that has variables.
    private static let variablesVersion = "2012-10-17"

    /// As it was written.
    package let text: String
    private let statements: [IAMStatement]

    package init(_ text: String, kind: Kind = .identity) throws(Invalid) {
        guard text.utf8.count <= Self.bytesMax else { throw Invalid("", "has more than \(Self.bytesMax) bytes") }
        let fields = try Self.parse(text).members(["Version", "Id", "Statement"], at: "")
        let version = fields["Version"] ?? .string("2008-10-17")
        guard [.string("2008-10-17"), .string(Self.variablesVersion)].contains(version) else {
            throw Invalid("Version", "is neither \(Self.variablesVersion) nor 2008-10-17")
        }
        let hasVariables = version == .string(Self.variablesVersion)
        guard let value = fields["Statement"] else { throw Invalid("", "has no Statement") }
        var statements: [IAMStatement] = []
        if case .array(let items) = value {
            for (index, item) in items.enumerated() {
                statements.append(
                    try IAMStatement(item, hasVariables: hasVariables, kind: kind, at: "Statement[\(index)]"))
            }
            guard !items.isEmpty else { throw Invalid("Statement", "is empty") }
        } else {
            statements.append(try IAMStatement(value, hasVariables: hasVariables, kind: kind, at: "Statement"))
        }
        self.text = text
        self.statements = statements
    }

    private static func parse(_ text: String) throws(Invalid) -> JSONValue {
        let bytes = Array(text.utf8)
        var parser = JSONParser(bytes, refusesDoubles: true)
        do throws(AWSError) { return try parser.document() } catch {
            let line = 1 + bytes.prefix(parser.position).count { $0 == UInt8(ascii: "\n") }
            throw Invalid("line \(line)", "is not valid JSON, or has a member for the second time")
        }
    }

    package func decide(_ request: Request) -> Decision {
        let matching = statements.filter { $0.applies(to: request) }
        if matching.contains(where: { $0.forbids }) { return .forbidden }
        return matching.isEmpty ? .notAllowed : .allowed
    }
}

extension Sequence<IAMPolicy> {
    /// What all of somebody's policies say together: one is enough to allow something, and one to forbid it.
    package func decide(_ request: IAMPolicy.Request) -> IAMPolicy.Decision {
        let decisions = map { $0.decide(request) }
        if decisions.contains(.forbidden) { return .forbidden }
        return decisions.contains(.allowed) ? .allowed : .notAllowed
    }
}

extension IAMPolicy: Codable, Equatable {
    package init(from decoder: any Decoder) throws {
        try self.init(try decoder.singleValueContainer().decode(String.self))
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        try container.encode(text)
    }

    package static func == (one: IAMPolicy, other: IAMPolicy) -> Bool { one.text == other.text }
}
