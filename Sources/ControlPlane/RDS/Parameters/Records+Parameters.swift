// SPDX-License-Identifier: Apache-2.0

/// A parameter group of either level.
package struct ParameterGroupRecord: StateRecord {
    package enum Level: String, Codable, Sendable { case cluster, instance }

    package struct Value: Codable, Equatable, Sendable {
        package var value: String
        /// Whether the value is deferred until a reboot, even if the parameter is dynamic.
        package var waitsForReboot: Bool
    }

    package static let kind = "parameterGroup"

    package var level: Level
    package var name: String
    package var family: String
    package var description: String
    package var values: [String: Value]
    package var tags: [Tag]

    package var id: String { Self.id(level, name) }
    package static func id(_ level: Level, _ name: String) -> String { "\(level.rawValue)/\(name)" }
    package var isDefault: Bool { EngineOffer.isDefaultGroup(name) }
}

/// An engine's parameters, as reported by the installed engine.
package struct ParameterCatalogRecord: StateRecord {
    package static let kind = "parameterCatalog"

    package struct Parameter: Codable, Equatable, Sendable {
        /// As the engine spells it. PostgreSQL's `TimeZone` and two others have capitals, but groups use lower case.
        package var name: String
        /// The engine's own default; nil when it has none.
        package var value: String?
        /// `string`, `integer`, `float`, `boolean`, `list`.
        package var dataType: String
        package var allowed: String?
        /// Whether the parameter can change without a restart.
        package var isDynamic: Bool
        package var isModifiable: Bool
    }

    /// The parameter group family.
    package var id: String
    package var engineVersion: String
    package var parameters: [Parameter]
    /// `CatalogQuestion.revision` when the catalog was built; nil means 1.
    package var revision: Int?
}
