# SPDX-License-Identifier: Apache-2.0
"""Client admission limits, client timeouts, and which server connections are kept."""
import concurrent.futures, contextlib, os, resource, signal, socket, subprocess, threading, time, urllib.request

import psycopg
import pymysql
import pytest

from proxied import once, until


@pytest.fixture
def limited(cluster):
    """Reloads the running proxy with different settings, and restores the old ones afterwards."""
    text = cluster.config.read_text()

    def reload(top="", pool=""):
        cluster.reconfigure(text.replace("name: test", f"name: test\n{top}", 1).replace("pool: {", f"pool: {{{pool}", 1))
        return cluster
    yield reload
    reload()


def refusal(cluster):
    try:
        cluster.connect().close()
        return None
    except psycopg.OperationalError as error:
        return str(error)


@contextlib.contextmanager
def tracing(pid, calls, path):
    """Writes a line to `path` whenever the process makes one of the system calls."""
    line = ["strace", "-f", "-o", path, f"--trace={calls}", f"-p{pid}"]
    with subprocess.Popen(line, stderr=subprocess.PIPE, text=True) as tracer:
        try:
            assert "attached" in tracer.stderr.readline()
            yield
        finally:
            tracer.terminate()
            tracer.communicate()


def test_a_proxy_without_descriptors_does_not_spin_and_accepts_again(cluster, tmp_path):
    """An event loop sets its timer before it sleeps. One that spins fails hundreds of accepts for each timer."""
    pid, trace = cluster.proxy.pid, tmp_path / "trace"
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    try:
        with tracing(pid, "accept4,timerfd_settime", trace), socket.create_connection(("127.0.0.1", cluster.port)):
            assert until(lambda: trace.read_text().count("EMFILE") > 10, 30)
    finally:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    pauses = trace.read_text().split("EMFILE")[1:11]
    # Not all: on a busy machine, a pause may be over before the loop gets to sleep.
    assert sum("timerfd_settime(" in pause for pause in pauses) >= 5, pauses
    assert until(lambda: refusal(cluster) is None, 10)


def test_excess_clients_get_an_error_and_can_still_cancel(limited):
    cluster = limited("max_clients: 2")
    # Clients from other tests may still be disconnecting.
    assert until(lambda: not cluster.show("clients")[1:], 10)
    busy, other = cluster.connect(), cluster.connect()
    with pytest.raises(psycopg.OperationalError, match="too many clients already"):
        cluster.connect()
    with once(cluster.primary.is_sleeping, busy.cancel), pytest.raises(psycopg.errors.QueryCanceled):
        busy.execute("SELECT pg_sleep(20)")
    other.close()
    assert until(lambda: refusal(cluster) is None, 5)
    busy.close()

    def all_are_gone():
        return cluster.metric("ClientConnectionsReceived") == cluster.metric("ClientConnectionsClosed")
    assert until(all_are_gone, 5), "turned away is closed, too"


def test_login_rate_of_postgresql(limited):
    cluster = limited("logins_per_second: 5")
    refused = [r for r in (refusal(cluster) for _ in range(60)) if r]
    assert len(refused) >= 10
    assert all("too many logins per second from this address" in r for r in refused), set(refused)
    assert until(lambda: refusal(cluster) is None, 5)


def test_a_silent_client_is_disconnected(limited):
    cluster = limited("login_timeout_seconds: 1")
    with socket.create_connection(("127.0.0.1", cluster.port), timeout=10) as silent:
        assert silent.recv(1) == b""


@pytest.mark.parametrize("statement", ["SELECT 1", "BEGIN", "LISTEN news", "SET work_mem = '1MB'"])
def test_a_client_that_is_idle_too_long_is_disconnected(limited, statement):
    """This also applies in a transaction and with a pinned connection, which is then released to others."""
    cluster = limited(pool="idle_client_timeout_seconds: 1, ")
    c = cluster.connect()
    began = time.time()
    c.execute(statement)
    assert until(lambda: not [x for x in cluster.show("clients") if x["user"] == "app"], 10)
    assert time.time() - began > 0.9
    with pytest.raises(psycopg.OperationalError, match="idle client timeout"):
        c.execute("SELECT 1")
    assert cluster.none_borrowed()
    # None of that client's state remains on the connection.
    with cluster.connect() as next_one:
        assert next_one.execute("SELECT count(*) FROM pg_listening_channels()").fetchone()[0] == 0


