// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import NamespaceCore
internal import StorageNode
internal import VolumeDriver
internal import VolumeModel

/// Reads every block from every copy, and compares.
extension VolumeInspector {
    /// What was read and found; also what `--json` prints.
    private struct Result: Encodable {
        var vdl: UInt64
        var blocks = 0
        /// Blocks compared from each copy, and parts of the log read from each node's journal.
        var copies: [String: Int] = [:]
        var logParts: [String: Int] = [:]
        var disagreements = 0
        var unreadable = 0
        var damagedLayers = 0
        var damagedLogParts = 0
        /// Copies that could not be read: their nodes are down, or not caught up.
        var unread: [String]
        /// Groups that were created while nodes were down, and still have fewer than six members.
        var groupsWithVacancies = 0
        /// Nothing is wrong with the copies that were read.
        var isSound = true

        mutating func conclude() {
            isSound = disagreements == 0 && unreadable == 0 && damagedLayers == 0 && damagedLogParts == 0
        }
    }

    /// The state of a verification: the point being verified, the readable copies and the output callbacks.
    private struct Verification {
        let first: View
        let view: View
        /// Takes one line for each finding.
        let emit: (String) -> Bool
        let progress: (String) -> Bool
        var result: Result
        /// Copies found damaged, which are being replaced.
        var damaged: Set<NodeID> = []
        var failures: [NodeID: Int] = [:]
        var told = Date()

        /// Every call to a node that hangs takes the full timeout.
        func isWorthAsking(_ node: NodeID) -> Bool { failures[node, default: 0] < 3 }

        /// The copies of a group that can be compared.
        func readable(_ group: GroupID) -> [NodeID] {
            view.servers(of: group, reaching: first.complete(group))
                .filter { !damaged.contains($0) && isWorthAsking($0) }
        }

        /// Reports progress at most once a second. Returns false if the client has disconnected.
        mutating func tell(_ text: @autoclosure () -> String) -> Bool {
            guard Date().timeIntervalSince(told) >= 1 else { return true }
            told = Date()
            return progress(text())
        }
    }

    private static let blocksACall = 512
    /// How long to wait for a lagging copy. Gossip catches it up within seconds.
    private static let catchUpSeconds = 30.0

    /// - Throws: at the end, if any copy is missing, damaged, different or unreadable
    func verify(_ first: View, json: Bool, emit: (String) -> Bool, progress: (String) -> Bool) throws {
        guard first.vdl > .zero else {
            throw RegionError(
                "no running storage node has the beginning of the volume", remedy: "see `borealis status`")
        }
        try withoutActuallyEscaping(emit) { emit in
            try withoutActuallyEscaping(progress) { progress in
                try first.reader.holding(first.vdl) {
                    guard let (view, unread) = try caughtUp(first, progress) else { return }
                    var work = Verification(
                        first: first, view: view, emit: json ? progress : emit, progress: progress,
                        result: Result(vdl: first.vdl.value, unread: unread.map(\.description)))
                    work.result.groupsWithVacancies = first.groups.count { view.wanted($0).count < Membership.copies }
                    guard scrub(&work), try compare(&work) else { return }
                    work.result.conclude()
                    _ = emit(json ? try Self.line(work.result) : Self.summary(work.result, first.vdl))
                    try Self.judge(work.result)
                }
            }
        }
    }

    /// Waits until every copy has caught up with `first`. Returns the last survey and the members that are still
    /// missing or behind, or nil if the client has disconnected.
    private func caughtUp(_ first: View, _ progress: (String) -> Bool) throws -> (View, unread: [NodeID])? {
        let deadline = Date().addingTimeInterval(Self.catchUpSeconds)
        var view = first
        while true {
            let unread = Set(
                first.groups.flatMap { group in
                    let there = view.servers(of: group, reaching: first.complete(group))
                    return Set(view.wanted(group)).subtracting(there)
                }
            ).sorted()
            let isHopeless = unread.allSatisfy { node in !view.nodes.contains { $0.node == node && $0.isWorking } }
            if isHopeless || Date() > deadline { return (view, unread) }
            let names = unread.map(\.description).joined(separator: ", ")
            guard progress("waiting for \(names) to catch up") else { return nil }
            Thread.sleep(forTimeInterval: 1)
            view = try View(first.reader)
        }
    }

    /// Checks every byte of every copy on disk: the layers, and the log that is only in the journal.
    /// - Returns: false if the client has disconnected
    private func scrub(_ work: inout Verification) -> Bool {
        var goesOn = true
        for (node, segment) in work.view.segments where goesOn && work.isWorthAsking(node) {
            // It already counts as unread.
            if segment.isUnavailable == true { continue }
            let group = GroupID(segment.group)
            do {
                let damaged = try work.view.reader.scrub(group: group, node: node) { bytes in
                    goesOn = work.tell("reading the disk of \(node): \(Self.size(bytes)) of \(group)")
                    return goesOn
                }
                guard damaged > 0 else { continue }
                work.result.damagedLayers += damaged
                work.damaged.insert(node)
                _ = work.emit("\(node): \(damaged) damaged layers of \(group)")
            } catch { fail(&work, node, "its layers of \(group)", error) }
        }
        for node in Set(work.view.segments.map(\.node)).sorted() where goesOn {
            goesOn = work.tell("reading the journal of \(node)")
            do {
                let (sound, missing) = try work.view.reader.audit(node: node)
                work.result.logParts[node.description] = sound
                work.result.damagedLogParts += missing
                if missing > 0 { _ = work.emit("\(node): \(missing) damaged parts of the log in its journal") }
            } catch { fail(&work, node, "its journal", error) }
        }
        return goesOn
    }

