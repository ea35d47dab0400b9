# SPDX-License-Identifier: Apache-2.0
"""Reloading the configuration while clients are connected, and querying the proxy from the command line."""
import concurrent.futures, contextlib, itertools, json, re, select, socket, subprocess, threading, time

import psycopg
import pymysql
import pytest

from proxied import BOREALIS, free_port, until


def ask(cluster, subject):
    result = subprocess.run([BOREALIS, "proxy", subject, "--config", cluster.config, "--json"], capture_output=True,
                            text=True, timeout=30, check=True)
    return json.loads(result.stdout)


def gets_in(cluster, **how):
    try:
        cluster.connect(**how).close()
        return True
    except psycopg.OperationalError:
        return False


def test_users_and_pools_change_and_only_clients_of_removed_users_are_lost(cluster):
    text = cluster.config.read_text()
    stays = cluster.connect()
    stays.execute("SET work_mem = '9MB'")
    changed = text.replace("      - {name: old,", "      - {name: more, password: other, backend_user: app, backend_password: app}\n"
                           "      - {name: old,")
    changed = changed.replace("pool: {", "pool: {init_query: \"SET statement_timeout = '77s'\", ").replace(
        "max_connections: 4", "max_connections: 3")
    assert not gets_in(cluster, user="more", password="other")
    cluster.reload_proxy(changed)
    try:
        assert until(lambda: gets_in(cluster, user="more", password="other"), 10)
        assert stays.execute("SHOW work_mem").fetchone()[0] == "9MB"
        # Connections opened before the initial query was configured are not reused.
        assert stays.execute("SHOW statement_timeout").fetchone()[0] == "77s"
        assert {row["limit"] for row in ask(cluster, "pools")} == {"3"}
        removed, busy = (cluster.connect(user="more", password="other") for _ in range(2))
        busy.execute("BEGIN; SELECT 1")
    finally:
        cluster.reconfigure(text)
    assert until(lambda: not gets_in(cluster, user="more", password="other"), 10)
    with pytest.raises(psycopg.OperationalError):
        removed.execute("SELECT 1")
    busy.execute("COMMIT")
    assert until(lambda: all(client["user"] != "more" for client in cluster.show("clients")), 10)
    assert stays.execute("SHOW work_mem").fetchone()[0] == "9MB"
    stays.close()


def test_an_invalid_file_changes_nothing(cluster):
    text = cluster.config.read_text()
    cluster.reload_proxy("groups: 5")
    cluster.reload_proxy(text.replace("name: rw", "name: [rw"))
    try:
        assert until(lambda: (cluster.directory / "proxy.log").read_text().count("reload failed") >= 1, 10)
        with cluster.connect() as c:
            assert c.execute("SELECT 1").fetchone()[0] == 1
    finally:
        cluster.reconfigure(text)


def said(cluster, text):
    return (cluster.directory / "proxy.log").read_text().count(text)


def test_an_unavailable_port_or_certificate_changes_nothing(cluster, tmp_path):
    text = cluster.config.read_text()
    more = "      - {name: more, password: other, backend_user: app, backend_password: app}\n      - {name: old,"
    listener = f"      - {{name: ro, port: {cluster.reader_port}, role: READ_ONLY}}\n"
    free = free_port()
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        for other in (f"name: new, port: {free}}}\n      - {{name: taken, port: {port}",
                      f"name: new, port: {free}, tls: {{certificate: {tmp_path}/none.pem, key: {tmp_path}/none.key}}"):
            before = said(cluster, "reload failed")
            cluster.reload_proxy(text.replace("      - {name: old,", more).replace(listener, f"      - {{{other}}}\n"))
            try:
                assert until(lambda: said(cluster, "reload failed") > before, 10)
                assert not gets_in(cluster, user="more", password="other")
                assert not gets_in(cluster, port=free)
                # The endpoint that the rejected file omitted still exists.
                with pytest.raises(psycopg.OperationalError, match="no reader"):
                    cluster.connect(port=cluster.reader_port).execute("SELECT 1")
            finally:
                cluster.reconfigure(text)
        log = (cluster.directory / "proxy.log").read_text()
        assert f"the listener taken cannot listen at 127.0.0.1:{port}" in log
        assert "the listener new cannot use its certificate" in log and f"{tmp_path}/none.pem" in log