@pytest.mark.long
def test_a_copy_that_stalls_is_disconnected_but_a_slow_one_is_not(limited):
    cluster = limited(pool="idle_client_timeout_seconds: 2, ")
    with contextlib.closing(cluster.connect()) as c:
        c.execute("CREATE TEMPORARY TABLE copied (n int)")
        c.pgconn.exec_(b"COPY copied FROM STDIN")
        # For twice the timeout.
        for _ in range(16):
            time.sleep(0.25)
            c.pgconn.put_copy_data(b"1\n")
            c.pgconn.flush()
        assert [x for x in cluster.show("clients") if x["user"] == "app"]
        assert until(lambda: not [x for x in cluster.show("clients") if x["user"] == "app"], 10)
        assert cluster.none_borrowed()


def message(kind, body=b""):
    return kind + (len(body) + 4).to_bytes(4, "big") + body


def executing(text):
    """Parse, Bind and Execute."""
    return message(b"P", b"\0" + text + bytes(3)) + message(b"B", bytes(8)) + message(b"E", bytes(5))


@pytest.mark.parametrize(
    "sent", [executing(b"SELECT 1"), message(b"Q", b"SELECT 1" + b" " * (1 << 20))[:-1]], ids=["batch", "long query"])
def test_a_client_that_stalls_within_a_request_is_disconnected(limited, sent):
    cluster = limited(pool="idle_client_timeout_seconds: 1, ")
    with contextlib.closing(cluster.connect()) as c, socket.socket(fileno=os.dup(c.pgconn.socket)) as raw:
        raw.settimeout(10)
        raw.sendall(sent)
        assert until(lambda: not [x for x in cluster.show("clients") if x["user"] == "app"], 10)
        assert cluster.none_borrowed()


def test_a_client_that_has_sent_a_flush_is_not_idle(limited):
    cluster = limited(pool="idle_client_timeout_seconds: 1, ")
    with contextlib.closing(cluster.connect()) as c, socket.socket(fileno=os.dup(c.pgconn.socket)) as raw:
        raw.settimeout(10)
        raw.sendall(executing(b"SELECT pg_sleep(3)") + message(b"H"))
        answer = b""
        while b"SELECT 1" not in answer:
            assert (got := raw.recv(1000)), answer
            answer += got


def test_a_client_that_stops_reading_is_disconnected_but_a_slow_one_is_not(limited):
    cluster = limited(pool="idle_client_timeout_seconds: 3, ")
    with cluster.connect() as c, socket.socket(fileno=os.dup(c.pgconn.socket)) as raw:
        c.pgconn.send_query(b"SELECT repeat('x', 100000) FROM generate_series(1, 1000000)")
        raw.settimeout(10)
        # For twice the timeout, much slower than the server sends.
        for _ in range(30):
            time.sleep(0.2)
            wanted = 4 << 20
            while wanted > 0:
                assert (got := raw.recv(wanted))
                wanted -= len(got)
        assert until(lambda: not [x for x in cluster.show("clients") if x["user"] == "app"], 10)
        assert cluster.none_borrowed()
        c.close()


def test_a_backend_that_is_outdated_before_it_is_ready_is_not_used(limited):
    cluster = limited()
    waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    with concurrent.futures.ThreadPoolExecutor() as pool, cluster.connect() as c:
        with cluster.connect(port=cluster.primary.port) as gate:
            gate.execute("SELECT pg_advisory_lock(815)")
            limited(pool="init_query: \"SET work_mem = '5MB'; SELECT pg_advisory_xact_lock(815)\", ")
            shown = pool.submit(c.execute, "SHOW work_mem")
            assert until(lambda: gate.execute(waiting).fetchone()[0], 20)
            limited(pool="init_query: \"SET work_mem = '6MB'\", ")
        assert shown.result().fetchone() == ("6MB",)


