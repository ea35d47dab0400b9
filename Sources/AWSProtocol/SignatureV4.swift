// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Crypto

/// AWS's Signature Version 4: verification, in the header and presigned, and signing in the header.
///
/// The signed text is rebuilt from the request as received (docs.aws.amazon.com/IAM/latest/UserGuide, "Create a signed
/// AWS API request"). The caller supplies the time and the secrets.
package struct SignatureV4: Sendable {
    /// The sender of a request whose signature has been verified.
    package struct Signer: Sendable, Equatable {
        package var accessKey: String
        package var region: String
        package var service: String
        /// The token that accompanies a temporary key.
        package var sessionToken: String?

        package init(accessKey: String, region: String, service: String, sessionToken: String? = nil) {
            self.accessKey = accessKey
            self.region = region
            self.service = service
            self.sessionToken = sessionToken
        }
    }

    /// The maximum clock skew, in seconds.
    package static let skewSecondsMax: Int64 = 15 * 60
    /// A presigned request is good for a week at most.
    package static let expirySecondsMax: Int64 = 7 * 86400
    private static let algorithm = "AWS4-HMAC-SHA256"

    private let region: String
    private let services: Set<String>
    private let secret: Secret

    /// Looks up the secret key for an access key and its session token. Returns nil for an unknown key, and throws for
    /// a known key that is no longer valid.
    package typealias Secret = @Sendable (_ accessKey: String, _ sessionToken: String?) throws(AWSError) -> String?

    /// - Parameters:
    ///   - region: the only region served
    ///   - services: the signing names served
    package init(region: String, services: Set<String>, secret: @escaping Secret) {
        self.region = region
        self.services = services
        self.secret = secret
    }

    /// Returns the request's signer. Throws the corresponding AWS error if verification fails.
    package func verify(_ request: HTTPRequestMessage, now: Timestamp) throws(AWSError) -> Signer {
        let claim: Claim
        if let header = request.header("authorization") {
            claim = try Claim(header: header, request)
            let difference = now.seconds - claim.signed.seconds
            guard abs(difference) <= Self.skewSecondsMax else { throw Self.expired(claim, now: now) }
        } else if request.query.contains("X-Amz-Signature=") || request.query.contains("X-Amz-Algorithm=") {
            claim = try Claim(presigned: request)
            guard claim.signed.seconds - now.seconds <= Self.skewSecondsMax,
                now.seconds <= claim.signed.seconds + claim.expirySeconds
            else { throw Self.expired(claim, now: now) }
        } else {
            throw AWSError("MissingAuthenticationToken", "Request is missing Authentication Token", status: 403)
        }
        try check(claim, request)
        return Signer(
            accessKey: claim.accessKey, region: claim.region, service: claim.service, sessionToken: claim.sessionToken)
    }

    private func check(_ claim: Claim, _ request: HTTPRequestMessage) throws(AWSError) {
        guard let secret = try secret(claim.accessKey, claim.sessionToken) else { throw .unknownAccessKey }
        guard claim.region == region else {
            throw Self.mismatch("Credential should be scoped to a valid region, not '\(claim.region)'.")
        }
        guard services.contains(claim.service) else {
            throw Self.mismatch("Credential should be scoped to a correct service, not '\(claim.service)'.")
        }
        let hash = SHA256.hash(data: request.body).hexadecimal
        if let stated = request.header("x-amz-content-sha256"), stated != hash {
            throw Self.mismatch("The provided x-amz-content-sha256 does not match the computed hash of the body.")
        }
        let text = Self.textToSign(
            request, signedHeaders: claim.signedHeaders, bodyHash: hash, date: claim.signed.basic, scope: claim.scope)
        let key = Self.signingKey(secret, claim.scope)
        // Compares in constant time.
        guard
            HMAC<SHA256>.isValidAuthenticationCode(
                claim.signature, authenticating: Array(text.utf8), using: key)
        else {
            throw Self.mismatch(
                "The request signature we calculated does not match the signature you provided. "
                    + "Check your AWS Secret Access Key and signing method.")
        }
    }

    private static func mismatch(_ message: String) -> AWSError {
        AWSError("SignatureDoesNotMatch", message, status: 403)
    }

    private static func expired(_ claim: Claim, now: Timestamp) -> AWSError {
        AWSError(
            "RequestExpired",
            "Request has expired. It is dated \(claim.signed.basic), but the server time is \(now.basic).")
    }

    /// - Parameter scope: date, region, service and `aws4_request`, separated by slashes
    private static func signingKey(_ secret: String, _ scope: String) -> SymmetricKey {
        var key = SymmetricKey(data: Array("AWS4\(secret)".utf8))
        for part in scope.split(separator: "/") {
            key = SymmetricKey(data: HMAC<SHA256>.authenticationCode(for: Array(part.utf8), using: key))
        }
        return key
    }

    // MARK: - Signing

    /// Adds an authorization header that signs all of the request's current headers, which must include `host`. The
    /// path must contain no escapes: S3 signs them unchanged, while all other services escape them again.
    ///
    /// - Parameter bodyHash: SHA-256 of the body, in hexadecimal digits
    package static func sign(
        _ request: inout HTTPRequestMessage, bodyHash: String, accessKey: String, secretKey: String, region: String,
        service: String, at now: Timestamp
    ) {
        request.headers.append(("x-amz-date", now.basic))
        let names = request.headers.map(\.name).sorted()
        let scope = "\(now.basic.prefix(8))/\(region)/\(service)/aws4_request"
        let text = textToSign(request, signedHeaders: names, bodyHash: bodyHash, date: now.basic, scope: scope)
        let code = HMAC<SHA256>.authenticationCode(for: Array(text.utf8), using: signingKey(secretKey, scope))
        request.headers.append(
            (
                "authorization",
                "\(algorithm) Credential=\(accessKey)/\(scope), SignedHeaders=\(names.joined(separator: ";")), "
                    + "Signature=\(code.hexadecimal)"
            ))
    }

    private static func textToSign(
        _ request: HTTPRequestMessage, signedHeaders: [String], bodyHash: String, date: String, scope: String
    ) -> String {
        let canonical = canonicalRequest(request, signedHeaders: signedHeaders, bodyHash: bodyHash)
        return [algorithm, date, scope, SHA256.hash(data: Array(canonical.utf8)).hexadecimal].joined(separator: "\n")
    }

    // MARK: - Canonical request

    static func canonicalRequest(
        _ request: HTTPRequestMessage, signedHeaders: [String], bodyHash: String
    ) -> String {
        var lines = [request.method, canonicalPath(request.path), canonicalQuery(request.query)]
        for name in signedHeaders {
            let values = request.headers.filter { $0.name == name }.map { collapse($0.value) }
            lines.append("\(name):\(values.joined(separator: ","))")
        }
        lines += ["", signedHeaders.joined(separator: ";"), bodyHash]
        return lines.joined(separator: "\n")
    }

    /// Removes `.`, `..` and repeated slashes, and percent-encodes the path a second time.
    private static func canonicalPath(_ path: String) -> String {
        var parts: [Substring] = []
        for part in path.split(separator: "/") {
            switch part {
            case ".": continue
            case "..": _ = parts.popLast()
            default: parts.append(part)
            }
        }
        let text = "/" + parts.joined(separator: "/") + (path.hasSuffix("/") && !parts.isEmpty ? "/" : "")
        return PercentEncoding.encode(text.utf8, keepsSlash: true)
    }

    private static func canonicalQuery(_ query: String) -> String {
        var pairs: [(name: String, value: String)] = []
        for (name, value) in PercentEncoding.form(query.utf8) {
            let name = PercentEncoding.encode(name)
            if name != "X-Amz-Signature" { pairs.append((name, PercentEncoding.encode(value))) }
        }
        pairs.sort { $0.name == $1.name ? $0.value < $1.value : $0.name < $1.name }
        return pairs.map { "\($0.name)=\($0.value)" }.joined(separator: "&")
    }

    /// Collapses runs of whitespace and trims both ends.
    private static func collapse(_ value: String) -> String {
        value.split { $0 == " " || $0 == "\t" }.joined(separator: " ")
    }
}

