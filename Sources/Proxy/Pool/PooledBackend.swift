// SPDX-License-Identifier: Apache-2.0

import NIOCore
import ProxyCore

/// Why a client gets no backend connection.
enum BorrowFailure<Failure> {
    case tooManyWaiting
    case timedOut
    /// The endpoint is for readers, of which there are none.
    case noReader
    /// The server refuses the login, and waiting would not help.
    case login(Failure)
}

/// Receives a connection's events while no client uses it.
///
/// The connection retains its owner: with TLS, it may finish closing long after the owner has released it.
protocol BackendOwner<Backend>: AnyObject {
    associatedtype Backend: PooledBackend
    func backendOpened(_ connection: Backend)
    func backendFailed(_ connection: Backend, _ error: Backend.Failure)
    /// The proxy's own statements are done and the connection is idle.
    func backendQuiet(_ connection: Backend)
    func backendClosed(_ connection: Backend)
}

/// Session settings that are replayed on whichever connection a client gets.
protocol ReplayedSettings: Equatable {
    /// Whether changing from `applied` to these settings resets any setting to its default.
    func resetsAny(of applied: Self) -> Bool
}

extension SessionSettings: ReplayedSettings {}
extension MySQLSettings: ReplayedSettings {}

/// A connection to a server, as its pool and the topology monitor see it. There is one implementation per engine.
protocol PooledBackend: AnyObject {
    associatedtype Settings: ReplayedSettings
    associatedtype Client: BackendBorrower where Client.Backend == Self
    associatedtype Failure
    /// What clients of one pool share.
    associatedtype Common: AnyObject & Initialisable

    init(
        id: Int, target: ProxyConfiguration.Address, group: GroupContext, owner: any BackendOwner<Self>, key: PoolKey)

    var owner: any BackendOwner<Self> { get }
    var id: Int { get }
    var target: ProxyConfiguration.Address { get }
    var openedAt: Int64 { get }
    var isOpen: Bool { get }
    var usesTLS: Bool { get }
    var settings: Settings { get }
    /// A client has undone the initial query in a way that `settings` does not reflect.
    var isInitialQueryUndone: Bool { get }
    var isInTransaction: Bool { get }
    /// The login showed that the server is not a writer.
    var isReadOnly: Bool { get }
    /// The server announced that it would close the connection.
    var saidGoodbye: Bool { get }
    var client: Client? { get set }
    /// For how many ticks of the loop the current client has had the connection.
    var ticksLent: Int64 { get set }
    /// Cancel requests in flight to the server. The connection must not serve another client until they complete.
    var cancelsUnderWay: Int { get set }
    var releaseDeferred: Bool { get set }
    /// The connection must not be reused, as when a timed-out cancel request or a stray response could still arrive.
    var isSpoiled: Bool { get set }
    /// The error message, if any, of the proxy's most recent internal statements.
    var ownError: String? { get }

    func open(on loop: any EventLoop)
    func close()
    /// Closes the connection and cancels its statement, which would otherwise keep its session on the server.
    func abort()
    /// Runs an internal statement, then calls the owner's `backendQuiet`.
    func run(_ statement: String)
    /// Like `run`, for the statements that every client's session starts from.
    func run(initialQuery: String)
    func reset(rollBack: Bool, discard: Bool)
    /// Records in `common` the server properties that a new connection learned and that clients are sent.
    func teach(_ common: Common)

    /// Whether a login error is permanent: wrong password, unknown database or role, permission denied.
    static func isPermanent(_ failure: Failure) -> Bool
    /// Whether a login error means that the server has no connection left for any user.
    static func isServerFull(_ failure: Failure) -> Bool
    /// Whether the user has as many connections as the server allows it.
    static func isUserFull(_ failure: Failure) -> Bool
    /// The error, with this message, that clients get if the initial query fails.
    static func initialQueryFailure(_ message: String) -> Failure
    static func forgetWelcomes(_ common: Common)

    /// The monitor's query and its parsed result, which is nil if it cannot be parsed.
    static var topologyQuestion: String { get }
    var topologyAnswer: TopologyAnswer? { get }
    static func words(_ failure: Failure) -> String
}

protocol Initialisable {
    init()
}

/// A client connection, as the pool sees it.
protocol BackendBorrower: AnyObject {
    associatedtype Backend: PooledBackend
    var id: Int { get }
    /// The counters of this client's endpoint.
    var endpoint: EndpointCounts { get }
    var isPinned: Bool { get }
    var isInTransaction: Bool { get }
    var owesAnswer: Bool { get }
    /// The reader that this client used last.
    var reader: ProxyConfiguration.Address? { get set }
    func borrowed(_ connection: Backend)
    /// Called just before a client that had to wait gets its connection.
    func noteLent(_ now: Int64)
    func borrowFailed(_ failure: BorrowFailure<Backend.Failure>)
    func lingeredLongEnough(_ now: Int64) -> Bool
    /// Give the connection back, if it is still not needed.
    func stopLingering()
}
