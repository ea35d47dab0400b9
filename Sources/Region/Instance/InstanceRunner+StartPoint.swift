// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeDriver
internal import VolumeModel

/// Choosing the LSN at which a reader is mounted.
///
/// A writer that is too busy to quiesce must not leave its cluster without readers. The reader then serves from a
/// provisional mount, which may lack a transaction that was committing at that moment, until an exact one is possible.
extension InstanceRunner {
    /// Each failed attempt holds up the writer's DDL and non-transactional writes for a second.
    private static let quiesceInterval: Duration = .seconds(10)

    /// The LSN from which a reader's engine can replicate; nil if any durable LSN will do.
    func startPoint(_ driver: VolumeDriver) throws -> LSN? {
        guard role.part == .reader else { return nil }
        let exact = state.withLock { state in
            (state.progress, state.isMountProvisional) = ("waiting for the writer", false)
            return state.exactStart.take()
        }
        if let exact { return exact }
        let point: (found: LSN, obstacle: String?)?
        do {
            // Open the connections to the storage nodes first, so that the writer's commits do not wait for that.
            _ = try driver.newestEnd()
            point = try engine.startPoint(mustBeExact: false, driver.newestEnd)
        } catch {
            // The reader may have to replace a writer that fails to start.
            countAnsweringNodes()
            throw ReaderWaits(description: "\(error)")
        }
        if let obstacle = point?.obstacle {
            logger.warning(
                "mounting the reader while the writer is busy: it may differ until it is remounted automatically",
                metadata: ["reason": "\(obstacle)"])
            state.withLock { $0.isMountProvisional = true }
        }
        return point?.found
    }

    /// Replaces a provisional mount once the writer quiesces. The new mount uses the LSN of that moment, because the
    /// writer may be busy again by the time it is made.
    func replaceProvisionalMount(of process: ChildProcess) {
        guard let driver, state.withLock({ $0.isMountProvisional }) else { return }
        startThread("quiesce") { [self] in
            var exact: LSN?
            while exact == nil {
                waitUntil(timeout: Self.quiesceInterval, every: .milliseconds(100)) { !isOurs(process) }
                guard isOurs(process) else { return }
                exact = try? engine.startPoint(mustBeExact: true, driver.newestEnd)?.found
            }
            guard isOurs(process) else { return }
            state.withLock { $0.exactStart = exact }
            mountAnew(process, "it was mounted while the writer was busy")
        }
    }
}

/// A reader cannot be mounted yet, for lack of its writer or of storage nodes. This is not the reader's failure.
struct ReaderWaits: Error, CustomStringConvertible {
    let description: String
}
