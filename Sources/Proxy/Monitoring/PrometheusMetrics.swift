// SPDX-License-Identifier: Apache-2.0

package import CoreMetrics
import Synchronization

/// A backend of swift-metrics that keeps the newest value of everything, and writes it in Prometheus' text format 0.0.4
/// (<https://prometheus.io/docs/instrumenting/exposition_formats/>).
package final class PrometheusMetrics: MetricsFactory {
    private enum Kind: String {
        case counter, gauge
    }

    /// One line of the text.
    private final class Cell: CounterHandler, MeterHandler, RecorderHandler, TimerHandler {
        let name: String
        let labels: String
        private let held = Mutex(0.0)
        var value: Double { held.withLock { $0 } }

        init(name: String, labels: String) { (self.name, self.labels) = (name, labels) }

        func increment(by amount: Int64) { held.withLock { $0 += Double(amount) } }
        func increment(by amount: Double) { held.withLock { $0 += amount } }
        func decrement(by amount: Double) { held.withLock { $0 -= amount } }
        func reset() { held.withLock { $0 = 0 } }
        func set(_ value: Int64) { held.withLock { $0 = Double(value) } }
        func set(_ value: Double) { held.withLock { $0 = value } }
        func record(_ value: Int64) { set(value) }
        func record(_ value: Double) { set(value) }
        func recordNanoseconds(_ duration: Int64) { set(Double(duration) / 1e9) }
    }

    private struct Family {
        var kind: Kind
        var cells: [String: Cell] = [:]
    }

    private let families: Mutex<[String: Family]> = Mutex([:])

    package init() {}

    private func cell(_ kind: Kind, _ name: String, _ dimensions: [(String, String)]) -> Cell {
        let labels = dimensions.map { "\($0)=\"\(Self.escaped($1))\"" }.joined(separator: ",")
        return families.withLock { families in
            if let known = families[name]?.cells[labels] { return known }
            let made = Cell(name: name, labels: labels)
            families[name, default: Family(kind: kind)].cells[labels] = made
            return made
        }
    }

    private static func escaped(_ text: String) -> String {
        text.reduce(into: "") { $0 += $1 == "\"" || $1 == "\\" ? "\\\($1)" : $1 == "\n" ? "\\n" : "\($1)" }
    }

    package func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        cell(.counter, label, dimensions)
    }

    package func makeMeter(label: String, dimensions: [(String, String)]) -> any MeterHandler {
        cell(.gauge, label, dimensions)
    }

    package func makeRecorder(
        label: String, dimensions: [(String, String)], aggregate: Bool
    ) -> any RecorderHandler { cell(.gauge, label, dimensions) }

    package func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler {
        cell(.gauge, label + "_seconds", dimensions)
    }

    package func destroyCounter(_ handler: any CounterHandler) { remove(handler) }
    package func destroyMeter(_ handler: any MeterHandler) { remove(handler) }
    package func destroyRecorder(_ handler: any RecorderHandler) { remove(handler) }
    package func destroyTimer(_ handler: any TimerHandler) { remove(handler) }

    private func remove(_ handler: AnyObject) {
        guard let cell = handler as? Cell else { return }
        families.withLock { _ = $0[cell.name]?.cells.removeValue(forKey: cell.labels) }
    }

    /// All metrics as text. Within a metric, the line with the shortest label string comes first.
    package var text: String {
        families.withLock { families in
            families.sorted { $0.key < $1.key }.map { name, family in
                let lines = family.cells.sorted { ($0.key.utf8.count, $0.key) < ($1.key.utf8.count, $1.key) }
                let help = ProxyMetrics.help[name].map { "# HELP \(name) \($0)\n" } ?? ""
                return help + "# TYPE \(name) \(family.kind.rawValue)\n"
                    + lines.map { "\(name){\($0)} \(Self.number($1.value))\n" }.joined()
            }.joined()
        }
    }

    private static func number(_ value: Double) -> String {
        value == value.rounded() && abs(value) < 1e15 ? "\(Int64(value))" : "\(value)"
    }
}