extension SignatureV4 {
    /// What a request says about its signature.
    struct Claim {
        var accessKey: String
        /// `YYYYMMDD`
        var date: String
        var region: String
        var service: String
        var signed: Timestamp
        var expirySeconds: Int64 = 0
        var signedHeaders: [String]
        var signature: [UInt8]
        var sessionToken: String?

        var scope: String { "\(date)/\(region)/\(service)/aws4_request" }

        init(header: String, _ request: HTTPRequestMessage) throws(AWSError) {
            guard header.hasPrefix(algorithm + " ") else {
                throw Self.incomplete("Authorization header requires the algorithm \(algorithm).")
            }
            var fields: [String: String] = [:]
            for part in header.dropFirst(algorithm.count + 1).split(separator: ",") {
                let pair = part.split(separator: "=", maxSplits: 1)
                guard pair.count == 2 else { throw Self.incomplete("Authorization header has a part without `=`.") }
                fields[String(pair[0].filter { $0 != " " })] = String(pair[1].filter { $0 != " " })
            }
            for name in ["Credential", "Signature", "SignedHeaders"] where fields[name] == nil {
                throw Self.incomplete("Authorization header requires '\(name)' parameter.")
            }
            guard let date = request.header("x-amz-date") else {
                throw Self.incomplete("Authorization header requires existence of an 'X-Amz-Date' header.")
            }
            try self.init(
                credential: fields["Credential"] ?? "", date: date, headers: fields["SignedHeaders"] ?? "",
                signature: fields["Signature"] ?? "", request)
            sessionToken = request.header("x-amz-security-token")
        }

