// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// The credentials for a bucket.
///
/// They come from `BOREALIS_S3_ACCESS_KEY_ID`, `BOREALIS_S3_SECRET_ACCESS_KEY` and optionally
/// `BOREALIS_S3_SESSION_TOKEN`, or else from the AWS credentials file: `AWS_SHARED_CREDENTIALS_FILE` or
/// `~/.aws/credentials`, profile `AWS_PROFILE` or `default`. The standard AWS key variables are ignored, since
/// `borealis env` sets them for the region's own API.
struct S3Credentials {
    var accessKey: String
    var secretKey: String
    var sessionToken: String?
}

extension S3Credentials {
    /// - Throws: if no credentials are found
    init(environment: [String: String]) throws {
        func own(_ name: String) -> String? { environment["BOREALIS_S3_\(name)"] }
        if let key = own("ACCESS_KEY_ID"), let secret = own("SECRET_ACCESS_KEY") {
            self.init(accessKey: key, secretKey: secret, sessionToken: own("SESSION_TOKEN"))
            return
        }
        let file =
            environment["AWS_SHARED_CREDENTIALS_FILE"] ?? "\(environment["HOME"] ?? NSHomeDirectory())/.aws/credentials"
        let profile = environment["AWS_PROFILE"] ?? "default"
        let text = FileManager.default.contents(atPath: file).map { String(decoding: $0, as: UTF8.self) } ?? ""
        guard let found = Self(file: text, profile: profile) else {
            throw ObjectStoreError(
                "there are no credentials for the bucket",
                remedy:
                    "set BOREALIS_S3_ACCESS_KEY_ID and BOREALIS_S3_SECRET_ACCESS_KEY, or the profile \(profile) in \(file)"
            )
        }
        self = found
    }

    /// A profile of a credentials file; nil if it is not there, or lacks a key.
    init?(file text: String, profile: String) {
        var section = ""
        var values: [String: String] = [:]
        for line in text.split(whereSeparator: \.isNewline) {
            let line = line.trimmingCharacters(in: .whitespaces)
            if line.hasPrefix("["), line.hasSuffix("]") {
                section = line.dropFirst().dropLast().trimmingCharacters(in: .whitespaces)
            } else if section == profile, !line.hasPrefix("#"), let sign = line.firstIndex(of: "=") {
                let name = line[..<sign].trimmingCharacters(in: .whitespaces).lowercased()
                values[name] = line[line.index(after: sign)...].trimmingCharacters(in: .whitespaces)
            }
        }
        guard let key = values["aws_access_key_id"], let secret = values["aws_secret_access_key"] else { return nil }
        self.init(accessKey: key, secretKey: secret, sessionToken: values["aws_session_token"])
    }
}
