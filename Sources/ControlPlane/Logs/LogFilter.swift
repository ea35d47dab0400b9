// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import CBorealis
internal import Foundation

/// A case-sensitive filter pattern: `ERROR "duplicate key" -orders`, or `?ERROR ?FATAL` to match any of the terms.
///
/// <https://docs.aws.amazon.com/AmazonCloudWatch/latest/logs/FilterAndPatternSyntax.html#matching-terms-unstructured-log-events>
package struct LogFilter: Sendable {
    private var required: [String] = []
    private var alternatives: [String] = []
    private var excluded: [String] = []

    package init(_ pattern: String) throws(AWSError) {
        guard pattern.unicodeScalars.count <= 1024, !pattern.utf8.contains(0),
            pattern.count(where: { $0 == "\"" }) % 2 == 0
        else {
            throw .invalidValue("A filter pattern must be at most 1024 characters, with balanced quotes and no NUL.")
        }
        for match in pattern.matches(of: /([?-]?)(?:"([^"]*)"|([^\s"]+))/) {
            if let first = match.3?.first, "{[%".contains(first) {
                throw .invalidValue(
                    "This region supports only terms, not JSON, field or regex patterns. Put \(first) in quotes.")
            }
            let term = String(match.2 ?? match.3 ?? "")
            switch match.1 {
            case _ where term.isEmpty: continue
            case "?": alternatives.append(term)
            case "-": excluded.append(term)
            default: required.append(term)
            }
        }
    }

    /// How many times `admits` may read a message.
    var passes: Int { max(1, required.count + alternatives.count + excluded.count) }

    package func admits(_ message: String) -> Bool {
        let has = { (term: String) in bx_contains(message, message.utf8.count, term) }
        // As on AWS, alternatives apply only if there are no required terms.
        let isWanted =
            required.isEmpty ? alternatives.isEmpty || alternatives.contains(where: has) : required.allSatisfy(has)
        return isWanted && !excluded.contains(where: has)
    }
}
