// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines
internal import Foundation

/// Parameter groups of both levels, which differ in the names of their operations and members only.
private struct GroupAPI: Sendable {
    let level: ParameterGroupRecord.Level

    /// `DBClusterParameterGroup`
    var noun: String { level == .cluster ? "DBClusterParameterGroup" : "DBParameterGroup" }
    var nameKey: String { "\(noun)Name" }
    var groupsKey: String { "\(noun)s" }
}

extension RDSService {
    static let parameterHandlers: [String: Handler] = {
        var handlers: [String: Handler] = [:]
        for api in [GroupAPI(level: .cluster), GroupAPI(level: .instance)] {
            let noun = api.noun
            handlers["Create\(noun)"] = { try await $0.createGroup($1, api) }
            handlers["Copy\(noun)"] = { try await $0.copyGroup($1, api) }
            handlers["Modify\(noun)"] = { try await $0.modifyGroup($1, api) }
            handlers["Reset\(noun)"] = { try await $0.resetGroup($1, api) }
            handlers["Delete\(noun)"] = { try await $0.deleteGroup($1, api) }
            handlers["Describe\(noun)s"] = { try $0.describeGroups($1, api) }
            let parameters = api.level == .cluster ? "DescribeDBClusterParameters" : "DescribeDBParameters"
            handlers[parameters] = { try await $0.describeParameters($1, api) }
            let defaults =
                api.level == .cluster ? "DescribeEngineDefaultClusterParameters" : "DescribeEngineDefaultParameters"
            handlers[defaults] = { try await $0.describeDefaults($1) }
        }
        return handlers
    }()

    private static let changesMax = 20

    // MARK: - Groups

    private func createGroup(_ input: Input, _ api: GroupAPI) async throws -> AWSValue {
        let name = try input.identifier(api.nameKey, lengthMax: 255)
        let family = try input.required("DBParameterGroupFamily")
        guard offers.contains(where: { $0.family == family }) else {
            let families = offers.map(\.family).joined(separator: ", ")
            throw AWSError.invalidValue(
                "ParameterGroupFamily \(family) is not a valid parameter group family. This region has \(families).")
        }
        let group = ParameterGroupRecord(
            level: api.level, name: name, family: family, description: try input.required("Description"), values: [:],
            tags: try input.tags())
        return try await insert(group, api)
    }

    private func copyGroup(_ input: Input, _ api: GroupAPI) async throws -> AWSValue {
        let source = try parameterGroup(api.level, input.required("Source\(api.noun)Identifier"), in: state)
        var group = source
        group.name = try input.identifier("Target\(api.noun)Identifier", lengthMax: 255)
        group.description = try input.required("Target\(api.noun)Description")
        group.tags = try input.tags()
        return try await insert(group, api)
    }

    private func insert(_ group: ParameterGroupRecord, _ api: GroupAPI) async throws -> AWSValue {
        try await update { state in
            guard state.parameterGroup(api.level, group.name, offers) == nil else {
                throw fault("DBParameterGroupAlreadyExistsFault", "Parameter group \(group.name) already exists")
            }
            guard state.parameterGroups.values.count(where: { $0.level == api.level }) < Quota.parameterGroups else {
                throw fault(
                    "DBParameterGroupQuotaExceededFault",
                    "The quota of \(Quota.parameterGroups) parameter groups is reached.")
            }
            state.parameterGroups[group.id] = group
            return [api.noun: describe(group, api)]
        }
    }

    private func deleteGroup(_ input: Input, _ api: GroupAPI) async throws -> AWSValue {
        let name = try input.required(api.nameKey)
        return try await update { state in
            let group = try parameterGroup(api.level, name, in: state)
            guard !group.isDefault else {
                throw invalidGroup("\(group.name) is a default parameter group, which cannot be deleted.")
            }
            guard !isUsed(group, in: state) else {
                throw invalidGroup(
                    "One or more database \(api.level.rawValue)s are still members of this parameter group \(group.name), so the group cannot be deleted"
                )
            }
            state.parameterGroups[group.id] = nil
            // An engine may still run with its values, and a new group of the same name must not be taken for it.
            for id in state.instances.keys {
                state.instances[id]?.applied?.forget(group)
                state.instances[id]?.given?.forget(group)
            }
            return [:]
        }
    }

    private func isUsed(_ group: ParameterGroupRecord, in state: DesiredState) -> Bool {
        group.level == .cluster
            ? state.clusters.values.contains {
                $0.parameterGroup == group.name || $0.upgrade?.clusterGroup == group.name
            }
            : state.instances.values.contains { $0.parameterGroup == group.name }
                || state.clusters.values.contains { $0.upgrade?.instanceGroup == group.name }
    }

