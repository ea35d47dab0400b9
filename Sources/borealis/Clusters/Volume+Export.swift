// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Files
internal import Foundation
internal import Glibc
internal import Region

extension Volume {
    struct Export: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export",
            abstract: "Export the engine's data directory as a tar archive that a stock server can start from.",
            discussion: """
                The archive contains everything committed before the command started, and the server runs crash \
                recovery on it. The cluster stays available during the export. The archive is not encrypted.
                """)

        @Argument(help: "A new file, or - for standard output.") var file: String
        @OptionGroup var target: VolumeTarget
        @Option(help: ArgumentHelp("The LSN. Default: the latest durable LSN.", valueName: "lsn")) var at: LSNArgument?

        private struct Report: Encodable {
            var file: String
            var lsn: String
            var bytes: Int
        }

        func validate() throws {
            guard file == "-" else { return }
            if isatty(1) == 1 { throw ValidationError("standard output is a terminal: specify a file or use a pipe") }
            if target.json { throw ValidationError("--json cannot be used when exporting to standard output") }
        }

        func run() throws {
            var command = VolumeCommand(nil, cluster: target.cluster)
            command.at = at?.value
            let export = try VolumeExport(command, from: target.region.client)
            let bytes = file == "-" ? try write(export, to: .standardOutput) : try save(export)
            guard !target.json else { return try Report(file: file, lsn: export.lsn, bytes: bytes).printJSON() }
            Terminal.note("wrote \(bytes >> 20) MB, as of \(export.lsn)")
        }

        /// Writes under a temporary name first, because tar(1) may mistake a partial archive for a complete one.
        private func save(_ export: VolumeExport) throws -> Int {
            guard let part = try PartialFile.create("\(file).part") else {
                throw RegionError("another export is writing \(file)", remedy: "wait for it, or specify a new file")
            }
            // Checked under the lock, because another export may have just finished. A dangling link counts too.
            var info = stat()
            guard lstat(file, &info) != 0 else { throw RegionError("\(file) exists", remedy: "specify a new file") }
            let bytes = try write(export, to: FileHandle(fileDescriptor: part.descriptor, closeOnDealloc: false))
            try part.finish(as: file)
            return bytes
        }

        private func write(_ export: VolumeExport, to handle: FileHandle) throws -> Int {
            var (bytes, told) = (0, ContinuousClock.now)
            while let piece = try export.next() {
                do { try handle.write(contentsOf: piece) } catch { throw failure(errno) }
                bytes += piece.count
                guard !target.json, told.elapsed > .seconds(2) else { continue }
                Terminal.note("wrote \(bytes >> 20) MB so far")
                told = .now
            }
            return bytes
        }

        private func failure(_ code: Int32) -> RegionError {
            RegionError("cannot write \(file): \(Errno.text(code))", remedy: "choose another location")
        }
    }
}
