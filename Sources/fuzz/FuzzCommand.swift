// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import FuzzKit

#if canImport(Glibc)
    internal import Glibc
#endif

/// The current seed. It is a plain global because the signal handler reads it.
nonisolated(unsafe) private var runningSeed: UInt64 = 0

/// Runs generated inputs through the proxy's parsers and state machines. Exits with 1 if an invariant is violated.
@main
struct FuzzCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "fuzz",
        abstract: "Fuzz the proxy's parsers and state machines, for both engines, on the client and server sides.",
        discussion: "A failure or a crash prints its seed, and `--seeds N` replays it.")

    @Option(help: "A seed, or a range like 1..1000000.")
    var seeds = "1..1000000"

    @Option(help: "Fail if peak memory use exceeds this many MiB.")
    var memoryMax = 512

    @Flag(help: "Print the result as one JSON object.")
    var json = false

    func run() throws {
        let bounds = seeds.split(separator: "..", omittingEmptySubsequences: false).map { UInt64($0) }
        guard bounds.count <= 2, let first = bounds[0], let last = bounds[bounds.count - 1], first <= last else {
            throw ValidationError("not a range of seeds: \(seeds)")
        }
        tellSeedOnTrap()
        let start = ContinuousClock().now
        let failure = FuzzRun.run(first...last) { runningSeed = $0 }
        let took = ContinuousClock().now - start
        let megabytes = peakMegabytes()
        let tooLarge = megabytes > memoryMax
        if json {
            print(
                "{\"first\":\(first),\"last\":\(last),\"seconds\":\(took / .seconds(1)),\"peakMiB\":\(megabytes),"
                    + "\"failed\":\(failure.map { "\($0.seed)" } ?? "null")}")
        } else {
            print("inputs \(first)..\(last) in \(took), at most \(megabytes) MiB")
        }
        if let failure { print("seed \(failure.seed) (\(failure.target)): \(failure.violation)") }
        if tooLarge {
            print("error: peak memory use exceeded \(memoryMax) MiB; narrow --seeds to find the input")
        }
        if failure != nil || tooLarge { throw ExitCode(1) }
    }

    private func peakMegabytes() -> Int {
        var usage = rusage()
        getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
        return usage.ru_maxrss / 1024
    }

    /// Swift traps raise signals, so a signal handler prints the seed before the process dies.
    private func tellSeedOnTrap() {
        for number in [SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGABRT] {
            signal(number) { number in
                // Nothing here allocates: the process may be in any state.
                var digits = InlineArray<32, UInt8>(repeating: 0)
                var value = runningSeed
                var at = 31
                digits[at] = 0x0a
                repeat {
                    at -= 1
                    digits[at] = UInt8(0x30 + value % 10)
                    value /= 10
                } while value > 0
                withUnsafeBytes(of: &digits) { bytes in
                    _ = write(2, "crash at seed ", 14)
                    _ = write(2, bytes.baseAddress! + at, 32 - at)
                }
                signal(number, SIG_DFL)
                raise(number)
            }
        }
    }
}