    private func fail(_ work: inout Verification, _ node: NodeID, _ what: String, _ error: any Error) {
        work.result.unreadable += 1
        work.failures[node, default: 0] += 1
        _ = work.emit("\(node): \(what): \(error)")
    }

    /// The first readable copy's namespace, with which the other copies' are compared.
    private func comparedNamespace(_ work: inout Verification) throws -> Namespace {
        let (reader, vdl, complete) = (work.view.reader, work.first.vdl, work.first.complete(.namespace))
        var first: (node: NodeID, namespace: Namespace)?
        for node in work.readable(.namespace) {
            do {
                let found = try reader.namespace(at: vdl, from: [node], complete: complete)
                if let first, first.namespace != found {
                    work.result.disagreements += 1
                    _ = work.emit("the names, sizes or modes of the files: \(first.node) and \(node) differ")
                }
                first = first ?? (node, found)
            } catch { fail(&work, node, "its namespace", error) }
        }
        return try first?.namespace
            ?? reader.namespace(at: vdl, from: work.view.members(of: .namespace), complete: complete)
    }

    /// Checks that the copies agree on the namespace and on every block.
    /// - Returns: false if the client has disconnected
    private func compare(_ work: inout Verification) throws -> Bool {
        let namespace = try comparedNamespace(&work)
        let files = namespace.fileIDs
        for (index, file) in files.enumerated() {
            for run in namespace.runs(of: file, chunkBytes: chunkBytes) {
                var at = run.first
                let end = run.first + UInt64(run.count)
                while at < end {
                    let blocks = work.result.blocks
                    guard work.tell("comparing: \(index) of \(files.count) files, \(blocks) blocks") else {
                        return false
                    }
                    let count = min(Self.blocksACall, Int(end - at))
                    compare(&work, run.group, file, at, count, namespace)
                    at += UInt64(count)
                }
            }
        }
        return true
    }

    private func compare(
        _ work: inout Verification, _ group: GroupID, _ file: FileID, _ block: UInt64, _ count: Int,
        _ namespace: Namespace
    ) {
        var seen: [(node: NodeID, digests: [UInt32])] = []
        let complete = work.first.complete(group)
        work.result.blocks += count
        for node in work.readable(group) {
            do {
                let digests = try work.view.reader.digests(
                    group: group, node: node, file: file, first: block, count: count, at: work.first.vdl,
                    complete: complete)
                seen.append((node, digests))
                work.result.copies[node.description, default: 0] += count
            } catch { fail(&work, node, "\(name(file, namespace)), from block \(block)", error) }
        }
        for difference in BlockDifference.among(seen) {
            work.result.disagreements += 1
            let place = "\(name(file, namespace)), block \(block + UInt64(difference.offset))"
            _ = work.emit("\(place): \(difference.one) and \(difference.other) differ")
        }
    }

    private static func summary(_ result: Result, _ vdl: LSN) -> String {
        func list(_ counts: [String: Int]) -> String {
            counts.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }.joined(separator: ", ")
        }
        return "\(result.blocks) blocks at \(vdl); read from \(list(result.copies)); "
            + "parts of the log in journals: \(list(result.logParts))"
    }

    private static func judge(_ result: Result) throws {
        guard result.isSound else {
            throw RegionError(
                "\(result.damagedLayers) damaged layers, \(result.damagedLogParts) damaged parts of the log, "
                    + "\(result.disagreements) differences between copies, \(result.unreadable) failed reads",
                remedy: result.disagreements > 0
                    ? "replace the node that differs from the others, with `borealis volume replace`"
                    : result.damagedLayers + result.damagedLogParts > 0
                        ? "damaged copies are being repaired from peers: run verify again"
                        : "a node may have gone down: see `borealis status`, and run verify again")
        }
        guard result.unread.isEmpty else {
            throw RegionError(
                "not every copy could be read: \(result.unread.joined(separator: ", ")) is down or behind",
                remedy: "see `borealis status`, and run verify again when all nodes are up")
        }
        guard result.groupsWithVacancies == 0 else {
            throw RegionError(
                "the volume was created while nodes were down, and does not have six copies yet",
                remedy: "start or replace the nodes that `borealis status` shows as down, then run verify again")
        }
    }

    private func name(_ file: FileID, _ namespace: Namespace) -> String { namespace.paths(of: file).first ?? "\(file)" }
}
