// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// `SimulatePrincipalPolicy`: evaluates an identity's policies for a hypothetical call.
extension IAMService {
    static let simulationHandlers: [String: Handler] = ["SimulatePrincipalPolicy": { try $0.simulate($1) }]

    private func simulate(_ input: Input) throws -> AWSValue {
        try input.refuse([
            "PermissionsBoundaryPolicyInputList", "ResourcePolicy", "ResourceHandlingOption", "CallerArn",
        ])
        let (arn, state) = (try input.required("PolicySourceArn"), keeper.state)
        guard let identity = state.identities.values.first(where: { $0.arn(account) == arn }) else {
            throw missing("entity", arn)
        }
        var policies = state.policies(of: identity, account)
        for text in try input.strings("PolicyInputList", countMax: 10) { policies.append(try policy(text)) }
        var context = Principal(identity, in: state, of: account).context(in: account)
        for entry in input.structures("ContextEntries") ?? [] {
            try entry.limit(["ContextKeyValues": 2048])
            context[try entry.required("ContextKeyName").lowercased()] = try entry.strings(
                "ContextKeyValues", countMax: 50)
        }
        let resources = input.strings("ResourceArns") ?? ["*"]
        let actions = input.strings("ActionNames") ?? []
        try input.limit(["ActionNames": 128, "ResourceArns": 2048])
        guard actions.count * resources.count <= 1000 else {
            throw Self.invalid("A call can simulate at most 1000 action-resource pairs.")
        }
        var results: [AWSValue] = []
        for action in actions {
            for resource in resources {
                let decision =
                    switch policies.decide(IAMPolicy.Request(action, on: resource, context: context)) {
                    case .allowed: "allowed"
                    case .notAllowed: "implicitDeny"
                    case .forbidden: "explicitDeny"
                    }
                results.append([
                    "EvalActionName": .string(action), "EvalResourceName": .string(resource),
                    "EvalDecision": .string(decision), "MatchedStatements": [], "MissingContextValues": [],
                ])
            }
        }
        return ["EvaluationResults": .list(results), "IsTruncated": false]
    }
}
