// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// An operation's input, already of the right types, with the checks that handlers share.
struct Input: Sendable {
    private let value: AWSValue

    init(_ value: AWSValue) { self.value = value }

    func string(_ name: String) -> String? { value[name]?.string }
    /// Nil for an empty string too, which is how some clients leave a member out.
    func nonEmpty(_ name: String) -> String? { string(name).flatMap { $0.isEmpty ? nil : $0 } }
    func integer(_ name: String) -> Int? { value[name]?.integer }
    func double(_ name: String) -> Double? { value[name]?.double }
    func boolean(_ name: String) -> Bool? { value[name]?.boolean }
    func timestamp(_ name: String) -> Timestamp? { value[name]?.timestamp }
    func bytes(_ name: String) -> [UInt8]? { if case .blob(let bytes)? = value[name] { bytes } else { nil } }
    func strings(_ name: String) -> [String]? { value[name]?.list?.compactMap(\.string) }
    func structures(_ name: String) -> [Input]? { value[name]?.list?.map(Input.init) }
    func structure(_ name: String) -> Input? { value[name].map(Input.init) }
    /// A map's entries; empty if the member is absent.
    func texts(_ name: String) -> [String: String] { value[name]?.structure?.compactMapValues(\.string) ?? [:] }
    /// The raw value, for callers that parse it themselves.
    func raw(_ name: String) -> AWSValue? { value[name] }
    func has(_ name: String) -> Bool { value[name] != nil }
    func hasOnly(_ names: Set<String>) -> Bool { value.structure?.keys.allSatisfy(names.contains) ?? true }
    /// A copy with one member added or replaced.
    func with(_ name: String, _ member: AWSValue) -> Input { Input(value.with([name: member])) }

    /// A member that the operation cannot do without, although its shape does not say so.
    func required(_ name: String) throws(AWSError) -> String {
        guard let found = nonEmpty(name) else { throw .missingParameter(name) }
        return found
    }

    /// Enforces a maximum length in characters for each named string member.
    func limit(_ lengths: KeyValuePairs<String, Int>) throws(AWSError) {
        for (name, lengthMax) in lengths {
            let texts = strings(name) ?? [string(name) ?? ""]
            // Count scalars: a single `Character` can be arbitrarily long.
            guard texts.allSatisfy({ $0.unicodeScalars.count <= lengthMax }) else {
                throw .invalidValue("\(name) must have at most \(lengthMax) characters.")
            }
        }
    }

    /// The name of a new resource, in lower case: letters, digits and single hyphens, with a letter in front.
    func identifier(_ name: String, lengthMax: Int = 63) throws(AWSError) -> String {
        let text = try required(name)
        let isValid =
            text.utf8.count <= lengthMax && text.utf8.first.map { Character(UnicodeScalar($0)).isLetter } == true
            && text.utf8.allSatisfy {
                switch $0 {
                case 48...57, 65...90, 97...122, 45: true
                default: false
                }
            } && !text.hasSuffix("-") && !text.contains("--")
        guard isValid else {
            throw .invalidValue(
                "The parameter \(name) is not a valid identifier. Identifiers must begin with a letter; must contain only "
                    + "ASCII letters, digits, and hyphens; and must not end with a hyphen or contain two consecutive hyphens; "
                    + "and have at most \(lengthMax) characters.")
        }
        return text.lowercased()
    }

    /// A list's items; empty if the member is absent.
    func strings(_ name: String, countMax: Int) throws(AWSError) -> [String] {
        let items = strings(name) ?? []
        guard items.count <= countMax else { throw .invalidValue("\(name) must have at most \(countMax) items.") }
        return items
    }

    /// A list's items; empty if the member is absent.
    func structures(_ name: String, countMax: Int) throws(AWSError) -> [Input] {
        let items = structures(name) ?? []
        guard items.count <= countMax else { throw .invalidValue("\(name) must have at most \(countMax) items.") }
        return items
    }

    func integer(_ name: String, in range: ClosedRange<Int>) throws(AWSError) -> Int? {
        guard let number = integer(name) else { return nil }
        guard range.contains(number) else {
            throw .invalidValue(
                "Invalid value \(number) for \(name). It must be between \(range.lowerBound) and \(range.upperBound).")
        }
        return number
    }

    /// A time window, `hh24:mi-hh24:mi`. In a weekly window each time is prefixed with a day.
    func window(_ name: String, isWeekly: Bool) throws(AWSError) -> TimeWindow? {
        guard let text = string(name)?.lowercased() else { return nil }
        guard let window = TimeWindow(text), window.isWeekly == isWeekly else {
            throw .invalidValue(
                "The parameter \(name) must be provided in the format \(isWeekly ? "ddd:hh24:mi-ddd:hh24:mi" : "hh24:mi-hh24:mi")."
            )
        }
        guard TimeWindow.lengths.contains(window.length) else {
            throw .invalidValue("The window \(text) of \(name) must be at least 30 minutes and at most 24 hours long.")
        }
        return window
    }

    func tags() throws(AWSError) -> [Tag] {
        var tags: [Tag] = []
        let items = structures("Tags") ?? []
        guard items.count <= Quota.tagsPerResource else { throw .invalidValue(TagChange.tooMany) }
        for item in items {
            guard let key = item.string("Key"), (1...128).contains(key.unicodeScalars.count),
                !key.lowercased().hasPrefix("aws:")
            else {
                throw .invalidValue("A tag key must have between 1 and 128 characters and not begin with aws:.")
            }
            let text = item.string("Value") ?? ""
            guard text.unicodeScalars.count <= 256 else {
                throw .invalidValue("A tag value must have at most 256 characters.")
            }
            guard !tags.contains(where: { $0.key == key }) else {
                throw .invalidValue("Duplicate tag keys found: \(key).")
            }
            tags.append(Tag(key: key, value: text))
        }
        return tags
    }

    /// Like `tags()`, for services that pass tags as a map.
    func tags(inMap name: String) throws(AWSError) -> [Tag] {
        let tags = texts(name).sorted { $0.key < $1.key }.map { Tag(key: $0.key, value: $0.value) }
        return try Input(["Tags": AWSValue(tags: tags)]).tags()
    }

    /// Rejects AWS options that are unsupported here, so that clients do not assume they took effect.
    func refuse(_ names: [String]) throws(AWSError) {
        for name in names where has(name) && boolean(name) != false && string(name) != "" && integer(name) != 0 {
            throw .invalidCombination("\(name) is not supported by this region.")
        }
    }

    /// Rejects any value of a member except the only supported one.
    func refuse(_ name: String, otherThan only: String) throws(AWSError) {
        guard let text = string(name), text.lowercased() != only.lowercased() else { return }
        throw .invalidCombination("\(name) \(text.prefix(100)) is not supported by this region; use \(only).")
    }

    static func checkPassword(_ password: String) throws(AWSError) {
        let range = 8...41
        guard range.contains(password.utf8.count) else {
            throw .invalidValue(
                "The parameter MasterUserPassword is not a valid password. It needs between \(range.lowerBound) and "
                    + "\(range.upperBound) characters.")
        }
        let isPrintable = password.utf8.allSatisfy { (33...126).contains($0) }
        guard isPrintable, !password.contains(where: { "/@\"".contains($0) }) else {
            throw .invalidValue(
                "The parameter MasterUserPassword is not a valid password. Only printable ASCII characters besides '/', '@', "
                    + "'\"', ' ' may be used.")
        }
    }
}