    private func invalidGroup(_ message: String) -> AWSError { fault("InvalidDBParameterGroupStateFault", message) }

    private func describeGroups(_ input: Input, _ api: GroupAPI) throws -> AWSValue {
        let state = state
        var groups = state.parameterGroups.values.filter { $0.level == api.level }
        // A default group is stored once it has tags.
        groups += state.defaultGroups(api.level, offers).filter { state.parameterGroups[$0.id] == nil }
        if let name = input.nonEmpty(api.nameKey) {
            groups = [try parameterGroup(api.level, name, in: state)]
        }
        try input.refuseFilters()
        return try Page(input).answer(groups, as: api.groupsKey, key: \.name) { describe($0, api) }
    }

    private func describe(_ group: ParameterGroupRecord, _ api: GroupAPI) -> AWSValue {
        [
            "\(api.noun)Name": .string(group.name), "DBParameterGroupFamily": .string(group.family),
            "Description": .string(group.description),
            "\(api.noun)Arn": .string(account.arn(api.level.resourceType, group.name)),
        ]
    }

    // MARK: - Parameters

    private func modifyGroup(_ input: Input, _ api: GroupAPI) async throws -> AWSValue {
        let name = try input.required(api.nameKey)
        let changes = input.structures("Parameters") ?? []
        guard (1...Self.changesMax).contains(changes.count) else {
            throw AWSError.invalidValue("Between 1 and \(Self.changesMax) parameters can be modified in one request.")
        }
        return try await changeValues(name, api) { group, catalog, state in
            for change in changes {
                let name = try change.required("ParameterName").lowercased()
                let parameter = try modifiable(name, catalog)
                guard let value = change.string("ParameterValue") else {
                    throw AWSError.missingParameter("ParameterValue")
                }
                let method = try applyMethod(change, of: parameter, in: group)
                try check(try Self.sample(of: value, parameter), of: parameter, catalog)
                group.values[name] = .init(value: value, waitsForReboot: method == "pending-reboot")
                state.setPendingReset(false, of: name, in: group)
                state.note(.parameterUpdated(name, to: value, method: method), group: group, account: account)
            }
        }
    }

    private func resetGroup(_ input: Input, _ api: GroupAPI) async throws -> AWSValue {
        let name = try input.required(api.nameKey)
        let changes = input.structures("Parameters") ?? []
        let resetsAll = input.boolean("ResetAllParameters") ?? changes.isEmpty
        guard resetsAll != !changes.isEmpty else {
            throw AWSError.invalidCombination("Specify either ResetAllParameters or Parameters.")
        }
        return try await changeValues(name, api) { group, catalog, state in
            if resetsAll {
                for parameter in catalog.parameters where !parameter.isDynamic && group.values[parameter.name] != nil {
                    state.setPendingReset(true, of: parameter.name, in: group)
                }
                group.values = [:]
            }
            for change in changes {
                let name = try change.required("ParameterName").lowercased()
                // A value may predate the parameter's becoming unmodifiable.
                let stored = group.values[name] == nil ? nil : catalog.parameters.first { $0.name == name }
                let parameter = try stored ?? modifiable(name, catalog)
                // Terraform resets a parameter with the method that set it, even a static one set with `immediate`.
                let mustWait = !parameter.isDynamic && group.values[name]?.waitsForReboot == false
                let waits = try mustWait || applyMethod(change, of: parameter, in: group) == "pending-reboot"
                if !waits || group.values[name] != nil { state.setPendingReset(waits, of: name, in: group) }
                group.values[name] = nil
            }
        }
    }

    private func changeValues(
        _ name: String, _ api: GroupAPI,
        _ body: @Sendable (inout ParameterGroupRecord, ParameterCatalogRecord, inout DesiredState) throws -> Void
    ) async throws -> AWSValue {
        await learnCatalog(try parameterGroup(api.level, name, in: state).family)
        return try await update { state in
            var group = try parameterGroup(api.level, name, in: state)
            guard !group.isDefault else {
                throw invalidGroup("\(group.name) is a default parameter group, which cannot be modified.")
            }
            let known = try catalog(group.family, state)
            let before = group
            try body(&group, known, &state)
            if isUsed(group, in: state) { try checkFileFormat(from: before, to: group) }
            state.parameterGroups[group.id] = group
            return [api.nameKey: .string(group.name)]
        }
    }

