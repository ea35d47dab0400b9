// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Glibc
internal import Logging
internal import VolumeDriver

/// Only a running instance evicts, so a paused or stopped one loses its whole cache once its disk runs short.
extension Supervisor {
    /// Looks after the instances on this machine, until the region stops.
    func watchIdleCaches() {
        while !isEnding {
            for record in (try? setup.metadata.instances()) ?? [] {
                let path = directory.instance(record.id)
                let dropped = DataDirectory.droppedCache(in: path)
                if DiskSpace(at: path)?.shortfall ?? 0 > 0, hasIdleCache(record.id) { setCacheAside(of: record.id) }
                guard !PrivateFile.isAbsent(dropped) else { continue }
                EngineFile.removeDirectory(dropped, of: EngineAccount(owning: directory.engine(record.id)))
            }
            sleep(1)
        }
    }

    private func hasIdleCache(_ id: String) -> Bool { (try? setup.hasIdleCache(id)) == true }

    /// Only renames it, because a resume waits for the lock for just a few seconds.
    private func setCacheAside(of id: String) {
        let path = directory.instance(id)
        exclusively {
            guard hasIdleCache(id) else { return }
            logger.notice("the disk is nearly full: removing an idle cache", metadata: ["instance": "\(id)"])
            VolumeDriver.disownCache(in: path)
            rename(VolumeDriver.root(in: path), DataDirectory.droppedCache(in: path))
        }
    }
}
