// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Glibc
internal import Region

/// Re-executes this process in its machine's role in a multi-machine region: supervisor or host.
struct MachineStart {
    let region: RegionOptions
    let programs: EnginePrograms
    let logLevel: String

    /// The options that both roles take.
    var commonArguments: [String] {
        var arguments = ["--data", region.directory.path, "--log-level", logLevel]
        for (name, value) in programs.arguments { if let value { arguments += [name, value] } }
        return arguments
    }

    /// - Parameter isSuccessor: whether this machine has just taken over the region, in which case it steps down if it
    ///   cannot run the region
    func become(_ role: MachineRole, isSuccessor: Bool = false) throws -> Never {
        var arguments: [String]
        switch role {
        case .host: arguments = ["host"]
        case .supervisor(let asBefore): arguments = ["up", "--background"] + asBefore
        }
        if isSuccessor, case .supervisor = role { arguments.append("--successor") }
        try ChildProcess.become(Executable.path(), arguments: arguments + commonArguments)
    }

    /// Has the next role use the shim that this process has installed. The built one may be newer by now, or gone.
    func keepShim() { setenv("BOREALIS_SHIM", region.directory.shim, 1) }
}
