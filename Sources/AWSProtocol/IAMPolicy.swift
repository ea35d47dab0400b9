// SPDX-License-Identifier: Apache-2.0

/// A permissions policy in the language of AWS Identity and Access Management.
///
/// Any unrecognized element makes the document invalid, because it might be a restriction. The grammar is that of
/// <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_grammar.html>.
package struct IAMPolicy: Sendable {
    /// What the policy is attached to, which determines the elements of its statements.
    package enum Kind: Sendable {
        /// A user, a group or a role: `Resource`, and no `Principal`.
        case identity
        /// A role, to say who may assume it: `Principal`, and no `Resource`.
        case trust
        /// A key or a topic: both.
        case resource
    }

    /// An action on one resource.
    package struct Request: Sendable {
        /// `SERVICE:OPERATION`
        package var action: String
        /// An ARN, or `*` if the action has no specific resource.
        package var resource: String
        /// The values of condition keys, indexed by lower-case key.
        package var context: [String: [String]]
        /// The names by which a `Principal` element can refer to the caller.
        package var principals: Set<String> = []
        /// Whether this is a future request, whose conditions cannot be evaluated yet. Conditions are then assumed to
        /// fail for `Allow` and to hold for `Deny`.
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
        /// For example `Statement[1].Effect`. Empty for the document as a whole.
        package var path: String
        package var reason: String

        package init(_ path: String, _ reason: String) {
            self.path = path
            self.reason = reason
        }

        package var description: String { path.isEmpty ? "it \(reason)" : "\(path) \(reason)" }
    }

    /// More than the total size of the policies that AWS allows for one user.
    private static let bytesMax = 64 << 10
    /// The version of the policy language that supports variables.
    private static let variablesVersion = "2012-10-17"

    /// The original document.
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
            throw Invalid("line \(line)", "is not valid JSON, or has a duplicate key")
        }
    }

    package func decide(_ request: Request) -> Decision {
        let matching = statements.filter { $0.applies(to: request) }
        if matching.contains(where: { $0.forbids }) { return .forbidden }
        return matching.isEmpty ? .notAllowed : .allowed
    }

    /// Whether a statement allows the request, even if another forbids it.
    package func grants(_ request: Request) -> Bool { statements.contains { !$0.forbids && $0.applies(to: request) } }
}

extension Sequence<IAMPolicy> {
    /// Combines the decisions of a principal's policies: any deny wins, and otherwise one allow is enough.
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
