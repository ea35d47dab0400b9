// SPDX-License-Identifier: Apache-2.0

/// Random strings for AWS-style identifiers, keys and passwords.
enum RandomText {
    static func base32(_ count: Int) -> String { text(count, of: "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") }

    static func hexadecimal(_ count: Int) -> String { text(count, of: "0123456789abcdef") }

    static func alphanumerics(_ count: Int) -> String {
        text(count, of: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789")
    }

    private static func text(_ count: Int, of alphabet: String) -> String {
        String((0..<count).compactMap { _ in alphabet.randomElement() })
    }
}