def test_a_check_reads_the_referenced_files(cluster, tmp_path):
    def check(text):
        config = tmp_path / "checked.yaml"
        config.write_text(text)
        return subprocess.run([BOREALIS, "proxy", "--config", config, "--check"], capture_output=True, text=True, timeout=30)
    text = cluster.config.read_text()
    good = check(text)
    assert good.returncode == 0 and "is valid" in good.stdout
    missing = check(text.replace("name: ro,", f"name: ro, tls: {{certificate: {tmp_path}/c.pem, key: {tmp_path}/k.pem}},"))
    assert missing.returncode != 0 and f"{tmp_path}/c.pem" in missing.stderr and "listener ro" in missing.stderr
    mistyped = check(text.replace("name: app, password: app", "name: app, pasword: app"))
    assert mistyped.returncode != 0 and "groups[0].users[1].pasword: is not a setting" in mistyped.stderr


def test_one_proxy_that_is_down_hides_no_other(cluster, tmp_path):
    (tmp_path / "run").mkdir()
    text = cluster.config.read_text()
    (tmp_path / "run" / "proxy-b.json").write_text(text)
    (tmp_path / "run" / "proxy-a.json").write_text(
        text.replace("name: test", "name: down").replace(f"port: {cluster.metrics_port}", f"port: {free_port()}"))
    result = subprocess.run([BOREALIS, "proxy", "targets", "--data", tmp_path, "--json"], capture_output=True, text=True,
                            timeout=30)
    assert [row["proxy"] for row in json.loads(result.stdout)] == ["test"]
    assert result.returncode != 0 and "down: no proxy answers" in result.stderr


def test_listeners_come_and_go(cluster):
    text = cluster.config.read_text()
    listener = f"      - {{name: ro, port: {cluster.reader_port}, role: READ_ONLY}}\n"
    assert listener in text
    cluster.reload_proxy(text.replace(listener, listener.replace(", role: READ_ONLY", "")))
    try:
        assert until(lambda: gets_in(cluster, port=cluster.reader_port), 10)
        other = cluster.connect(port=cluster.reader_port)
        cluster.reload_proxy(text.replace(listener, ""))

        def hung_up():
            try:
                other.execute("SELECT 1")
                return False
            except psycopg.OperationalError:
                return True
        assert until(hung_up, 10)
        assert not gets_in(cluster, port=cluster.reader_port)
    finally:
        cluster.reconfigure(text)


def test_the_command_line_shows_pins(cluster):
    with cluster.connect() as c:
        c.execute("LISTEN news")
        c.execute("SELECT 1")
        found = until(lambda: ask(cluster, "pins"), 5)
        assert [(row["reason"], row["user"]) for row in found] == [("listen", "app")], found
        assert found[0]["statement"].lower().startswith("listen")
        c.execute("UNLISTEN *")
    assert until(lambda: not ask(cluster, "pins"), 5)
    assert any(row["metric"] == "ClientConnections" for row in ask(cluster, "stats"))
    assert [row["role"] for row in ask(cluster, "targets")] == ["writer"]
    refused = subprocess.run([BOREALIS, "proxy", "pins", "--config", "/nonexistent"], capture_output=True, text=True)
    assert refused.returncode != 0 and "cannot read" in refused.stderr


