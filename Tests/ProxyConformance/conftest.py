# SPDX-License-Identifier: Apache-2.0
"""Starts PostgreSQL (a primary and a standby) and the proxy, each on a port of its own on loopback.

Needs the program (BOREALIS, by default the release build) and PostgreSQL in BOREALIS_PG_BIN.
As root, the servers run as the user in BOREALIS_PG_USER (default postgres).
"""
import contextlib, os, pathlib, shutil, signal, subprocess, tempfile

import psycopg
import pytest

import mariadb_cluster
from proxied import CLIENTS, Proxied, free_port, install, tracked, until

pytest_plugins = ["harness.short", "harness.threads"]
BIN = pathlib.Path(os.environ.get("BOREALIS_PG_BIN", "/usr/lib/postgresql/15/bin"))
USER = os.environ.get("BOREALIS_PG_USER", "postgres")


def run(*args, **kw):
    args = [str(a) for a in args]
    if os.getuid() == 0:
        args = ["runuser", "-u", USER, "--"] + args
    return subprocess.run(args, check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL, timeout=120, **kw)


def initdb(data):
    password = data.with_name("pw")
    password.write_text("pw\n")
    password.chmod(0o644)
    run(BIN / "initdb", "-D", data, "-U", "postgres", "-A", "scram-sha-256", f"--pwfile={password}")


class Server:
    def __init__(self, directory):
        self.port = free_port()
        self.data = directory

    def configure(self):
        with open(self.data / "postgresql.conf", "a") as f:
            f.write(f"\nport={self.port}\nlisten_addresses='127.0.0.1'\nunix_socket_directories=''\n"
                    "fsync=off\nmax_connections=120\n")

    def start(self):
        run(BIN / "pg_ctl", "-D", self.data, "-l", str(self.data) + ".log", "-w", "start")

    def stop(self, mode="fast"):
        run(BIN / "pg_ctl", "-D", self.data, "-m", mode, "-w", "stop")

    def kill(self):
        self.stop("immediate")

    def freeze(self, stop=signal.SIGSTOP):
        """Simulates a partitioned host: connections stay open but nothing responds. SIGCONT undoes it."""
        main = int((self.data / "postmaster.pid").read_text().split()[0])
        os.kill(main, stop)
        for child in subprocess.run(["pgrep", "-P", str(main)], capture_output=True, text=True).stdout.split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(child), stop)

    def is_sleeping(self):
        """Whether a session is in `pg_sleep`."""
        with self.connect() as c:
            return c.execute("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'").fetchone()[0] > 0

    def promote(self):
        run(BIN / "pg_ctl", "-D", self.data, "-w", "promote")

    def connect(self, **kw):
        return psycopg.connect(host="127.0.0.1", port=self.port, user="postgres", password="pw", dbname="postgres",
                               autocommit=True, **kw)


