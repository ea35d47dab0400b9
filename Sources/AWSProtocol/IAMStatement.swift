// SPDX-License-Identifier: Apache-2.0

/// One of a policy's statements: which actions it allows or forbids, on what, and when.
struct IAMStatement: Sendable {
    /// An element such as `Action`, or its opposite, such as `NotAction`.
    private struct Choice: Sendable {
        var patterns: [IAMPattern]
        var isNegated: Bool

        func includes(_ text: String, _ context: [String: [String]]) -> Bool {
            patterns.contains { $0.matches(text, in: context) } != isNegated
        }
    }

    private static let elements = ["Sid", "Effect", "Action", "NotAction", "Condition"]

    let forbids: Bool
    private let actions: Choice
    /// Nil in a trust policy, whose resource is its role.
    private let resources: Choice?
    /// The principals that the statement applies to. Nil means the identity that the policy is attached to.
    private let principals: Set<String>?
    private let conditions: [IAMCondition]

    /// - Parameters:
    ///   - hasVariables: whether `${…}` stands for a condition key's value
    ///   - kind: the kind of the enclosing policy
    ///   - path: the statement's location in the document
    init(_ value: JSONValue, hasVariables: Bool, kind: IAMPolicy.Kind, at path: String) throws(IAMPolicy.Invalid) {
        let who = kind == .identity ? [] : ["Principal"]
        let what = kind == .trust ? [] : ["Resource", "NotResource"]
        let fields = try value.members(Self.elements + who + what, at: path)
        switch fields["Effect"] {
        case .string("Allow")?: forbids = false
        case .string("Deny")?: forbids = true
        default: throw IAMPolicy.Invalid("\(path).Effect", "must be Allow or Deny")
        }
        actions = try Self.choice(
            "Action", fields, IAMPattern.Reading(ignoresCase: true), at: path, isValid: Self.isAction,
            form: "* or SERVICE:OPERATION")
        resources =
            kind == .trust
            ? nil
            : try Self.choice(
                "Resource", fields, IAMPattern.Reading(hasVariables: hasVariables), at: path, isValid: Self.isResource,
                form: "* or an ARN")
        principals = kind == .identity ? nil : try Self.principals(fields["Principal"], at: "\(path).Principal")
        var conditions: [IAMCondition] = []
        if let value = fields["Condition"] {
            for (name, keys) in try value.members(at: "\(path).Condition") {
                let place = "\(path).Condition.\(name)"
                for (key, values) in try keys.members(at: place) {
                    let texts = try values.texts(at: "\(place).\(key)")
                    conditions.append(try IAMCondition(name, key, texts, hasVariables: hasVariables, at: place))
                }
            }
        }
        self.conditions = conditions
    }

    private static func choice(
        _ name: String, _ fields: [String: JSONValue], _ reading: IAMPattern.Reading, at path: String,
        isValid: (String) -> Bool, form: String
    ) throws(IAMPolicy.Invalid) -> Choice {
        let opposite = "Not\(name)"
        guard let value = fields[name] ?? fields[opposite], fields[name] == nil || fields[opposite] == nil else {
            throw IAMPolicy.Invalid(path, "must have either \(name) or \(opposite)")
        }
        let isNegated = fields[name] == nil
        let place = "\(path).\(isNegated ? opposite : name)"
        var patterns: [IAMPattern] = []
        for text in try value.texts(at: place) {
            guard isValid(text), let pattern = IAMPattern(text, reading) else {
                throw IAMPolicy.Invalid(place, "has '\(text.prefix(200))', which is not \(form)")
            }
            patterns.append(pattern)
        }
        return Choice(patterns: patterns, isNegated: isNegated)
    }

    /// Accounts and ARNs are kept unchanged. Services and identity providers are prefixed with their kind, and match no
    /// caller here.
    private static func principals(_ value: JSONValue?, at path: String) throws(IAMPolicy.Invalid) -> Set<String> {
        if value == .string("*") { return ["*"] }
        guard let value else { throw IAMPolicy.Invalid(path, "is missing") }
        var names: Set<String> = []
        for (kind, texts) in try value.members(["AWS", "Service", "Federated", "CanonicalUser"], at: path) {
            for text in try texts.texts(at: "\(path).\(kind)") {
                guard kind == "AWS" else {
                    names.insert("\(kind) \(text)")
                    continue
                }
                let isAccount = text.utf8.count == 12 && text.allSatisfy(\.isNumber)
                guard text == "*" || isAccount || text.hasPrefix("arn:") && !text.contains("*") else {
                    throw IAMPolicy.Invalid(path, "has '\(text.prefix(200))', which is not *, an account or an ARN")
                }
                names.insert(text)
            }
        }
        guard !names.isEmpty else { throw IAMPolicy.Invalid(path, "is empty") }
        return names
    }

    private static func isAction(_ text: String) -> Bool {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        return text == "*" || parts.count == 2 && parts.allSatisfy { !$0.isEmpty }
    }

    /// An ARN has five colons, but a `*` at its end may stand for some of them.
    private static func isResource(_ text: String) -> Bool {
        text == "*" || text.hasPrefix("arn:") && (text.hasSuffix("*") || text.count { $0 == ":" } >= 5)
    }

    func applies(to request: IAMPolicy.Request) -> Bool {
        guard actions.includes(request.action, request.context),
            resources?.includes(request.resource, request.context) ?? true,
            principals.map({ !$0.isDisjoint(with: request.principals) }) ?? true
        else { return false }
        if request.isAhead { return conditions.isEmpty || forbids }
        return conditions.allSatisfy { $0.holds(in: request.context) }
    }
}

extension JSONValue {
    /// An object's members.
    ///
    /// - Parameter names: the allowed member names, or nil to allow any
    func members(_ names: [String]? = nil, at path: String) throws(IAMPolicy.Invalid) -> [String: JSONValue] {
        guard case .object(let fields) = self else { throw IAMPolicy.Invalid(path, "must be an object") }
        if let names, let other = fields.keys.filter({ !names.contains($0) }).min() {
            let known = names.joined(separator: ", ")
            throw IAMPolicy.Invalid(path, "has '\(other.prefix(100))', which is not one of \(known)")
        }
        return fields
    }

    /// Reads a string or a list of strings. Unquoted numbers and booleans are accepted too.
    func texts(at path: String) throws(IAMPolicy.Invalid) -> [String] {
        var items = [self]
        if case .array(let several) = self { items = several }
        let texts = items.compactMap(\.text)
        guard !texts.isEmpty, texts.count == items.count else {
            throw IAMPolicy.Invalid(path, "must be a string or a list of strings")
        }
        return texts
    }

    private var text: String? {
        switch self {
        case .string(let text), .number(let text): text
        case .boolean(let flag): "\(flag)"
        case .null, .array, .object: nil
        }
    }
}
