// SPDX-License-Identifier: Apache-2.0

/// Random strings for AWS-style identifiers, keys and passwords.
enum RandomText {
    /// The letters and digits of base 32.
    static func capitals(_ count: Int) -> String { text(count, of: "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") }

    static func hexadecimal(_ count: Int) -> String { text(count, of: "0123456789abcdef") }

    /// Letters and digits.
    static func letters(_ count: Int) -> String {
        text(count, of: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789")
    }

    private static func text(_ count: Int, of alphabet: String) -> String {
        String((0..<count).compactMap { _ in alphabet.randomElement() })
    }
}