    /// As in Aurora MySQL 3. After a change, the server would not find existing tables, or could not read them.
    private func checkFileFormat(from old: ParameterGroupRecord, to new: ParameterGroupRecord) throws(AWSError) {
        let formats = [("lower_case_table_names", "0"), ("innodb_page_size", "16384"), ("aria_block_size", "8192")]
        for (name, standard) in formats
        where old.values[name]?.value ?? standard != new.values[name]?.value ?? standard {
            throw .invalidCombination(
                "The parameter \(name) cannot be changed in a group that is in use. Set it before creating a cluster.")
        }
    }

    private func modifiable(
        _ name: String, _ catalog: ParameterCatalogRecord
    ) throws -> ParameterCatalogRecord.Parameter {
        guard let parameter = catalog.parameters.first(where: { $0.name == name }) else {
            throw AWSError.invalidValue("Could not find parameter with name: \(name)")
        }
        guard parameter.isModifiable else { throw AWSError.invalidValue("The parameter \(name) cannot be modified.") }
        return parameter
    }

    private func applyMethod(
        _ change: Input, of parameter: ParameterCatalogRecord.Parameter, in group: ParameterGroupRecord
    ) throws -> String {
        let method = change.string("ApplyMethod") ?? (parameter.isDynamic ? "immediate" : "pending-reboot")
        guard ["immediate", "pending-reboot"].contains(method) else {
            throw AWSError.invalidValue("ApplyMethod must be immediate or pending-reboot.")
        }
        // Some parameters that are dynamic in Aurora MySQL need a reboot here. For an unused group that is irrelevant.
        let isAlike = group.family.hasPrefix(EngineKind.mariadb.awsName) && !isUsed(group, in: state)
        guard method == "pending-reboot" || parameter.isDynamic || isAlike else {
            throw AWSError.invalidCombination(
                "cannot use immediate apply method for static parameter \(parameter.name)")
        }
        return method
    }

    /// Evaluates a formula for a sample instance class. Any other text is returned unchanged.
    private static func sample(
        of value: String, _ parameter: ParameterCatalogRecord.Parameter
    ) throws(AWSError) -> String {
        guard ParameterFormula.isFormula(value) else { return value }
        let variables = ParameterFormula.Variables(memoryBytes: 16 << 30, processors: 2, port: 5432)
        guard ["integer", "float"].contains(parameter.dataType), let number = ParameterFormula(value)?.value(variables)
        else {
            throw .invalidValue(
                "Invalid parameter value: \(value.prefix(100)) for: \(parameter.name). It is not a numeric formula.")
        }
        return "\(number)"
    }

    private func check(
        _ value: String, of parameter: ParameterCatalogRecord.Parameter, _ catalog: ParameterCatalogRecord
    ) throws {
        let allowed = parameter.allowed ?? parameter.dataType
        let shown = allowed.count > 1000 ? "listed in the parameter's AllowedValues" : allowed
        let refusal = AWSError.invalidValue(
            "Invalid parameter value: \(value.prefix(100)) for: \(parameter.name) allowed values are: \(shown)")
        if let engine = offers.first(where: { $0.family == catalog.id })?.kind {
            do { _ = try engine.parseSetting("\(parameter.name)=\(value)") } catch {
                throw AWSError.invalidValue("\(error)")
            }
        }
        guard
            !parameter.name.hasSuffix("_libraries")
                || !value.replacing("$libdir/", with: "").utf8.contains(UInt8(ascii: "/"))
        else {
            throw AWSError.invalidValue("\(parameter.name) takes the names of installed libraries, not paths.")
        }
        switch parameter.dataType {
        case "boolean":
            guard ["0", "1", "on", "off", "true", "false"].contains(value.lowercased()) else { throw refusal }
        case "integer", "float":
            guard let number = Double(value),
                parameter.dataType == "float" || Int64(value) != nil || UInt64(value) != nil
            else {
                throw refusal
            }
            if let match = parameter.allowed?.wholeMatch(of: /(-?[0-9.e+]+)-(-?[0-9.e+]+)/), let low = Double(match.1),
                let high = Double(match.2), !(low...high).contains(number)
            {
                throw refusal
            }
        default:
            guard let choices = parameter.allowed?.lowercased().split(separator: ",") else { return }
            // A MariaDB list may be empty or a number, and may contain `all`, `default` and switches such as
            // `index_merge=off`.
            let isList = parameter.dataType == "list"
            let chosen = isList ? value.split(separator: ",").map { $0.prefix { $0 != "=" } } : [value[...]]
            for choice in chosen.map({ $0.lowercased() }) where !choices.contains(choice[...]) {
                guard isList, ["all", "default"].contains(choice) || UInt64(choice) != nil else { throw refusal }
            }
        }
    }

