// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

extension SecretsService {
    /// The kinds of character in a password, by the parameter that excludes each.
    private static let alphabets = [
        "ExcludeUppercase": "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "ExcludeLowercase": "abcdefghijklmnopqrstuvwxyz",
        "ExcludeNumbers": "0123456789", "ExcludePunctuation": ##"!"#$%&'()*+,-./:;<=>?@[\]^_`{|}~"##,
    ]

    /// <https://docs.aws.amazon.com/secretsmanager/latest/apireference/API_GetRandomPassword.html>
    func randomPassword(_ input: Input) throws -> AWSValue {
        let length = try input.integer("PasswordLength", in: 1...4096) ?? 32
        let excluded = Set((input.string("ExcludeCharacters") ?? "").utf8)
        let included = Self.alphabets.filter { input.boolean($0.key) != true }.values
        let kinds = included.map { Set($0.utf8).subtracting(excluded) }.filter { !$0.isEmpty }
        let space = Set(input.boolean("IncludeSpace") == true ? " ".utf8 : "".utf8).subtracting(excluded)
        let all = Array(kinds.joined()) + space
        let required = input.boolean("RequireEachIncludedType") == false ? [] : kinds
        guard !all.isEmpty else { throw AWSError.invalidValue("Every character is excluded.") }
        guard required.count <= length else {
            throw AWSError.invalidValue("The password is too short to have a character of each included type.")
        }
        let password =
            required.compactMap { $0.randomElement() }
            + (required.count..<length).compactMap { _ in all.randomElement() }
        return ["RandomPassword": .string(String(decoding: password.shuffled(), as: UTF8.self))]
    }
}