class Cluster(Proxied):
    """A primary, a standby and a proxy over both."""

    lost = psycopg.OperationalError

    def __init__(self, directory, standby=True, pool=10, borrow=15, tls=False):
        self.prepare(directory, tls)
        self.primary = Server(directory / "primary")
        install(initdb, self.primary.data)
        # Method md5 takes SCRAM verifiers too, so that both can be tried.
        hba = self.primary.data / "pg_hba.conf"
        hba.write_text(hba.read_text().replace("scram-sha-256", "md5"))
        self.primary.configure()
        self.primary.start()
        with self.primary.connect() as c:
            c.execute("CREATE ROLE app LOGIN PASSWORD 'app'")
            c.execute("GRANT pg_signal_backend TO app")
            c.execute("SET password_encryption = md5")
            c.execute("CREATE ROLE old LOGIN PASSWORD 'old'")
            c.execute("CREATE DATABASE app OWNER app")
        self.servers.append(self.primary)
        if standby:
            self.standby = self.add_standby("standby")
        self.configure("POSTGRESQL", "postgres", """
      - {name: postgres, password: pw}
      - {name: app, password: app}
      - {name: old, password: old, method: POSTGRES_MD5}
""", f"max_connections: {pool}, connection_borrow_timeout_seconds: {borrow}")
        self.start_proxy()

    def add_standby(self, name):
        standby = Server(self.directory / name)
        run(BIN / "pg_basebackup", "-d", f"host=127.0.0.1 port={self.primary.port} user=postgres password=pw",
            "-D", standby.data, "-R", "-c", "fast")
        standby.configure()
        standby.start()
        self.servers.append(standby)
        return standby

    def refused(self, error):
        return "Connection refused" in str(error)

    def dsn(self, **kw):
        values = dict(host="127.0.0.1", port=self.port, user="app", password="app", dbname="app", connect_timeout=10)
        values.update(kw)
        return values

    def connect(self, autocommit=True, **kw):
        return tracked(psycopg.connect(**self.dsn(**kw), autocommit=autocommit))

    def url(self, scheme="postgresql"):
        return f"{scheme}://app:app@127.0.0.1:{self.port}/app"

    def show(self, subject):
        with psycopg.connect(host="127.0.0.1", port=self.port, user="postgres", password="pw", dbname="borealis",
                             autocommit=True, cursor_factory=psycopg.ClientCursor) as c:
            c.prepare_threshold = None
            cursor = c.execute(f"SHOW {subject}")
            names = [d.name for d in cursor.description]
            return [dict(zip(names, row)) for row in cursor.fetchall()]

    def pins(self):
        return self.show("pins")


@pytest.fixture(autouse=True)
def close_clients():
    """A traceback keeps a test's connections open, and with them backends that later tests need."""
    CLIENTS.clear()
    yield
    for client in list(CLIENTS):
        with contextlib.suppress(Exception):
            client.close()


def made(kind, **kw):
    directory = pathlib.Path(tempfile.mkdtemp(prefix="borealis-proxy-"))
    try:
        cluster = kind(directory, **kw)
        yield cluster
        cluster.close()
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def made_maria(**kw):
    yield from made(mariadb_cluster.Cluster, **kw)


@pytest.fixture(scope="session")
def cluster():
    yield from made(Cluster, standby=False, pool=4)


@pytest.fixture
def failover_cluster():
    yield from made(Cluster, standby=True, pool=4)


@pytest.fixture(scope="session")
def maria():
    yield from made_maria()


@pytest.fixture
def maria_pair():
    yield from made_maria(replica=True)


@pytest.fixture
def maria_impatient():
    yield from made_maria(pool=2, borrow=3)


@pytest.fixture
def maria_wide():
    yield from made_maria(pool=40)


@pytest.fixture
def maria_tls():
    yield from made_maria(tls=True)


def with_a_second_proxy(cluster):
    """Runs a second proxy for the same servers, with the first as its peer. Provides both and the second's port."""
    port, own = free_port(), cluster.config.read_text()
    text = own.replace("name: test", f"name: second\nproxy_id: 1\npeers: {{0: {{host: 127.0.0.1, port: {cluster.port}}}}}")
    text = text.replace(f"port: {cluster.port}}}\n      - {{name: ro", f"port: {port}}}\n      - {{name: ro")
    for taken in (cluster.reader_port, cluster.split_port, cluster.metrics_port):
        text = text.replace(f"port: {taken}", f"port: {free_port()}")
    config = cluster.directory / "second.yaml"
    config.write_text(text)
    process = cluster.spawn(config, "second.log")

    def answers():
        try:
            cluster.connect(port=port).close()
            return True
        except cluster.lost:
            return False

    assert until(answers, 20)
    yield cluster, port
    process.terminate()
    process.wait(10)


@pytest.fixture
def maria_peers(maria):
    yield from with_a_second_proxy(maria)


@pytest.fixture
def peers(cluster):
    yield from with_a_second_proxy(cluster)


@pytest.fixture(scope="module")
def pair():
    yield from made(Cluster, standby=True, pool=4)


@pytest.fixture(scope="module")
def maria_readers():
    if mariadb_cluster.IS_MYSQL:
        pytest.skip("the proxy does not split reads on MySQL")
    yield from made_maria(replica=True)