    /// Gets a family's parameter catalog from a scratch engine, unless a current one is stored.
    private func learnCatalog(_ family: String) async {
        guard let offer = offers.first(where: { $0.family == family }),
            state.catalogs[family]?.isCurrent(for: offer) != true, let catalog = try? await scratch.catalog(of: offer)
        else { return }
        try? await update { $0.catalogs[family] = catalog }
    }

    /// A family's parameter catalog, with names in lower case as in groups. It is sorted again for pagination, because
    /// the engine sorts by its own collation.
    private func catalog(_ family: String, _ state: DesiredState) throws -> ParameterCatalogRecord {
        guard var found = state.catalogs[family] else {
            throw fault(
                "InvalidDBParameterGroupStateFault",
                "Cannot read the parameters of \(family) from its engine: create an instance, or wait for one to start."
            )
        }
        for index in found.parameters.indices {
            found.parameters[index].name = found.parameters[index].name.lowercased()
        }
        found.parameters.sort { $0.name < $1.name }
        return found
    }

    /// The defaults of a family's parameters that depend on the instance class.
    private func systemValues(_ family: String) -> [String: String] {
        offers.first { $0.family == family }.map { InstanceClass.formulas(for: $0.kind) } ?? [:]
    }

    private func describeParameters(_ input: Input, _ api: GroupAPI) async throws -> AWSValue {
        let group = try parameterGroup(api.level, input.required(api.nameKey), in: state)
        await learnCatalog(group.family)
        let state = state
        let system = systemValues(group.family)
        var parameters = try catalog(group.family, state).parameters
        if let source = input.nonEmpty("Source") {
            guard Self.sources.contains(source) else {
                throw AWSError.invalidValue("Source \(source) is not user, system or engine-default.")
            }
            parameters = parameters.filter { Self.source(of: $0.name, group.values, system) == source }
        }
        let filters = try Filters<ParameterCatalogRecord.Parameter>(input, ["parameter-name": { [$0.name] }])
        return try Page(input).answer(parameters.filter(filters.admits), as: "Parameters", key: \.name) {
            describe($0, group.values, system)
        }
    }

    private func describeDefaults(_ input: Input) async throws -> AWSValue {
        let family = try input.required("DBParameterGroupFamily")
        guard offers.contains(where: { $0.family == family }) else {
            throw AWSError.invalidValue("ParameterGroupFamily \(family) is not a valid parameter group family.")
        }
        let filters = try Filters<ParameterCatalogRecord.Parameter>(input, ["parameter-name": { [$0.name] }])
        await learnCatalog(family)
        let parameters = try catalog(family, state).parameters.filter(filters.admits)
        let page = try Page(input).answer(parameters, as: "Parameters", key: \.name) {
            describe($0, [:], systemValues(family))
        }
        return ["EngineDefaults": page.with(["DBParameterGroupFamily": .string(family)])]
    }

    private static let sources = ["user", "system", "engine-default"]

    /// Where a parameter's value is from: the group, the region, or the engine.
    private static func source(
        of name: String, _ values: [String: ParameterGroupRecord.Value], _ system: [String: String]
    ) -> String {
        values[name] != nil ? sources[0] : system[name] != nil ? sources[1] : sources[2]
    }

    private func describe(
        _ parameter: ParameterCatalogRecord.Parameter, _ values: [String: ParameterGroupRecord.Value],
        _ system: [String: String]
    ) -> AWSValue {
        let set = values[parameter.name]
        var fields: [String: AWSValue] = [
            "ParameterName": .string(parameter.name),
            "Source": .string(Self.source(of: parameter.name, values, system)),
            "ApplyType": parameter.isDynamic ? "dynamic" : "static", "DataType": .string(parameter.dataType),
            "IsModifiable": .boolean(parameter.isModifiable),
            "ApplyMethod": set.map { $0.waitsForReboot ? "pending-reboot" : "immediate" } ?? "pending-reboot",
        ]
        if let value = set?.value ?? system[parameter.name] ?? parameter.value {
            fields["ParameterValue"] = .string(value)
        }
        if let allowed = parameter.allowed { fields["AllowedValues"] = .string(allowed) }
        return .structure(fields)
    }
}
