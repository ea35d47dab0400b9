// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Logging

/// The log level of a command that runs a machine's processes.
struct LogOptions: ParsableArguments {
    @Option(help: ArgumentHelp("trace, debug, info, notice, warning or error.", valueName: "level"))
    var logLevel = "info"

    var level: Logger.Level { Logger.Level(rawValue: logLevel) ?? .info }

    func validate() throws {
        guard Logger.Level(rawValue: logLevel) != nil else {
            throw ValidationError("--log-level \(logLevel) is not a valid log level")
        }
    }
}
