// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Keyring

/// The subset of AWS Config that reports compliance with `ComplianceRule.all`. Nothing is recorded: each call evaluates
/// the current state.
///
/// <https://docs.aws.amazon.com/config/latest/APIReference/API_Operations.html>
struct ConfigService: HandlerService {
    private typealias Evaluation = (rule: ComplianceRule, finding: ComplianceRule.Finding)

    private static let pages = Page.Style(
        size: "Limit", sizes: 1...100, marker: "NextToken", sizeError: "InvalidParameterValueException",
        markerError: "InvalidNextTokenException")
    private static let annotationLengthMax = 256

    static let handlers: [String: Handler] = [
        "DescribeConfigRules": { try $0.describeRules($1) },
        "DescribeComplianceByConfigRule": { try await $0.summarize($1) },
        "GetComplianceDetailsByConfigRule": { try await $0.details(ofRule: $1) },
        "GetComplianceDetailsByResource": { try await $0.details(ofResource: $1) },
    ]

    let model = ServiceModel.config
    let keeper: StateKeeper
    let plane: any DataPlane
    let trail: AuditTrail
    let account: Account
    let routes: TopicFile

    private func describeRules(_ input: Input) throws -> AWSValue {
        let rules = try rules(named: input.strings("ConfigRuleNames") ?? [])
        return try Page(input, Self.pages).answer(rules, as: "ConfigRules", key: \.name) { rule in
            [
                "ConfigRuleName": .string(rule.name), "ConfigRuleId": .string(rule.name),
                "ConfigRuleArn": .string(account.arn(in: "config", "config-rule/\(rule.name)")),
                "Description": .string(rule.description),
                "Scope": ["ComplianceResourceTypes": AWSValue([rule.resourceType])],
                "Source": [
                    "Owner": "AWS", "SourceIdentifier": .string(rule.name.uppercased().replacing("-", with: "_")),
                ],
                "ConfigRuleState": "ACTIVE", "EvaluationModes": [["Mode": "DETECTIVE"]],
            ]
        }
    }

    private func summarize(_ input: Input) async throws -> AWSValue {
        let (rules, types) = (try rules(named: input.strings("ConfigRuleNames") ?? []), try types(input))
        let found = try await evaluate(rules)
        let summaries = rules.map { rule in
            let verdicts = found.filter { $0.rule.name == rule.name }.map(\.finding.isCompliant)
            let failures = verdicts.count { !$0 }
            return (
                name: rule.name, type: verdicts.isEmpty ? Self.noData : Self.type(failures == 0), failures: failures
            )
        }
        return try Page(input, Self.pages).answer(
            summaries.filter { types.contains($0.type) }, as: "ComplianceByConfigRules", key: \.name
        ) { summary in
            var compliance: [String: AWSValue] = ["ComplianceType": .string(summary.type)]
            if summary.failures > 0 {
                let count = AWSValue.integer(Int64(summary.failures))
                compliance["ComplianceContributorCount"] = ["CappedCount": count, "CapExceeded": false]
            }
            return ["ConfigRuleName": .string(summary.name), "Compliance": .structure(compliance)]
        }
    }

    private func details(ofRule input: Input) async throws -> AWSValue {
        let found = try await evaluate(rules(named: [input.required("ConfigRuleName")]))
        return try results(found, input, key: \.finding.resource)
    }

    private func details(ofResource input: Input) async throws -> AWSValue {
        guard let type = input.string("ResourceType"), let name = input.string("ResourceId") else {
            throw fault("InvalidParameterValueException", "ResourceType and ResourceId are required.")
        }
        let found = try await evaluate(ComplianceRule.all.filter { $0.resourceType == type })
        return try results(found.filter { $0.finding.resource == name }, input, key: \.rule.name)
    }

    private func results(_ found: [Evaluation], _ input: Input, key: (Evaluation) -> String) throws -> AWSValue {
        let (types, now) = (try types(input), AWSValue.timestamp(.now))
        let wanted = found.filter { types.contains(Self.type($0.finding.isCompliant)) }
        return try Page(input, Self.pages).answer(wanted, as: "EvaluationResults", key: key) { rule, finding in
            let subject: AWSValue = [
                "ConfigRuleName": .string(rule.name), "ResourceType": .string(rule.resourceType),
                "ResourceId": .string(finding.resource), "EvaluationMode": "DETECTIVE",
            ]
            return [
                "EvaluationResultIdentifier": ["EvaluationResultQualifier": subject, "OrderingTimestamp": now],
                "ComplianceType": .string(Self.type(finding.isCompliant)), "ResultRecordedTime": now,
                "ConfigRuleInvokedTime": now,
                "Annotation": .string(String(finding.evidence.prefix(Self.annotationLengthMax))),
            ]
        }
    }

    private func evaluate(_ rules: [ComplianceRule]) async throws -> [Evaluation] {
        var facts = ComplianceRule.Facts(
            state: keeper.state, observed: try await plane.observe().clusters,
            keys: try await plane.answer(.describe(nil)).keys,
            trail: trail.log, account: account, now: .now)
        facts.routes = routes.current
        return try await Blocking.run { [facts] in
            // If the flush fails, the older records can still be read.
            try? trail.flush()
            return try rules.flatMap { rule in try rule.findings(facts).map { (rule, $0) } }
        }
    }

    /// - Parameter names: empty selects all rules
    private func rules(named names: [String]) throws(AWSError) -> [ComplianceRule] {
        if let unknown = names.first(where: { name in !ComplianceRule.all.contains { $0.name == name } }) {
            throw fault("NoSuchConfigRuleException", "The ConfigRule '\(unknown.prefix(128))' does not exist.")
        }
        return ComplianceRule.all.filter { names.isEmpty || names.contains($0.name) }
    }

    private static let noData = "INSUFFICIENT_DATA"

    private static func type(_ isCompliant: Bool) -> String { isCompliant ? "COMPLIANT" : "NON_COMPLIANT" }

    /// The verdicts that a call asks for.
    private func types(_ input: Input) throws(AWSError) -> [String] {
        let known = [Self.type(true), Self.type(false), Self.noData, "NOT_APPLICABLE"]
        guard let named = input.strings("ComplianceTypes"), !named.isEmpty else { return known }
        guard named.allSatisfy(known.contains) else {
            throw fault("InvalidParameterValueException", "Valid ComplianceTypes are \(known.joined(separator: ", ")).")
        }
        return named
    }
}
