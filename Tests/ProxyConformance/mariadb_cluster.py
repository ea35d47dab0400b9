# SPDX-License-Identifier: Apache-2.0
"""Starts MariaDB (a primary and a replica) and the proxy, each on a port of its own on loopback.

Needs the program (BOREALIS, by default the release build) and Debian's mariadb-server-core. As root, the servers run as
the user `mysql`. If BOREALIS_MYSQL_BIN names the directory of a `mysqld`, MySQL runs instead.
"""
import json, os, shutil, subprocess, time, urllib.request

import pymysql
import pytest

from proxied import Proxied, free_port, install, tracked

ENGINE_USER = "mysql"
MYSQL_BIN = os.environ.get("BOREALIS_MYSQL_BIN")
IS_MYSQL = bool(MYSQL_BIN)
# Debian ships the plugin in mariadb-server, which also runs a service, but not in the binaries-only package.
HAS_ED25519 = not IS_MYSQL and os.path.exists("/usr/lib/mysql/plugin/auth_ed25519.so")

if IS_MYSQL:
    INSTALLER = [f"{MYSQL_BIN}/mysqld", "--no-defaults", "--initialize-insecure"]
    SERVER = [f"{MYSQL_BIN}/mysqld", "--no-defaults", "--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--mysqlx=OFF",
              "--sync-binlog=0", "--local-infile=ON"]
    FOLLOW = ("CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={}, SOURCE_USER='copy', "
              "SOURCE_PASSWORD='copy', SOURCE_AUTO_POSITION=1, SOURCE_CONNECT_RETRY=1, GET_SOURCE_PUBLIC_KEY=1")
    POSITION, AWAIT_POSITION, MONITORING = "@@gtid_executed", "WAIT_FOR_EXECUTED_GTID_SET", "REPLICATION CLIENT"
    ISOLATION, READ_ONLY, DURATION = "transaction_isolation", "transaction_read_only", "long_query_time"
else:
    INSTALLER = ["mariadb-install-db", "--no-defaults", "--skip-test-db", "--auth-root-authentication-method=normal"]
    # Regions use ROW too. Under MIXED, the proxy's own queries can switch a session with temporary tables to it.
    SERVER = ["/usr/sbin/mariadbd", "--no-defaults", "--binlog-format=ROW", "--gtid-strict-mode=ON",
              "--log-slave-updates=ON", "--innodb-log-file-size=64M",
              *(["--plugin-load-add=auth_ed25519"] if HAS_ED25519 else [])]
    FOLLOW = ("CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT={}, MASTER_USER='copy', MASTER_PASSWORD='copy', "
              "MASTER_USE_GTID=slave_pos, MASTER_CONNECT_RETRY=1")
    POSITION, AWAIT_POSITION, MONITORING = "@@gtid_current_pos", "MASTER_GTID_WAIT", "REPLICA MONITOR"
    ISOLATION, READ_ONLY, DURATION = "tx_isolation", "tx_read_only", "max_statement_time"

ACCOUNT = [f"--user={ENGINE_USER}"] if os.getuid() == 0 else []

mariadb_only = pytest.mark.skipif(IS_MYSQL, reason="needs MariaDB")
reads_state_back = pytest.mark.skipif(IS_MYSQL, reason="on MySQL, the proxy pins instead of reading user variables back")


def sequence(count):
    """A table expression whose column `seq` runs from 1 to `count`."""
    return f"JSON_TABLE(CONCAT('[0', REPEAT(',0', {count - 1}), ']'), '$[*]' COLUMNS (seq FOR ORDINALITY)) AS numbers"


def install_db(data):
    data.mkdir()
    if os.getuid() == 0:
        shutil.chown(data, ENGINE_USER)
    subprocess.run([*INSTALLER, f"--datadir={data}", f"--tmpdir={data.parent}", *ACCOUNT], check=True,
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, timeout=120)
    # This holds MySQL's server UUID, which each copy must generate for itself.
    (data / "auto.cnf").unlink(missing_ok=True)