@pytest.mark.long
def test_an_initial_query_that_hangs_is_cancelled_and_frees_its_slot(limited):
    cluster = limited()
    hanging = "timeout_seconds: 1, init_query: SELECT pg_advisory_xact_lock(816)"
    waiting = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    with cluster.connect() as c, cluster.connect(port=cluster.primary.port) as gate:
        gate.execute("SELECT pg_advisory_lock(816)")
        cluster.reconfigure(cluster.config.read_text().replace("timeout_seconds: 15", hanging))
        with pytest.raises(psycopg.OperationalError):
            c.execute("SELECT 1")
        assert until(lambda: gate.execute(waiting).fetchone()[0], 5)
        assert until(lambda: not gate.execute(waiting).fetchone()[0], 30)
        assert all(pool["opening"] == "0" for pool in cluster.show("pools"))


@pytest.mark.long
def test_a_client_times_out_while_its_backend_is_being_reset(limited):
    """The backend is still stuck then. Otherwise the client would have waited until the proxy gave up on that."""
    cluster = limited()
    hanging = "max_connections: 1, connection_borrow_timeout_seconds: 2, init_query: SELECT pg_advisory_xact_lock(817)"
    waiting = "SELECT pid FROM pg_locks WHERE NOT granted"
    text = cluster.config.read_text().replace("max_connections: 4, connection_borrow_timeout_seconds: 15", hanging)
    cluster.reconfigure(text)
    with cluster.connect() as first, cluster.connect() as second, cluster.connect(port=cluster.primary.port) as gate:
        first.execute("SET work_mem = '7MB'")
        backend = first.execute("SELECT pg_backend_pid()").fetchone()
        gate.execute("SELECT pg_advisory_lock(817)")
        with pytest.raises(psycopg.OperationalError):
            second.execute("SELECT 1")
        assert gate.execute(waiting).fetchall() == [backend]


@pytest.mark.long
def test_a_mysql_initial_query_that_hangs_is_killed(maria):
    """It waits for a row lock: in SLEEP or GET_LOCK, the server would notice the closed connection by itself."""
    text, query = maria.config.read_text(), "SELECT n FROM app.held FOR UPDATE"
    maria.primary.run("CREATE TABLE app.held (n int PRIMARY KEY)", "INSERT INTO app.held VALUES (1)")
    try:
        with maria.connect() as c, maria.primary.connect() as gate, gate.cursor() as cursor:
            def waiting():
                cursor.execute("SELECT id FROM information_schema.processlist WHERE info = %s", (query,))
                return set(cursor.fetchall())

            gate.begin()
            cursor.execute(query)
            maria.reconfigure(text.replace("timeout_seconds: 15", f"timeout_seconds: 1, init_query: {query}"))
            with pytest.raises(pymysql.err.MySQLError):
                maria.value(c, "SELECT 1")
            assert (hanging := until(waiting, 5))
            # The server's own lock timeout is 50 s.
            assert until(lambda: not hanging & waiting(), 30)
    finally:
        maria.reconfigure(text)
        maria.primary.run("DROP TABLE app.held")


def flood(raw, message):
    """Sends the same data repeatedly without reading responses, until no more is accepted."""
    many, sent = message * 10_000, 0
    raw.settimeout(2)
    with pytest.raises(TimeoutError):
        while sent < 100 << 20:
            sent += raw.send(many[sent % len(message):])


@pytest.mark.parametrize("first, message", [("SELECT 1", b"S\0\0\0\4"), ("BEGIN", b"C\0\0\0\6S\0")])
def test_a_client_that_does_not_read_gets_back_pressure(cluster, first, message):
    """The proxy's own responses do not pile up in its memory, even for a client that has a backend."""
    with cluster.connect() as c, socket.socket(fileno=os.dup(c.pgconn.socket)) as raw:
        c.execute(first)
        flood(raw, message)
        c.close()


def test_a_mysql_client_that_does_not_read_gets_back_pressure(maria):
    c = maria.connect()
    try:
        flood(c._sock, b"\1\0\0\0\x0e")
    finally:
        c._force_close()


def test_a_client_that_waits_for_an_answer_is_not_idle(limited):
    cluster = limited(pool="idle_client_timeout_seconds: 3, ")
    with cluster.connect() as c:
        assert c.execute("SELECT 5 FROM pg_sleep(5)").fetchone()[0] == 5
        with c.transaction():
            for _ in range(8):
                c.execute("SELECT pg_sleep(0.6)")