@pytest.mark.long
def test_a_lowered_limit_applies_although_nobody_waits(cluster):
    """Each user is within the new limit, but together they exceed it."""
    text = cluster.config.read_text()
    with contextlib.ExitStack() as stack:
        direct = stack.enter_context(cluster.primary.connect())
        clients = [stack.enter_context(cluster.connect(user=user, password=user)) for user in ["app", "old"] * 3]

        def backends():
            return direct.execute("SELECT count(*) FROM pg_stat_activity WHERE usename IN ('app', 'old')").fetchone()[0]
        for statement in ("BEGIN", "SELECT 1", "COMMIT"):
            for c in clients:
                c.execute(statement)
        assert backends() >= 6
        stack.callback(cluster.reconfigure, text)
        lower = "target_max_connections: 6, max_connections_percent: 50"
        cluster.reconfigure(text.replace("max_connections: 4", lower))
        assert until(lambda: backends() <= 3, 10), backends()
        for c in clients:
            assert c.execute("SELECT 1").fetchone()[0] == 1


def test_users_share_the_connections_of_a_target(cluster):
    """The percentage applies to the target's connections across all users. A busy user does not starve the others."""
    text = cluster.config.read_text()
    cluster.reload_proxy(text.replace("max_connections: 4", "target_max_connections: 6, max_connections_percent: 50"))
    try:
        with cluster.connect() as c:
            c.execute("SELECT 1")  # there is no pool without a client or a connection
            assert until(lambda: {row["limit"] for row in ask(cluster, "pools")} == {"3"}, 10)
        stop, counts, most = threading.Event(), {"app": 0, "postgres": 0, "old": 0}, []

        def work(user, password):
            with cluster.connect(user=user, password=password) as c:
                while not stop.is_set():
                    c.execute("SELECT pg_sleep(0.005)")
                    counts[user] += 1
        workers = [threading.Thread(target=work, args=who) for who in
                   [("app", "app"), ("postgres", "pw"), ("old", "old")] for _ in range(6)]
        for worker in workers:
            worker.start()
        with cluster.primary.connect() as direct:
            def all_are_served():
                # The count includes the monitor's connection and this one.
                most.append(direct.execute("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'")
                            .fetchone()[0])
                return min(counts.values()) >= 60
            served = until(all_are_served, 30)
        stop.set()
        for worker in workers:
            worker.join(30)
        assert served, counts
        # Connections that are being closed are still counted by the server for a moment.
        assert max(most) <= 3 + 2 + 3, max(most)
    finally:
        cluster.reconfigure(text)


def test_clients_stay_when_passwords_change(cluster):
    """Changes the passwords of the backend user and of the user that monitors the targets. The proxy is not told of the
    latter."""
    text = cluster.config.read_text()

    def change(app, monitor):
        direct.execute(f"ALTER ROLE app PASSWORD '{app}'; ALTER ROLE postgres PASSWORD '{monitor}'")
        direct.execute("""SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()""")
    with cluster.primary.connect() as direct, cluster.connect() as stays:
        stays.execute("SELECT 1")
        try:
            change("next", "unknown")
            cluster.reload_proxy(text.replace("password: app", "password: next"))
            assert until(lambda: gets_in(cluster, password="next"), 10)
            assert stays.execute("SELECT 1").fetchone() == (1,)
        finally:
            change("app", "pw")
            cluster.reconfigure(text)
            assert until(lambda: gets_in(cluster), 10)


def test_waiting_clients_stay_when_the_password_changes_on_the_server_first(cluster):
    with cluster.primary.connect() as direct, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.connect()) for _ in range(8)]
        direct.execute("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'")
        assert until(lambda: gets_in(cluster), 10)
        # Each of the proxy's threads has a pool of its own.
        for client in clients:
            with contextlib.suppress(psycopg.OperationalError):
                client.execute("SELECT 1")
            client.execute("SELECT 1")
        direct.execute("ALTER ROLE app PASSWORD 'next'")
        try:
            with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
                list(pool.map(lambda client: client.execute("SELECT pg_sleep(0.2)"), clients))
        finally:
            direct.execute("ALTER ROLE app PASSWORD 'app'")


def test_a_password_that_the_server_does_not_know_gets_no_pooled_backend(cluster):
    text = cluster.config.read_text()
    with cluster.connect() as stays:
        stays.execute("SELECT 1")
        try:
            cluster.reconfigure(text.replace("password: app", "password: mine"))
            with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
                cluster.connect(password="mine").execute("SELECT 1")
        finally:
            cluster.reconfigure(text)
    assert until(lambda: gets_in(cluster), 10)


