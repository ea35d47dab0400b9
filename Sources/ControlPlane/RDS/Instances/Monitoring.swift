// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Keyring

/// The monitoring of an instance beyond its metrics. Instances inherit their cluster's settings at creation and
/// whenever those change.
package struct Monitoring: Codable, Equatable, Sendable {
    /// Performance Insights.
    package struct Insights: Codable, Equatable, Sendable {
        var retentionDays = 7
        /// The id of a customer's key; nil: the region's own.
        var masterKey: String?
    }

    /// Enhanced Monitoring.
    package struct Enhanced: Codable, Equatable, Sendable {
        var intervalSeconds: Int
        /// Stored as given; has no effect.
        var role: String
    }

    static let keyParameter = "PerformanceInsightsKMSKeyId"
    private static let retentionParameter = "PerformanceInsightsRetentionPeriod"
    private static let intervals = [0, 1, 5, 10, 15, 30, 60]

    package var insights: Insights?
    package var enhanced: Enhanced?

    /// Applies a request to the settings. Returns nil if all monitoring is off.
    ///
    /// - Parameter input: the request with its key resolved to an id by `RDSService.checkingInsights`
    static func changing(_ old: Monitoring?, by input: Input) throws(AWSError) -> Monitoring? {
        let new = Monitoring(insights: try insights(old?.insights, input), enhanced: try enhanced(old?.enhanced, input))
        return new == Monitoring() ? nil : new
    }

    /// An instance's settings after a change to its cluster's. It inherits the parts that changed or that the request
    /// names.
    static func following(
        _ own: Monitoring?, from old: Monitoring?, to new: Monitoring?, by input: Input
    ) -> Monitoring? {
        let keepsInsights = new?.insights == old?.insights && !input.has("EnablePerformanceInsights")
        let keepsEnhanced = new?.enhanced == old?.enhanced && !input.has("MonitoringInterval")
        let changed = Monitoring(
            insights: (keepsInsights ? own : new)?.insights, enhanced: (keepsEnhanced ? own : new)?.enhanced)
        return changed == Monitoring() ? nil : changed
    }

    private static func insights(_ old: Insights?, _ input: Input) throws(AWSError) -> Insights? {
        // Terraform sends 0 and an empty string for unset values.
        let days = input.integer(retentionParameter).flatMap { $0 == 0 ? nil : $0 }
        let key = input.nonEmpty(keyParameter)
        let flag = input.boolean("EnablePerformanceInsights")
        guard flag ?? (old != nil) else {
            guard flag != nil || (days == nil && key == nil) else {
                throw .invalidCombination("To set a retention period or a key, enable Performance Insights.")
            }
            return nil
        }
        var insights = old ?? Insights()
        if let days {
            guard [7, 731].contains(days) || (days % 31 == 0 && (1...23).contains(days / 31)) else {
                throw .invalidValue(
                    "Invalid value \(days) for \(retentionParameter). It must be 7, 731, or 31 times "
                        + "a number of months from 1 to 23.")
            }
            insights.retentionDays = days
        }
        if let key { insights.masterKey = key }
        return insights
    }

    private static func enhanced(_ old: Enhanced?, _ input: Input) throws(AWSError) -> Enhanced? {
        let seconds = input.integer("MonitoringInterval") ?? old?.intervalSeconds ?? 0
        guard intervals.contains(seconds) else {
            throw .invalidValue(
                "Invalid value \(seconds) for MonitoringInterval. It must be 0, 1, 5, 10, 15, 30 or 60.")
        }
        guard seconds > 0 else { return nil }
        guard let role = input.string("MonitoringRoleArn") ?? old?.role, !role.isEmpty else {
            throw .invalidCombination(
                "A MonitoringRoleARN value is required if you specify a MonitoringInterval value other than 0.")
        }
        return Enhanced(intervalSeconds: seconds, role: role)
    }
}

extension RDSService {
    /// Returns the input with its Performance Insights key resolved to an id. Throws if the key is unusable.
    func checkingInsights(_ input: Input, of engine: EngineKind) async throws -> Input {
        let flag = input.boolean("EnablePerformanceInsights")
        if flag == true, let offer = offers.first(where: { $0.kind == engine }), offer.isMySQL {
            throw AWSError.invalidCombination("Performance Insights is not supported with MySQL; use MariaDB.")
        }
        guard flag != false, let key = input.nonEmpty(Monitoring.keyParameter) else { return input }
        return input.with(Monitoring.keyParameter, .string(try await usableKey(key).customersID ?? ""))
    }

    /// The monitoring fields in the description of a cluster or instance.
    func describe(_ monitoring: Monitoring?) -> [String: AWSValue] {
        let (insights, enhanced) = (monitoring?.insights, monitoring?.enhanced)
        var fields: [String: AWSValue] = [
            "PerformanceInsightsEnabled": .boolean(insights != nil), "DatabaseInsightsMode": "standard",
            "MonitoringInterval": .integer(Int64(enhanced?.intervalSeconds ?? 0)),
        ]
        fields["PerformanceInsightsRetentionPeriod"] = insights.map { .integer(Int64($0.retentionDays)) }
        fields[Monitoring.keyParameter] = insights?.masterKey.map { .string(account.keyARN("key/\($0)")) }
        fields["MonitoringRoleArn"] = enhanced.map { .string($0.role) }
        return fields
    }
}