        init(presigned request: HTTPRequestMessage) throws(AWSError) {
            var fields: [String: String] = [:]
            for (name, value) in PercentEncoding.form(request.query.utf8) {
                let (name, value) = (try String(received: name) ?? "", try String(received: value) ?? "")
                guard fields.updateValue(value, forKey: name) == nil || !name.hasPrefix("X-Amz-") else {
                    throw Self.incomplete("The query has \(name) twice.")
                }
            }
            for name in ["Algorithm", "Credential", "Date", "Expires", "SignedHeaders", "Signature"] {
                guard fields["X-Amz-\(name)"] != nil else {
                    throw Self.incomplete("AWS query-string parameters must include X-Amz-\(name).")
                }
            }
            guard fields["X-Amz-Algorithm"] == algorithm else {
                throw Self.incomplete("X-Amz-Algorithm only supports \(algorithm).")
            }
            try self.init(
                credential: fields["X-Amz-Credential"] ?? "", date: fields["X-Amz-Date"] ?? "",
                headers: fields["X-Amz-SignedHeaders"] ?? "", signature: fields["X-Amz-Signature"] ?? "", request)
            guard let expiry = Int64(fields["X-Amz-Expires"] ?? ""), (0...expirySecondsMax).contains(expiry) else {
                throw Self.incomplete("X-Amz-Expires must be between 0 and \(expirySecondsMax) seconds.")
            }
            expirySeconds = expiry
            sessionToken = fields["X-Amz-Security-Token"]
        }

        private init(
            credential: String, date: String, headers: String, signature: String, _ request: HTTPRequestMessage
        ) throws(AWSError) {
            let parts = credential.split(separator: "/", omittingEmptySubsequences: false).map(String.init)
            guard parts.count == 5, parts[4] == "aws4_request" else {
                throw Self.incomplete("Credential must have exactly 5 slash-delimited elements.")
            }
            guard let signed = Timestamp(basic: date), date.hasPrefix(parts[1]), parts[1].utf8.count == 8 else {
                throw Self.incomplete("Date must be in ISO-8601 'basic format' and match the date in Credential.")
            }
            guard let bytes = [UInt8](hexadecimal: signature.utf8), bytes.count == 32 else {
                throw Self.incomplete("Signature must be 64 hexadecimal digits.")
            }
            accessKey = parts[0]
            (self.date, region, service) = (parts[1], parts[2], parts[3])
            self.signed = signed
            self.signature = bytes
            signedHeaders = headers.split(separator: ";").map(String.init)
            try checkCoverage(request)
        }

        /// An unsigned header could be forged, so `host` and all `x-amz-` headers must be signed.
        private func checkCoverage(_ request: HTTPRequestMessage) throws(AWSError) {
            // Listing one header many times could produce gigabytes to hash.
            guard zip(signedHeaders, signedHeaders.dropFirst()).allSatisfy({ $0 < $1 }),
                signedHeaders.allSatisfy({ $0 == $0.lowercased() })
            else {
                throw Self.incomplete("SignedHeaders must be lowercase, sorted and free of duplicates.")
            }
            let covered = Set(signedHeaders)
            let own = request.headers.map(\.name).filter { $0 == "host" || $0.hasPrefix("x-amz-") }
            guard covered.contains("host"), covered.isSuperset(of: own) else {
                throw mismatch("'Host' and every 'X-Amz-' header must be a 'SignedHeader' in the AWS Authorization.")
            }
        }

        private static func incomplete(_ message: String) -> AWSError { AWSError("IncompleteSignature", message) }
    }
}
