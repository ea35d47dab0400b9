// SPDX-License-Identifier: Apache-2.0

package import Foundation

/// A monitoring request to an instance on any machine. Requests are read-only and never wake a paused engine.
package enum InstanceQuestion: Codable, Sendable {
    case sessions
    case machine
    case logs(LogQuestion)
}

/// A request that is answered from log files, whether or not the engine is running.
package enum LogQuestion: Codable, Sendable {
    case files
    case portion(EngineLog, after: LogPortion.Place?)
    case excerpt(EngineLog, from: Int?, lines: Int)

    /// - Parameter directory: the engine's local directory
    package func answer(in directory: String) throws -> InstanceFacts {
        switch self {
        case .files:
            let files = EngineLog.allCases.compactMap { log -> InstanceFacts.File? in
                let facts = try? FileManager.default.attributesOfItem(atPath: log.path(in: directory))
                guard let bytes = facts?[.size] as? Int, let written = facts?[.modificationDate] as? Date else {
                    return nil
                }
                return InstanceFacts.File(log: log, bytes: bytes, written: written)
            }
            return InstanceFacts(files: files)
        case .portion(let log, let place):
            return InstanceFacts(portion: try LogPortion(of: log.path(in: directory), after: place))
        case .excerpt(let log, let offset, let lines):
            return InstanceFacts(excerpt: try LogExcerpt(of: log.path(in: directory), from: offset, lines: lines))
        }
    }
}

/// The response to a request. Only the member named after the request is set.
package struct InstanceFacts: Codable, Sendable {
    package struct File: Codable, Sendable {
        package var log: EngineLog
        package var bytes: Int
        package var written: Date
    }

    package var sessions: [ActiveSession]?
    package var machine: MachineSample?
    package var files: [File]?
    package var portion: LogPortion?
    package var excerpt: LogExcerpt?
}

extension InstanceFacts {
    package init(_ sessions: [ActiveSession]) { self.init(sessions: sessions) }
    package init(_ machine: MachineSample) { self.init(machine: machine) }
}
