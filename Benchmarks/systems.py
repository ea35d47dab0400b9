# SPDX-License-Identifier: Apache-2.0
"""The systems under test. A `Server` runs engine processes, and a `System` is a server plus session settings.

Two systems may share a server (stock with standbys, at two levels of synchronous_commit). Engine-specific code is in
`postgres_*.py` and `mariadb_*.py`.
"""

from dataclasses import dataclass, field

#: Ends the name of a system that runs the build given with --baseline.
BASELINE = "-baseline"


class QueryError(Exception):
    """A server refused a connection or a statement, or the connection was lost."""


class Server:
    """Processes that are started, measured and stopped together."""

    name = ""
    #: Whether its data came from another server's directory.
    is_copy = False

    def create(self, settings):
        """Creates an empty database cluster and starts it."""
        raise NotImplementedError

    def start(self, settings):
        """Starts it with exactly these engine settings; returns once it accepts connections."""
        raise NotImplementedError

    def stop(self):
        """Stops the server cleanly, if it is running."""
        raise NotImplementedError

    def endpoint(self):
        """The connection parameters, as libpq keywords."""
        raise NotImplementedError

    def connector(self):
        """Returns a connection factory that takes `connect_timeout` in seconds.

        Looking up the endpoint can be slow, so it happens here and not for each connection.
        """
        raise NotImplementedError

    def followers(self):
        """Waits for the replicas to catch up, and returns a connector for each."""
        return []

    def roles(self):
        """role -> pids of the server's current processes. The engine's have the role "engine"."""
        raise NotImplementedError

    def counters(self):
        """Monotonic counters: at least `logBytes` and `shippedBytes` (with headers), both per copy, and `flushes`."""
        raise NotImplementedError

    def engine_pid(self):
        """The pid of the engine's main process, or 0."""
        raise NotImplementedError

    def crash(self):
        """Sends SIGKILL to the engine's main process and ensures that it restarts immediately.

        Returns the monotonic time right after the signal.
        """
        raise NotImplementedError


@dataclass
class System:
    name: str
    label: str
    server: Server
    session: dict = field(default_factory=dict)  # engine settings of the load's sessions

    def is_among(self, names):
        """A baseline takes part wherever the current build does."""
        return self.name.removesuffix(BASELINE) in names
