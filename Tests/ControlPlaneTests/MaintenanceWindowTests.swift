// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Testing

/// A weekly window of two hours that starts `offset` seconds from now.
func maintenanceWindow(startingIn offset: Int64) -> String {
    let days = ["thu", "fri", "sat", "sun", "mon", "tue", "wed"]
    func text(_ seconds: Int64) -> String {
        let (day, minute) = (Int(seconds / 86400 % 7), seconds / 60 % 1440)
        return days[day] + String(format: ":%02d:%02d", minute / 60, minute % 60)
    }
    let start = Int64(Date().timeIntervalSince1970) + offset
    return "\(text(start))-\(text(start + 7200))"
}

@Suite(.mustEnd) struct MaintenanceWindowTests {
    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()

    /// A writer and two readers, each with a new class that waits for its window.
    init() async throws {
        fixture = try await ServiceFixture()
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        for id in ["w", "x", "y"] {
            _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance(id, "c"))
            try await fixture.reconcile(plane) { $0.instances[id]?.status == .available }
        }
        try await fixture.keeper.update { state in
            for id in state.instances.keys { state.instances[id]?.pendingClass = "db.r6g.xlarge" }
        }
    }

    /// Opens the windows of these instances and closes the others'. Returns the events until they have their class.
    private func maintain(_ ids: Set<String>) async throws -> [String] {
        let known = fixture.keeper.state.events.count
        try await fixture.keeper.update { state in
            for id in state.instances.keys {
                state.instances[id]?.maintenanceWindow = maintenanceWindow(startingIn: ids.contains(id) ? -3600 : 7200)
            }
        }
        try await fixture.reconcile(plane) { state in
            ids.allSatisfy { state.instances[$0]?.pendingClass == nil && state.instances[$0]?.status == .available }
        }
        return fixture.keeper.state.events.values.sorted { $0.id < $1.id }.dropFirst(known).map(\.source)
    }

    @Test func `instances that share a window restart one at a time, the writer last`() async throws {
        #expect(try await maintain(["w", "x", "y"]) == ["x", "x", "y", "y", "w", "w"])
    }

    @Test func `the writer does not wait for a reader that has another window`() async throws {
        #expect(try await maintain(["w"]) == ["w", "w"])
    }
}