class Server:
    def __init__(self, directory, number):
        self.data, self.number, self.port = directory, number, free_port()
        self.process = None

    def start(self, *options):
        log = open(str(self.data) + ".log", "a")
        self.process = subprocess.Popen(
            [*SERVER, f"--datadir={self.data}", f"--port={self.port}", "--bind-address=127.0.0.1",
             f"--socket={self.data}/s", f"--server-id={self.number}", "--log-bin=binlog",
             "--innodb-flush-log-at-trx-commit=0", f"--tmpdir={self.data.parent}", "--innodb-buffer-pool-size=64M",
             "--max-allowed-packet=128M", *ACCOUNT, *options],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        deadline = time.time() + 60
        while True:
            try:
                return self.connect().close()
            except pymysql.err.OperationalError:
                if time.time() > deadline or self.process.poll() is not None:
                    raise
                time.sleep(0.1)

    def connect(self, user="root", password="", **kw):
        # Root can always log in on the Unix socket. Other users connect like ordinary clients.
        where = dict(unix_socket=f"{self.data}/s") if user == "root" else dict(host="127.0.0.1", port=self.port)
        return pymysql.connect(**where, user=user, password=password, autocommit=True, **kw)

    def run(self, *statements):
        with self.connect() as c:
            for statement in statements:
                c.cursor().execute(statement)

    def is_sleeping(self):
        """Whether a session is in `SLEEP`."""
        with self.connect() as c, c.cursor() as cursor:
            return cursor.execute("SELECT 1 FROM information_schema.processlist WHERE state = 'User sleep'") > 0

    def kill(self):
        self.stop(hard=True)

    def stop(self, hard=False):
        if self.process and self.process.poll() is None:
            self.process.kill() if hard else self.process.terminate()
            self.process.wait(60)


class Cluster(Proxied):
    """A primary, perhaps a replica, and a proxy over both."""

    lost = pymysql.err.OperationalError

    def __init__(self, directory, replica=False, pool=4, borrow=15, tls=False, extra=""):
        self.prepare(directory, tls)
        self.primary = Server(directory / "primary", 1)
        install(install_db, self.primary.data)
        self.primary.start()
        self.primary.run(
            "CREATE DATABASE app", "CREATE DATABASE other",
            "CREATE USER app@'%' IDENTIFIED BY 'app'", "GRANT ALL ON app.* TO app@'%'", "GRANT ALL ON other.* TO app@'%'",
            "CREATE USER boss@'%' IDENTIFIED BY 'boss'", "GRANT ALL ON *.* TO boss@'%'",
            *(["CREATE USER ed@'%' IDENTIFIED VIA ed25519 USING PASSWORD('a longer password than thirty-two bytes')",
               "GRANT ALL ON app.* TO ed@'%'"] if HAS_ED25519 else []),
            "CREATE USER monitor@'%' IDENTIFIED BY 'monitor'", f"GRANT {MONITORING} ON *.* TO monitor@'%'",
            "CREATE USER copy@'%' IDENTIFIED BY 'copy'", "GRANT REPLICATION SLAVE ON *.* TO copy@'%'")
        self.servers.append(self.primary)
        if replica:
            self.replica = self.add_replica("replica")
            self.wait_for_replica()
        self.configure("MYSQL", "boss", """
      - {name: app, password: app}
      - {name: boss, password: boss}
      - {name: sha, password: app, method: MYSQL_CACHING_SHA2_PASSWORD, backend_user: app}
      - {name: native, password: "*5BCB3E6AC345B435C7C2E6B7949A04CE6F6563D3", method: MYSQL_NATIVE_PASSWORD,
         backend_user: app, backend_password: app}
      - {name: clear, password: app, method: CLEARTEXT, backend_user: app}
      - {name: ed, password: a longer password than thirty-two bytes}
      - {name: monitor, password: monitor}
""", f"max_connections: {pool}, connection_borrow_timeout_seconds: {borrow}{extra}", "    health: {user: monitor}")
        self.start_proxy()

    def add_replica(self, name):
        replica = Server(self.directory / name, len(self.servers) + 1)
        install(install_db, replica.data)
        replica.start("--read-only=ON")
        self.servers.append(replica)
        replica.run(FOLLOW.format(self.primary.port), "START REPLICA")
        return replica

    def refused(self, error):
        return error.args[0] == 2003

    def wait_for_replica(self):
        with self.primary.connect() as primary, self.replica.connect() as replica:
            position = self.value(primary, f"SELECT {POSITION}")
            assert self.value(replica, f"SELECT {AWAIT_POSITION}('{position}', 30)") == 0

    @staticmethod
    def value(connection, text, *args):
        with connection.cursor() as cursor:
            cursor.execute(text, *args)
            return cursor.fetchone()[0]

    def promote(self):
        self.replica.run("STOP REPLICA", "RESET REPLICA ALL", "SET GLOBAL read_only=OFF")

    def dsn(self, **kw):
        values = dict(host="127.0.0.1", port=self.port, user="app", password="app", database="app")
        values.update(kw)
        return values

    def connect(self, autocommit=True, **kw):
        return tracked(pymysql.connect(**self.dsn(**kw), autocommit=autocommit, connect_timeout=10))

    def client(self, *args, user="app", password="app", **kw):
        """Runs the `mariadb` program."""
        return subprocess.run(["mariadb", "--no-defaults", "-h127.0.0.1", f"-P{self.port}", f"-u{user}", f"-p{password}",
                               "-N", *args], capture_output=True, text=True, timeout=60, **kw)

    def show(self, subject):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics_port}/{subject}", timeout=10) as answer:
            return json.load(answer)

    def pins(self):
        return self.show("pins")

    def reasons(self):
        return sorted(p["reason"] for p in self.pins())
