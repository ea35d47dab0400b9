// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Region

/// Prints the region's AWS Config findings as one report.
struct Compliance: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "compliance",
        abstract: "Check the region against security rules and print the evidence.",
        discussion: """
            borealis compliance --json > evidence.json
            borealis compliance --check --skip rds-cluster-multi-az-enabled

            The rules are those listed by `aws configservice describe-config-rules`. Each names the NIST SP 800-53 \
            control that it provides evidence for. They evaluate only the current state.
            """)

    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("A rule to skip. Repeatable.", valueName: "rule")) var skip: [String] = []
    @Flag(help: "Exit with an error if any resource is noncompliant.") var check = false
    @Flag(help: "Print JSON.") var json = false

    private struct Report: Encodable {
        struct Rule: Encodable {
            var name: String
            var description: String
            var findings: [ComplianceRule.Finding]
        }

        var account: String
        var region: String
        /// ISO 8601, in UTC.
        var time: String
        var rules: [Rule]
        var skipped: [String]
    }

    func validate() throws {
        if let unknown = skip.first(where: { name in !ComplianceRule.all.contains { $0.name == name } }) {
            throw ValidationError("there is no rule \(unknown)")
        }
    }

    func run() throws {
        let keys = try region.accessKeys()
        let rules = try ComplianceRule.all.filter { !skip.contains($0.name) }.map { rule in
            Report.Rule(name: rule.name, description: rule.description, findings: try findings(of: rule.name))
        }
        let report = Report(
            account: keys.account, region: keys.region, time: Date().ISO8601Format(), rules: rules, skipped: skip)
        let all = rules.flatMap(\.findings)
        let failures = all.count { !$0.isCompliant }
        if json {
            try report.printJSON()
        } else {
            rules.filter { !$0.findings.isEmpty }.forEach(show)
            print("\(all.count - failures) of \(all.count) comply: \(report.region), \(report.time)")
        }
        if check, failures > 0 {
            throw RegionError("\(failures) of \(all.count) do not comply", remedy: "fix them, or --skip their rules")
        }
    }

    private func show(_ rule: Report.Rule) {
        print("\(rule.name): \(rule.description)")
        for finding in rule.findings {
            let verdict = finding.isCompliant ? Terminal.paint("ok  ", .green) : Terminal.paint("FAIL", .red)
            print("  \(verdict)  \(finding.resource): \(finding.evidence)")
        }
        print()
    }

    private struct Page: Decodable {
        struct Result: Decodable {
            private enum CodingKeys: String, CodingKey {
                case identifier = "EvaluationResultIdentifier"
                case qualifier = "EvaluationResultQualifier"
                case resource = "ResourceId"
                case type = "ComplianceType"
                case annotation = "Annotation"
            }

            var finding: ComplianceRule.Finding

            init(from decoder: any Decoder) throws {
                let result = try decoder.container(keyedBy: CodingKeys.self)
                let subject = try result.nestedContainer(keyedBy: CodingKeys.self, forKey: .identifier)
                    .nestedContainer(keyedBy: CodingKeys.self, forKey: .qualifier)
                finding = try ComplianceRule.Finding(
                    resource: subject.decode(String.self, forKey: .resource),
                    isCompliant: result.decode(String.self, forKey: .type) == "COMPLIANT",
                    evidence: result.decode(String.self, forKey: .annotation))
            }
        }

        private enum CodingKeys: String, CodingKey {
            case results = "EvaluationResults"
            case next = "NextToken"
        }

        var results: [Result]
        var next: String?
    }

    private func findings(of rule: String) throws -> [ComplianceRule.Finding] {
        var input = ["ConfigRuleName": rule]
        var found: [ComplianceRule.Finding] = []
        repeat {
            let page: Page = try region.ask(.config, "GetComplianceDetailsByConfigRule", input)
            found += page.results.map(\.finding)
            input["NextToken"] = page.next
        } while input["NextToken"] != nil
        return found
    }
}