def test_idle_mysql_clients(maria_impatient):
    text = maria_impatient.config.read_text()
    maria_impatient.config.write_text(text.replace("pool: {", "pool: {idle_client_timeout_seconds: 1, "))
    maria_impatient.restart_proxy()
    with contextlib.closing(maria_impatient.connect()) as stalled:
        stalled._sock.sendall((1 << 20).to_bytes(4, "little") + b"\3SELECT 1" + b" " * (1 << 19))
        assert until(lambda: str(stalled.thread_id()) not in [c["client"] for c in maria_impatient.show("clients")], 10)
    in_transaction, busy = maria_impatient.connect(), maria_impatient.connect()
    in_transaction.begin()
    maria_impatient.value(in_transaction, "SELECT 1")
    assert maria_impatient.value(busy, "SELECT SLEEP(3)") == 0
    assert until(lambda: str(in_transaction.thread_id()) not in [c["client"] for c in maria_impatient.show("clients")], 10)
    with pytest.raises(pymysql.err.OperationalError):
        maria_impatient.value(in_transaction, "SELECT 1")
    assert maria_impatient.none_borrowed()


def backends(cluster):
    with cluster.primary.connect() as direct:
        return {row[0] for row in direct.execute("SELECT pid FROM pg_stat_activity WHERE usename = 'app'").fetchall()}


def test_connections_are_opened_in_advance_and_expire(limited):
    cluster = limited(pool="min_connections: 3, ")
    with cluster.connect() as c:
        c.execute("SELECT 1")
        assert until(lambda: len(backends(cluster)) >= 3, 10), backends(cluster)
        limited(pool="connection_age_seconds: 1, ")
        time.sleep(1.1)
        old = backends(cluster)
        new = {c.execute("SELECT pg_backend_pid()").fetchone()[0] for _ in range(10)}
        assert new - old, "those that come back too old are not lent again"


def test_a_server_that_accepts_connections_but_never_responds(limited):
    """The login times out, which frees its slot in the pool."""
    cluster = limited(pool="connection_age_seconds: 1, ")
    main = int((cluster.primary.data / "postmaster.pid").read_text().split()[0])
    with cluster.connect() as c:
        c.execute("SELECT 1")
        time.sleep(1.2)
        c.execute("SELECT 1")
        assert until(lambda: not backends(cluster), 5)
        failed = cluster.metric("DatabaseConnectionsSetupFailed")
        os.kill(main, signal.SIGSTOP)
        try:
            answers = []
            waiting = threading.Thread(target=lambda: answers.append(c.execute("SELECT 7").fetchone()[0]))
            waiting.start()
            assert until(lambda: cluster.metric("DatabaseConnectionsSetupFailed") > failed, 13), "no login deadline"
        finally:
            os.kill(main, signal.SIGCONT)
        waiting.join(15)
        assert answers == [7]


def test_a_kill_that_another_proxy_does_not_answer(maria):
    """The client is notified after five seconds."""
    text = maria.config.read_text()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        maria.reconfigure(text.replace("name: test", f"name: test\npeers: {{1: {{host: 127.0.0.1, port: {silent.getsockname()[1]}}}}}"))
        try:
            with maria.connect() as c:
                began = time.time()
                with pytest.raises(pymysql.err.OperationalError, match="did not answer"):
                    c.cursor().execute(f"KILL QUERY {(1 << 23) + 5}")
                assert time.time() - began > 4
                assert maria.value(c, "SELECT 3") == 3
        finally:
            maria.reconfigure(text)


def test_every_metric_is_described(cluster):
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.metrics_port}/metrics", timeout=10) as answer:
        described = [line.split()[2] for line in answer.read().decode().splitlines() if line.startswith("# HELP ")]
    assert described == sorted({name for name, _ in cluster.metrics()})


def test_the_metrics_port_ignores_a_query_string(cluster):
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.metrics_port}/metrics?x=1", timeout=10) as answer:
        assert b"ClientConnections" in answer.read()


def test_the_metrics_port_disconnects_on_an_invalid_request(cluster):
    with socket.create_connection(("127.0.0.1", cluster.metrics_port), timeout=15) as s:
        s.sendall(b"GET /" + b"x" * 9000)
        assert s.recv(100) == b""
    began = time.time()
    with socket.create_connection(("127.0.0.1", cluster.metrics_port), timeout=15) as s:
        assert s.recv(100) == b""
        assert time.time() - began > 8
    with socket.create_connection(("127.0.0.1", cluster.metrics_port), timeout=15) as s:
        s.sendall(b"GET /pools HTTP/1.1\r\n\r\n" * 2)
        answer = b"".join(iter(lambda: s.recv(1 << 16), b""))
        assert answer.count(b"HTTP/1.1 200") == 1


