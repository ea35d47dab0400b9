// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The subset of STS that clients use to look up their identity and obtain temporary keys.
struct STSService: AWSService {
    /// The only call that always needs its resource's policy to allow it. `Authorization` checks that.
    static let assumption = "sts:AssumeRole"

    private static let sessionSeconds = 900...129_600
    private static let usualSessionSeconds = 43_200
    private static let roleSecondsMin = 900
    private static let usualRoleSeconds = 3600
    /// The maximum duration of the first key's sessions and of chained role sessions.
    private static let shortSecondsMax = 3600

    let model = ServiceModel.sts
    let callers: Callers

    private var account: Account { callers.account }

    func resources(of operation: String, _ input: Input) async throws -> [CallResource] {
        guard operation == "AssumeRole", let arn = input.string("RoleArn") else { return [] }
        let role = role(arn, in: callers.keeper.state)
        var resource = CallResource(arn: arn, tags: role?.tags ?? [])
        resource.policy = ResourcePolicy(of: .role, role?.trust)
        return [resource]
    }

    private func role(_ arn: String, in state: DesiredState) -> IdentityRecord? {
        let name = arn.split(separator: "/").last.map(String.init) ?? ""
        return state.identity(.role, name).flatMap { $0.arn(account) == arn ? $0 : nil }
    }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        guard let principal = callers.principal(of: caller) else { throw AWSError.unknownAccessKey }
        switch operation {
        case "GetCallerIdentity":
            return [
                "UserId": .string(principal.userID), "Account": .string(account.id), "Arn": .string(principal.arn),
            ]
        case "GetSessionToken": return try session(of: principal, input)
        case "AssumeRole": return try assume(input, by: principal)
        default:
            throw AWSError.unavailable(operation)
        }
    }

    private func session(of principal: Principal, _ input: Input) throws -> AWSValue {
        try input.refuse(["SerialNumber", "TokenCode"])
        guard !principal.isTemporary else {
            throw AWSError("AccessDenied", "Cannot call GetSessionToken with session credentials", status: 403)
        }
        let wanted = try seconds(input, in: Self.sessionSeconds) ?? Self.usualSessionSeconds
        let seconds = principal.kind == .account ? min(wanted, Self.shortSecondsMax) : wanted
        let token = SessionToken(identity: principal.identity?.uniqueID, seconds: seconds)
        return ["Credentials": try token.credentials(callers)]
    }

    private func assume(_ input: Input, by principal: Principal) throws -> AWSValue {
        try input.refuse([
            "Tags", "TransitiveTagKeys", "SerialNumber", "TokenCode", "SourceIdentity", "ProvidedContexts",
        ])
        let (arn, name) = (try input.required("RoleArn"), try input.required("RoleSessionName"))
        guard name.wholeMatch(of: /[A-Za-z0-9_+=,.@\-]{2,64}/) != nil else {
            throw IAMService.invalid(
                "The value of roleSessionName must consist of 2 to 64 letters, digits and the characters =,.@-_+")
        }
        let state = callers.keeper.state
        // The role existed a moment ago, when the caller was authorized to assume it.
        guard let role = role(arn, in: state) else {
            throw AWSError("AccessDenied", "Not authorized to perform \(Self.assumption)", status: 403)
        }
        let isChained = principal.isTemporary && principal.kind != .user
        let most = isChained ? Self.shortSecondsMax : role.sessionSecondsMax
        let seconds = try seconds(input, in: Self.roleSecondsMin...most) ?? Self.usualRoleSeconds
        var token = SessionToken(identity: role.uniqueID, sessionName: name, seconds: seconds)
        if let text = input.string("Policy") {
            token.policy = try policy(text)
            guard IAMService.size(text) <= 2048 else {
                throw fault("PackedPolicyTooLargeException", "A session policy must be at most 2048 characters.")
            }
        }
        token.policyARNs = (input.structures("PolicyArns") ?? []).compactMap { $0.string("arn") }
        if let unknown = token.policyARNs.first(where: { state.policy($0, account) == nil }) {
            throw IAMService.invalid("Policy \(unknown.prefix(200)) does not exist.")
        }
        guard token.policyARNs.count <= Quota.policiesPerIdentity else {
            throw IAMService.invalid("A session can have at most \(Quota.policiesPerIdentity) managed policies.")
        }
        let session = Principal(role, token, in: state, of: account)
        return [
            "Credentials": try token.credentials(callers),
            "AssumedRoleUser": ["AssumedRoleId": .string(session.userID), "Arn": .string(session.arn)],
        ]
    }

    private func seconds(_ input: Input, in range: ClosedRange<Int>) throws(AWSError) -> Int? {
        guard let seconds = input.integer("DurationSeconds") else { return nil }
        guard range.contains(seconds) else {
            throw IAMService.invalid(
                "The requested DurationSeconds is invalid: it must be from \(range.lowerBound) to \(range.upperBound)."
            )
        }
        return seconds
    }
}
