// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines

/// Engines' logs as files, whether or not they are exported.
extension RDSService {
    static let logFileHandlers: [String: Handler] = [
        "DescribeDBLogFiles": { try await $0.describeLogFiles($1) },
        "DownloadDBLogFilePortion": { try await $0.downloadLogFilePortion($1) },
    ]

    private static let linesMax = 10_000

    private func describeLogFiles(_ input: Input) async throws -> AWSValue {
        let record = try instance(input.required("DBInstanceIdentifier"), in: state)
        try input.refuseFilters()
        var files = try await ask(.files, of: record).files ?? []
        if let part = input.string("FilenameContains") { files = files.filter { $0.log.fileName.contains(part) } }
        if let size = input.integer("FileSize") { files = files.filter { $0.bytes >= size } }
        if let since = input.integer("FileLastWritten") {
            files = files.filter { Timestamp($0.written).milliseconds >= Int64(since) }
        }
        return try Page(input).answer(files, as: "DescribeDBLogFiles", key: \.log.fileName) { file in
            [
                "LogFileName": .string(file.log.fileName),
                "LastWritten": .integer(Timestamp(file.written).milliseconds),
                "Size": .integer(Int64(file.bytes)),
            ]
        }
    }

    private func downloadLogFilePortion(_ input: Input) async throws -> AWSValue {
        let record = try instance(input.required("DBInstanceIdentifier"), in: state)
        let name = try input.required("LogFileName")
        let lines = try input.integer("NumberOfLines", in: 1...Self.linesMax) ?? Self.linesMax
        let offset = try input.string("Marker").map { marker in
            guard let number = Int(marker), number >= 0 else {
                throw AWSError.invalidValue("Invalid marker: \(marker.prefix(100))")
            }
            return number
        }
        guard let log = EngineLog.allCases.first(where: { $0.fileName == name }),
            let excerpt = try await ask(.excerpt(log, from: offset, lines: lines), of: record).excerpt
        else { throw fault("DBLogFileNotFoundFault", "The log file \(name) of \(record.id) does not exist.") }
        return [
            "LogFileData": .string(excerpt.text), "Marker": .string("\(excerpt.end)"),
            "AdditionalDataPending": .boolean(excerpt.isMore),
        ]
    }

    private func ask(_ question: LogQuestion, of instance: InstanceRecord) async throws -> InstanceFacts {
        do { return try await logs.ask(question, of: instance) } catch {
            throw fault(
                "DBInstanceNotReadyFault", "The log files of \(instance.id) are currently unavailable: \(error)")
        }
    }
}

extension EngineLog {
    /// The file name that Aurora uses.
    fileprivate var fileName: String {
        switch self {
        case .postgresql: "error/postgresql.log"
        case .error: "error/mysql-error.log"
        case .general: "general/mysql-general.log"
        case .slowQuery: "slowquery/mysql-slowquery.log"
        }
    }
}