def test_a_backend_whose_initial_query_has_failed_is_not_lent(limited):
    cluster = limited(pool="init_query: \"SELECT 1 / count(*) FROM pg_tables WHERE tablename = 'ready'\", ")
    with pytest.raises(psycopg.OperationalError, match="initial query failed: division by zero"):
        cluster.connect().execute("SELECT 1")
    with cluster.connect(port=cluster.primary.port) as direct:
        direct.execute("CREATE TABLE ready ()")
        with cluster.connect() as c:
            c.execute("DROP TABLE ready")


def test_a_mysql_backend_whose_initial_query_has_failed_is_not_lent(maria):
    text = maria.config.read_text()
    try:
        maria.reconfigure(text.replace("pool: {", "pool: {init_query: SELECT * FROM app.absent, "))
        with pytest.raises(pymysql.err.MySQLError, match="initial query failed"):
            maria.value(maria.connect(), "SELECT 1")
    finally:
        maria.reconfigure(text)


def check_idle_backends_make_room(cluster, refusal):
    """Fills the server, until it says `refusal`, and then logs in another user through the proxy."""
    cluster.restart_proxy()
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect()) for _ in range(4)]
        for statement in ("BEGIN", "SELECT 1", "COMMIT"):
            for c in clients:
                c.execute(statement)
        with pytest.raises(psycopg.OperationalError, match=refusal):
            while True:
                stack.enter_context(cluster.connect(port=cluster.primary.port))
        with cluster.connect(user="old", password="old") as other:
            assert other.execute("SELECT current_user").fetchone() == ("old",)


def test_idle_backends_make_room_under_a_roles_limit(cluster):
    cluster.restart_proxy()
    with cluster.primary.connect() as direct:
        direct.execute("ALTER ROLE old CONNECTION LIMIT 1")
        try:
            for database in "app", "postgres", "app":
                with cluster.connect(user="old", password="old", dbname=database) as c:
                    assert c.execute("SELECT current_database()").fetchone() == (database,)
        finally:
            direct.execute("ALTER ROLE old CONNECTION LIMIT -1")


def test_idle_backends_make_room_under_a_mysql_users_limit(maria_impatient):
    maria_impatient.primary.run("ALTER USER boss@'%' WITH MAX_USER_CONNECTIONS 1")
    for flag in 0, pymysql.constants.CLIENT.FOUND_ROWS, 0:
        with maria_impatient.connect(user="boss", password="boss", client_flag=flag) as c:
            c.query("DO 1")


def test_idle_backends_make_room_on_a_server_that_is_full_below_the_limit(cluster):
    check_idle_backends_make_room(cluster, refusal="connection slots")


@pytest.mark.long
def test_a_full_server_is_recognized_in_another_language(failover_cluster, monkeypatch):
    cluster = failover_cluster
    locale = ["localedef", "-i", "de_DE", "-f", "UTF-8", cluster.directory / "de_DE.UTF-8"]
    if subprocess.run(locale, timeout=120).returncode != 0:
        pytest.skip("needs Debian's locales package")
    cluster.primary.stop()
    with open(cluster.primary.data / "postgresql.conf", "a") as settings:
        settings.write("lc_messages = 'de_DE.UTF-8'\nmax_connections = 20\n")
    monkeypatch.setenv("LOCPATH", str(cluster.directory))
    cluster.primary.start()
    check_idle_backends_make_room(cluster, refusal="Verbindungen")


def test_a_dropped_database_is_refused_at_login(cluster):
    def is_refused():
        try:
            cluster.connect(dbname="fleeting").close()
        except psycopg.OperationalError as error:
            return "does not exist" in str(error)

    with cluster.primary.connect() as direct:
        direct.execute("CREATE DATABASE fleeting")
        # The idle client keeps the pool alive.
        with cluster.connect(dbname="fleeting"), cluster.connect(dbname="fleeting") as c:
            direct.execute("DROP DATABASE fleeting WITH (FORCE)")
            with pytest.raises(psycopg.Error):
                c.execute("SELECT 1")
            assert until(is_refused, 10)
