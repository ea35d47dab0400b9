// SPDX-License-Identifier: Apache-2.0

public import ClientText
internal import PostgresWire

/// Provides signing secrets. The proxy does not need to know who owns an access key.
public protocol AccessKeyProvider: Sendable {
    /// The secret of a long-term access key that may log in as `user`; nil when there is none.
    func secretKey(id: String, user: String) async -> Secret?
}

/// A token from `aws rds generate-db-auth-token`: a presigned request for `rds-db:connect`, sent as the password.
///
/// `HOST:PORT/?Action=connect&DBUser=...&X-Amz-...&X-Amz-Signature=...`, signed by Signature Version 4 in its query
/// form (<https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_sigv-create-signed-request.html>). It is valid for
/// fifteen minutes and is checked only at login.
public struct IAMToken: Sendable {
    public enum Refusal: Error, Equatable {
        case malformed
        /// For another user, region or service.
        case misdirected
        case expired
        /// The key is not known, or not for this user.
        case unknownKey
        case badSignature
    }

    /// A token may carry a session token of some kilobytes.
    public static let lengthLimit = 32 << 10
    public static let validity: Int64 = 900
    /// How far the clocks of signer and proxy may differ.
    public static let skew: Int64 = 300

    public let host: String
    public let user: String
    private let accessKeyID: String
    /// Nil if the token was signed with a long-term key.
    private let session: KeySession?
    public let signedAt: Int64
    public let region: String
    private let expires: Int64
    private let date: String
    private let timestamp: String
    private let canonicalQuery: String
    private let signature: String

    /// The long-term key that signed the token, or from which the temporary signing key is derived.
    public var lastingKeyID: String { session?.parent ?? accessKeyID }

    /// Reads a token; its signature is not checked yet.
    public init(parsing text: String) throws(Refusal) {
        guard text.utf8.count <= IAMToken.lengthLimit, !text.hasExcessiveMarks, let mark = text.firstIndex(of: "?")
        else { throw .malformed }
        // The SDK for Go omits the slash, but signs it.
        host = String(text[..<mark].dropLast(text[..<mark].hasSuffix("/") ? 1 : 0))
        guard !host.contains("/") else { throw .malformed }
        var raw: [(name: Substring, value: Substring)] = []
        for pair in text[mark...].dropFirst().split(separator: "&", omittingEmptySubsequences: false) {
            guard let equals = pair.firstIndex(of: "=") else { throw .malformed }
            raw.append((pair[..<equals], pair[pair.index(after: equals)...]))
        }
        guard Set(raw.map(\.name)).count == raw.count else { throw .malformed }
        func value(_ name: Substring) -> String? {
            raw.first { $0.name == name }.flatMap { IAMToken.decoded($0.value) }
        }
        guard value("Action") == "connect", let user = value("DBUser"),
            value("X-Amz-Algorithm") == "AWS4-HMAC-SHA256", let credential = value("X-Amz-Credential"),
            let timestamp = value("X-Amz-Date"), let expires = value("X-Amz-Expires").flatMap({ Int64($0) }),
            value("X-Amz-SignedHeaders") == "host", let signature = value("X-Amz-Signature"),
            let signedAt = IAMToken.seconds(timestamp)
        else { throw .malformed }
        let scope = credential.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
        guard scope.count == 5, scope[4] == "aws4_request", timestamp.hasPrefix(scope[1]) else { throw .malformed }
        guard scope[3] == "rds-db" else { throw .misdirected }
        self.user = user
        accessKeyID = scope[0]
        date = scope[1]
        region = scope[2]
        let sessionToken = value("X-Amz-Security-Token")
        session = sessionToken.flatMap(KeySession.init(token:))
        guard sessionToken == nil || session != nil else { throw .unknownKey }
        self.timestamp = timestamp
        self.signedAt = signedAt
        self.expires = expires
        self.signature = signature
        // Keep the signer's encoding: the signature covers the parameters as they were received.
        canonicalQuery = raw.filter { $0.name != "X-Amz-Signature" }.map { "\($0.name)=\($0.value)" }
            .sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.joined(separator: "&")
    }