def test_a_former_password_does_not_get_its_backends_back(cluster):
    text = cluster.config.read_text()
    with cluster.primary.connect() as direct, cluster.connect() as stays:
        stays.execute("SELECT 1")
        try:
            direct.execute("ALTER ROLE app PASSWORD 'next'")
            cluster.reconfigure(text.replace("password: app", "password: next"))
            cluster.reconfigure(text)
            with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
                cluster.connect()
        finally:
            direct.execute("ALTER ROLE app PASSWORD 'app'")
            cluster.reconfigure(text)
    assert until(lambda: gets_in(cluster), 10)


def test_busy_clients_leave_pool_slots_for_clients_with_other_flags(maria):
    stop = threading.Event()

    def work():
        with maria.connect() as c:
            while not stop.is_set():
                c.query("DO SLEEP(0.005)")
    workers = [threading.Thread(target=work) for _ in range(12)]
    for worker in workers:
        worker.start()
    try:
        assert until(lambda: any(int(row["waiting"]) > 3 for row in maria.show("pools")), 10)
        with maria.connect(client_flag=pymysql.constants.CLIENT.FOUND_ROWS) as c:
            c.query("DO 1")
    finally:
        stop.set()
        for worker in workers:
            worker.join(30)


def test_a_login_that_began_before_its_user_became_an_administrator_gets_no_console(cluster):
    """Its password is checked against the former configuration, in which someone else may have chosen it."""
    text = cluster.config.read_text()
    console = f"host=127.0.0.1 port={cluster.port} user=app password=app dbname=borealis sslmode=disable gssencmode=disable"
    try:
        cluster.reconfigure(re.sub(r"admin_users: .*", "admin_users: []", text))
        login = psycopg.pq.PGconn.connect_start(console.encode())
        while login.connect_poll() == psycopg.pq.PollingStatus.WRITING:
            pass
        assert select.select([login.socket], [], [], 10)[0], "the proxy asks for the password"
        cluster.reconfigure(re.sub(r"admin_users: .*", "admin_users: [app]", text))
        psycopg.connect(console).close()
        assert until(lambda: login.connect_poll() in (psycopg.pq.PollingStatus.OK, psycopg.pq.PollingStatus.FAILED), 10)
        assert b'database "borealis" does not exist' in login.error_message
    finally:
        cluster.reconfigure(text)


def test_a_database_that_takes_no_connections_is_refused_with_the_servers_error(cluster):
    with pytest.raises(psycopg.OperationalError, match="is not currently accepting connections"):
        cluster.connect(dbname="template0")


def test_a_failed_reload_is_retried(cluster):
    text = cluster.config.read_text()
    try:
        with socket.create_server(("127.0.0.1", 0)) as taken:
            port, before = taken.getsockname()[1], said(cluster, "reload failed")
            cluster.reload_proxy(text.replace(f"port: {cluster.reader_port}, role: READ_ONLY", f"port: {port}"))
            assert until(lambda: said(cluster, "reload failed") > before, 10)
        assert until(lambda: gets_in(cluster, port=port), 30)
    finally:
        cluster.reconfigure(text)


@pytest.mark.long
def test_debug_logging_ends_without_a_reload(cluster):
    text = cluster.config.read_text()
    numbers = itertools.count()

    def is_logged():
        """A statement is written to the log before it is forwarded."""
        statement = f"SELECT {next(numbers)} AS debugged"
        client.execute(statement)
        return said(cluster, statement) > 0

    def logs_for(seconds):
        cluster.reconfigure(f"{text}debug_logging_until: {int(time.time()) + seconds}\n")
        return until(is_logged, seconds)
    try:
        with cluster.connect() as client:
            # A stall of the machine can use up a short period.
            assert any(logs_for(seconds) for seconds in (2, 8, 32))
            assert until(lambda: not is_logged(), 60)
    finally:
        cluster.reconfigure(text)
