// SPDX-License-Identifier: Apache-2.0

package import Logging
import NIOPosix

/// The proxy as a service: `run` listens, serves, and returns when its task is cancelled.
package enum ProxyService {
    /// Throws if a file that the configuration refers to is unusable.
    package static func check(_ configuration: ProxyConfiguration) throws {
        for group in configuration.groups {
            _ = try GroupSettings.targetTLS(of: group)
            for listener in group.listeners { _ = try ListenerContext.tls(of: listener) }
        }
    }

    /// Serves until the surrounding task is cancelled, then closes everything.
    ///
    /// - Parameters:
    ///   - changes: updated configurations; each applies to work that starts after it arrives
    ///   - prometheus: the swift-metrics backend that the metrics address serves
    package static func run(
        configuration: ProxyConfiguration, changes: AsyncStream<ProxyConfiguration>, prometheus: PrometheusMetrics,
        logger: Logger
    ) async throws {
        let threads = MultiThreadedEventLoopGroup(numberOfThreads: configuration.threads)
        let proxy = RunningProxy(
            configuration: configuration, prometheus: prometheus, logger: logger, threads: threads)
        do {
            try await proxy.start()
            var reload: Task<Void, Never>?
            for await changed in changes {
                reload?.cancel()
                await reload?.value
                reload = Task { await proxy.reload(changed) }
            }
            reload?.cancel()
            await reload?.value
        } catch {
            try? await proxy.stop()
            throw error
        }
        try await proxy.stop()
    }
}
