// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Foundation

/// Who chooses a cluster's master password: somebody, or the region, which then keeps it in a secret.
///
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/rds-secrets-manager.html>
extension RDSService {
    /// AWS's name for the key of secrets for which nobody has chosen one. There is no other for them here.
    private static let secretKey = "alias/aws/secretsmanager"

    /// The password that was chosen for a new cluster; nil: the region is to make one.
    func chosenPassword(_ input: Input) throws(AWSError) -> String? {
        let isManaged = input.boolean("ManageMasterUserPassword") == true
        try checkSecretKey(input, isManaged: isManaged)
        guard let password = input.string("MasterUserPassword"), !password.isEmpty else {
            guard isManaged else {
                throw .invalidCombination("Specify MasterUserPassword, or ManageMasterUserPassword to have one made.")
            }
            return nil
        }
        try Self.checkChoice(isManaged: isManaged)
        try Input.checkPassword(password)
        return password
    }

    /// Has a cluster get another master password, or another way of getting them, if the request says so.
    func changePassword(of cluster: inout ClusterRecord, _ input: Input, in state: inout DesiredState) throws {
        let wasManaged = cluster.masterSecret != nil
        let isManaged = input.boolean("ManageMasterUserPassword") ?? wasManaged
        try checkSecretKey(input, isManaged: isManaged)
        let isRotated = input.boolean("RotateMasterUserPassword") == true
        if isRotated { try Self.checkRotation(input, isManaged: wasManaged && isManaged) }
        let password = input.string("MasterUserPassword")
        guard isManaged || !wasManaged || password != nil else {
            throw AWSError.invalidCombination(
                "Specify a MasterUserPassword to turn ManageMasterUserPassword off: the secret goes with the old one.")
        }
        if let password {
            try Self.checkChoice(isManaged: isManaged)
            try Input.checkPassword(password)
            cluster.password = try secrets.seal(password, context: cluster.resourceID)
            state.removeSecret(of: &cluster)
        } else if isRotated || isManaged != wasManaged {
            try state.renewPassword(of: &cluster, secrets, account)
        } else {
            return
        }
        cluster.status = .resettingMasterCredentials
    }

    private static func checkChoice(isManaged: Bool) throws(AWSError) {
        guard !isManaged else {
            throw .invalidCombination(
                "MasterUserPassword cannot be specified for a DB cluster with ManageMasterUserPassword.")
        }
    }

    private static func checkRotation(_ input: Input, isManaged: Bool) throws(AWSError) {
        guard isManaged else {
            throw .invalidCombination(
                "RotateMasterUserPassword is for a DB cluster that has ManageMasterUserPassword on and keeps it.")
        }
        guard input.boolean("ApplyImmediately") == true else {
            throw .invalidCombination("RotateMasterUserPassword must be specified with ApplyImmediately.")
        }
    }

    private func checkSecretKey(_ input: Input, isManaged: Bool) throws(AWSError) {
        guard let key = input.string("MasterUserSecretKmsKeyId"), !key.isEmpty else { return }
        guard isManaged else {
            throw .invalidCombination("MasterUserSecretKmsKeyId can only be specified with ManageMasterUserPassword.")
        }
        guard account.keyName(key) == Self.secretKey else {
            throw .invalidCombination(
                "MasterUserSecretKmsKeyId \(key.prefix(200)) is not supported by this region: leave it out, and the secret has "
                    + "the key \(Self.secretKey).")
        }
    }

    /// What is told of the secret that has a cluster's master password; nil: there is none.
    func masterSecret(of cluster: ClusterRecord, in state: DesiredState) -> AWSValue? {
        guard let name = cluster.masterSecret, let secret = state.secrets[name] else { return nil }
        return .structure([
            "SecretArn": .string(secret.arn(account)), "SecretStatus": .string(cluster.secretStatus(secret, now: .now)),
            "KmsKeyId": .string(account.keyARN(Self.secretKey)),
        ])
    }
}
