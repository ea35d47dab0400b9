// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// The settings that an instance's engine should have, and which of them must wait for a reboot.
struct InstanceSettings {
    /// The values for the engine's next start.
    let wanted: [String: String]
    /// The names of the settings that can be changed or reset in the running engine now.
    let changesNow: Set<String>
    let clusterStatus: String
    let instanceStatus: String

    private static let inSync = "in-sync"
    private static let pendingReboot = "pending-reboot"

    init(_ instance: InstanceRecord, _ cluster: ClusterRecord, _ state: DesiredState) {
        let clusterValues =
            state.parameterGroups[ParameterGroupRecord.id(.cluster, cluster.parameterGroup)]?.values ?? [:]
        let instanceValues =
            state.parameterGroups[ParameterGroupRecord.id(.instance, instance.parameterGroup)]?.values ?? [:]
        // An engine that was found running keeps what it was started with.
        let isTouched = instance.generation > 0
        let ownClass = InstanceClass.of(instance, in: cluster)
        let base = isTouched ? ownClass?.settings(for: cluster.engine) ?? [:] : [:]
        let values = clusterValues.merging(instanceValues) { $1 }
        let variables = ParameterFormula.Variables(
            memoryBytes: ownClass?.memoryBytes ?? 0, processors: ownClass?.processors ?? 1, port: cluster.port)
        var settings = base.merging(values.mapValues { Self.resolve($0.value, variables) }) { $1 }
        settings[ActivityIdentity.setting] = cluster.activity(of: instance)
        wanted = settings

        guard let applied = instance.applied else {
            changesNow = []
            clusterStatus = Self.inSync
            instanceStatus = Self.inSync
            return
        }
        var now: Set<String> = []
        var (clusterWaits, instanceWaits) = (false, false)
        let catalog = state.catalogs[cluster.family]
        let clusterSwapped = applied.clusterGroup != cluster.parameterGroup
        let instanceSwapped = applied.instanceGroup != instance.parameterGroup
        let former = state.parameterGroups[ParameterGroupRecord.id(.instance, applied.instanceGroup)]
        let formerValues = EngineOffer.isDefaultGroup(applied.instanceGroup) ? [:] : former?.values
        /// A new group takes effect at a reboot. Until then the former one applies, and a deleted one may have set
        /// anything.
        func isOfSwappedGroup(_ name: String) -> Bool {
            if instanceValues[name] != nil { return instanceSwapped }
            return clusterSwapped || instanceSwapped && (formerValues == nil || formerValues?[name] != nil)
        }
        let changed = Set(wanted.keys).union(applied.settings.keys).filter { settings[$0] != applied.settings[$0] }
        for name in changed.union(applied.unconfirmed ?? []) where name != ActivityIdentity.setting {
            let parameter = catalog?.parameters.first { $0.name.lowercased() == name }
            let resetLevel = applied.pendingResets?[name]
            let waits = resetLevel != nil || values[name]?.waitsForReboot == true
            if !isOfSwappedGroup(name), !waits, parameter?.isDynamic == true {
                now.insert(name)
            } else if instanceValues[name] != nil || resetLevel == .instance {
                instanceWaits = true
            } else {
                clusterWaits = true
            }
        }
        changesNow = now
        clusterStatus = clusterWaits || clusterSwapped ? Self.pendingReboot : Self.inSync
        instanceStatus =
            instanceWaits || instanceSwapped ? Self.pendingReboot : now.isEmpty ? Self.inSync : "applying"
    }
}

extension InstanceSettings {
    /// Evaluates a formula for the instance. Any other text is returned unchanged.
    private static func resolve(_ text: String, _ variables: ParameterFormula.Variables) -> String {
        guard ParameterFormula.isFormula(text), let value = ParameterFormula(text)?.value(variables) else {
            return text
        }
        return "\(value)"
    }
}

extension DesiredState {
    /// Records in a group's instances whether a parameter's reset waits for their next start. The group cannot hold
    /// this, because each instance stops waiting at its own reboot.
    mutating func setPendingReset(_ isPending: Bool, of name: String, in group: ParameterGroupRecord) {
        func mark(_ start: inout InstanceRecord.Applied?) {
            guard (group.level == .cluster ? start?.clusterGroup : start?.instanceGroup) == group.name else { return }
            var resets = start?.pendingResets ?? [:]
            resets[name] = isPending ? group.level : nil
            start?.pendingResets = resets.isEmpty ? nil : resets
        }
        for var instance in instances.values {
            mark(&instance.applied)
            mark(&instance.given)
            instances[instance.id] = instance
        }
    }
}
