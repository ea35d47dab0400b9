// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Keyring

/// What is collected of an instance besides its metrics. A cluster's is what its instances begin with, and get when it is changed.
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
        /// As it was given; it means nothing here.
        var role: String
    }

    static let keyParameter = "PerformanceInsightsKMSKeyId"
    private static let retentionParameter = "PerformanceInsightsRetentionPeriod"
    private static let intervals = [0, 1, 5, 10, 15, 30, 60]

    package var insights: Insights?
    package var enhanced: Enhanced?

    /// Nil: nothing is collected.
    ///
    /// - Parameter input: with the id of the key that it names, as `RDSService.checkingInsights` gives it
    static func changing(_ old: Monitoring?, by input: Input) throws(AWSError) -> Monitoring? {
        let new = Monitoring(insights: try insights(old?.insights, input), enhanced: try enhanced(old?.enhanced, input))
        return new == Monitoring() ? nil : new
    }

    /// An instance's, after its cluster's has changed: it gets the part that is new.
    static func following(_ own: Monitoring?, from old: Monitoring?, to new: Monitoring?) -> Monitoring? {
        let changed = Monitoring(
            insights: (new?.insights == old?.insights ? own : new)?.insights,
            enhanced: (new?.enhanced == old?.enhanced ? own : new)?.enhanced)
        return changed == Monitoring() ? nil : changed
    }

    private static func insights(_ old: Insights?, _ input: Input) throws(AWSError) -> Insights? {
        // Terraform writes these for what it leaves out.
        let days = input.integer(retentionParameter).flatMap { $0 == 0 ? nil : $0 }
        let key = input.string(keyParameter).flatMap { $0.isEmpty ? nil : $0 }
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
                    "Invalid value \(days) for \(retentionParameter). It is 7, 731, or 31 times a number of months up to 23."
                )
            }
            insights.retentionDays = days
        }
        if let key { insights.masterKey = key }
        return insights
    }

    private static func enhanced(_ old: Enhanced?, _ input: Input) throws(AWSError) -> Enhanced? {
        let seconds = input.integer("MonitoringInterval") ?? old?.intervalSeconds ?? 0
        guard intervals.contains(seconds) else {
            throw .invalidValue("Invalid value \(seconds) for MonitoringInterval. It is 0, 1, 5, 10, 15, 30 or 60.")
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
    /// The same input with the id of its key for Performance Insights, which has to be usable.
    func checkingInsights(_ input: Input, of engine: EngineKind) async throws -> Input {
        let flag = input.boolean("EnablePerformanceInsights")
        if flag == true, let offer = offers.first(where: { $0.kind == engine }), offer.isMySQL {
            throw AWSError.invalidCombination("Performance Insights is not supported with MySQL's server; use MariaDB.")
        }
        guard flag != false, let key = input.string(Monitoring.keyParameter), !key.isEmpty else { return input }
        return input.with(Monitoring.keyParameter, .string(try await usableKey(key).customersID ?? ""))
    }

    /// What is told of a cluster's or an instance's.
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

extension EngineOffer {
    /// Whether MySQL's server is in MariaDB's place. An instance has no session of its own with that.
    var isMySQL: Bool { !kind.hasReaders(binaries: binaries) }
}

extension InstanceRecord {
    /// Whether there is a process to be asked, as far as is known.
    var mayRun: Bool { isPaused != true && ![.creating, .stopped, .deleting].contains(status) }
}
