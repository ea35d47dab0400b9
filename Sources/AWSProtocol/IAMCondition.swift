// SPDX-License-Identifier: Apache-2.0

internal import NetworkModel

/// One key of a statement's `Condition`: an operator, and the values to compare the request's values with.
///
/// <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_condition_operators.html>
struct IAMCondition: Sendable {
    private enum Order: Sendable {
        case equal, less, lessOrEqual, greater, greaterOrEqual

        func holds<Value: Comparable>(_ one: Value, _ other: Value) -> Bool {
            switch self {
            case .equal: one == other
            case .less: one < other
            case .lessOrEqual: one <= other
            case .greater: one > other
            case .greaterOrEqual: one >= other
            }
        }
    }

    /// What an operator compares.
    private enum Kind: Sendable {
        case text(IAMPattern.Reading)
        case number(Order)
        case date(Order)
        case boolean, address
        /// `Null`: whether there is no value.
        case absence
    }

    private enum Test: Sendable {
        case texts([IAMPattern])
        case numbers(Order, [Double])
        case dates(Order, [Timestamp])
        case booleans([Bool])
        case addresses([AddressRange])
        case absence([Bool])
    }

    /// For keys that may have several values.
    private enum Quantifier: String {
        case any = "ForAnyValue:"
        case all = "ForAllValues:"
    }

    private static let kinds: [String: Kind] = [
        "StringEquals": .text(IAMPattern.Reading(hasWildcards: false)),
        "StringEqualsIgnoreCase": .text(IAMPattern.Reading(hasWildcards: false, ignoresCase: true)),
        "StringLike": .text(IAMPattern.Reading()),
        "ArnEquals": .text(IAMPattern.Reading(isARN: true)),
        "ArnLike": .text(IAMPattern.Reading(isARN: true)),
        "NumericEquals": .number(.equal),
        "NumericLessThan": .number(.less),
        "NumericLessThanEquals": .number(.lessOrEqual),
        "NumericGreaterThan": .number(.greater),
        "NumericGreaterThanEquals": .number(.greaterOrEqual),
        "DateEquals": .date(.equal),
        "DateLessThan": .date(.less),
        "DateLessThanEquals": .date(.lessOrEqual),
        "DateGreaterThan": .date(.greater),
        "DateGreaterThanEquals": .date(.greaterOrEqual),
        "Bool": .boolean,
        "IpAddress": .address,
        "Null": .absence,
    ]
    /// Maps each negated operator to its positive form.
    private static let opposites = [
        "StringNotEquals": "StringEquals", "StringNotEqualsIgnoreCase": "StringEqualsIgnoreCase",
        "StringNotLike": "StringLike", "ArnNotEquals": "ArnEquals", "ArnNotLike": "ArnLike",
        "NumericNotEquals": "NumericEquals", "DateNotEquals": "DateEquals", "NotIpAddress": "IpAddress",
    ]
    private static let ifExists = "IfExists"
    /// The range of seconds since 1970 that is accepted as a date.
    private static let epochs: ClosedRange<Int64> = 0...(1 << 40)

    private let key: String
    private let test: Test
    private let isNegated: Bool
    private let quantifier: Quantifier?
    private let mayBeAbsent: Bool

    /// - Parameters:
    ///   - name: the operator, such as `ForAnyValue:StringLikeIfExists`
    ///   - path: the condition's location in the document
    init(
        _ name: String, _ key: String, _ values: [String], hasVariables: Bool, at path: String
    ) throws(IAMPolicy.Invalid) {
        var base = name
        let quantifier = [Quantifier.any, .all].first { name.hasPrefix($0.rawValue) }
        if let quantifier { base.removeFirst(quantifier.rawValue.count) }
        let mayBeAbsent = base.hasSuffix(Self.ifExists)
        if mayBeAbsent { base.removeLast(Self.ifExists.count) }
        guard let kind = Self.kinds[Self.opposites[base] ?? base],
            base != "Null" || !mayBeAbsent && quantifier == nil
        else { throw IAMPolicy.Invalid(path, "is not a supported operator") }
        guard key.contains(":") else {
            throw IAMPolicy.Invalid("\(path).\(key)", "is not a condition key: it needs a prefix such as aws: or rds:")
        }
        guard let test = Self.test(kind, values, hasVariables: hasVariables) else {
            throw IAMPolicy.Invalid("\(path).\(key)", "has a value that \(base) cannot compare")
        }
        self.key = key.lowercased()
        self.test = test
        isNegated = Self.opposites[base] != nil
        self.quantifier = quantifier
        self.mayBeAbsent = mayBeAbsent
    }

    /// Nil if any value cannot be parsed as `kind`.
    private static func test(_ kind: Kind, _ values: [String], hasVariables: Bool) -> Test? {
        switch kind {
        case .text(var reading):
            reading.hasVariables = hasVariables
            return all(values) { IAMPattern($0, reading) }.map { .texts($0) }
        case .number(let order): return all(values, number).map { .numbers(order, $0) }
        case .date(let order): return all(values, date).map { .dates(order, $0) }
        case .boolean: return all(values, boolean).map { .booleans($0) }
        case .address: return all(values) { AddressRange($0) }.map { .addresses($0) }
        case .absence: return all(values, boolean).map { .absence($0) }
        }
    }

    private static func all<Value>(_ texts: [String], _ read: (String) -> Value?) -> [Value]? {
        let values = texts.compactMap(read)
        return values.count == texts.count ? values : nil
    }

    private static func number(_ text: String) -> Double? { Double(text).flatMap { $0.isFinite ? $0 : nil } }

    private static func boolean(_ text: String) -> Bool? { Bool(text.lowercased()) }

    /// ISO 8601, or seconds since 1970.
    private static func date(_ text: String) -> Timestamp? {
        guard let seconds = Int64(text) else { return Timestamp(iso8601: text) }
        return epochs.contains(seconds) ? Timestamp(seconds: seconds) : nil
    }

    /// - Parameter context: see `IAMPolicy.Request.context`
    func holds(in context: [String: [String]]) -> Bool {
        let values = context[key] ?? []
        if case .absence(let expected) = test { return expected.contains(values.isEmpty) }
        guard !values.isEmpty else { return mayBeAbsent || quantifier == .all || quantifier == nil && isNegated }
        func isMet(_ value: String) -> Bool { matches(value, in: context) != isNegated }
        return switch quantifier {
        case .any: values.contains(where: isMet)
        case .all: values.allSatisfy(isMet)
        // With several values, a positive operator needs one match, and a negated operator allows none.
        case nil: isNegated ? values.allSatisfy(isMet) : values.contains(where: isMet)
        }
    }

    private func matches(_ value: String, in context: [String: [String]]) -> Bool {
        switch test {
        case .texts(let patterns): return patterns.contains { $0.matches(value, in: context) }
        case .numbers(let order, let limits):
            guard let number = Self.number(value) else { return false }
            return limits.contains { order.holds(number, $0) }
        case .dates(let order, let limits):
            guard let date = Self.date(value) else { return false }
            return limits.contains { order.holds(date, $0) }
        case .booleans(let expected):
            guard let flag = Self.boolean(value) else { return false }
            return expected.contains(flag)
        case .addresses(let ranges): return ranges.contains { $0.contains(value) }
        case .absence: return false
        }
    }
}