    /// Throws unless the token lets `user` in at `now`.
    public func verify(
        user: String, region: String?, hosts: Set<String>?, now: Int64, keys: any AccessKeyProvider
    ) async throws(Refusal) {
        try check(user: user, region: region, hosts: hosts, now: now)
        guard let secret = await keys.secretKey(id: lastingKeyID, user: user) else { throw .unknownKey }
        try check(signedWith: secret)
    }

    /// Throws unless the token is meant for `user` at `now`, in seconds since 1970. A nil `region` or `hosts` accepts
    /// any. Hosts have the form given to the signer: `HOST:PORT`.
    public func check(user: String, region: String?, hosts: Set<String>?, now: Int64) throws(Refusal) {
        guard self.user == user, region == nil || region == self.region, hosts?.contains(host) ?? true else {
            throw .misdirected
        }
        guard now >= signedAt - IAMToken.skew, expires > 0,
            now < signedAt + min(expires, IAMToken.validity), now < session?.expires ?? .max
        else { throw .expired }
    }

    /// Throws unless the token was signed with the key `lastingKeyID`, or with the derived temporary key that it names.
    public func check(signedWith lasting: Secret) throws(Refusal) {
        let secret = session?.secret(of: accessKeyID, from: lasting) ?? lasting
        guard signature.utf8.equalsInConstantTime(sign(secret).utf8) else { throw .badSignature }
    }

    private func sign(_ secret: Secret) -> String {
        let emptyBody = PasswordDigests.sha256([]).hexadecimal
        let request = "GET\n/\n\(canonicalQuery)\nhost:\(host)\n\nhost\n\(emptyBody)"
        let scope = "\(date)/\(region)/rds-db/aws4_request"
        let digest = PasswordDigests.sha256(Array(request.utf8)).hexadecimal
        var key = Array("AWS4".utf8) + secret.bytes
        for part in [date, region, "rds-db", "aws4_request"] { key = PasswordDigests.hmac(key, part.utf8) }
        let text = "AWS4-HMAC-SHA256\n\(timestamp)\n\(scope)\n\(digest)"
        return PasswordDigests.hmac(key, text.utf8).hexadecimal
    }

    private static func decoded(_ text: Substring) -> String? {
        var bytes: [UInt8] = []
        var rest = text.utf8[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard let high = rest.popFirst()?.hexDigitValue, let low = rest.popFirst()?.hexDigitValue
            else { return nil }
            bytes.append(high << 4 | low)
        }
        return String(validating: bytes, as: UTF8.self).flatMap { $0.hasExcessiveMarks ? nil : $0 }
    }

    /// Converts a timestamp such as `20260102T030405Z` to seconds since 1970.
    static func seconds(_ text: String) -> Int64? {
        let bytes = Array(text.utf8)
        guard bytes.count == 16, bytes[8] == UInt8(ascii: "T"), bytes[15] == UInt8(ascii: "Z") else { return nil }
        func number(_ range: Range<Int>) -> Int64? {
            guard bytes[range].allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else { return nil }
            return bytes[range].reduce(0) { $0 * 10 + Int64($1 - 0x30) }
        }
        guard let year = number(0..<4), let month = number(4..<6), let day = number(6..<8), let hour = number(9..<11),
            let minute = number(11..<13), let second = number(13..<15), (1...12).contains(month),
            (1...31).contains(day),
            hour < 24, minute < 60, second < 61
        else { return nil }
        // Days from civil: the year begins in March, so that the leap day is its last.
        let shifted = month > 2 ? year : year - 1
        let dayOfYear = (153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1
        let days = shifted * 365 + shifted / 4 - shifted / 100 + shifted / 400 + dayOfYear - 719_468
        return ((days * 24 + hour) * 60 + minute) * 60 + second
    }
}
