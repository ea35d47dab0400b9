# SPDX-License-Identifier: Apache-2.0
"""KILL, queueing, lost backends and failover for MySQL clients."""
import concurrent.futures, contextlib, resource, threading, time

import pymysql
import pytest
from pymysql.constants.CLIENT import FOUND_ROWS, IGNORE_SPACE

from mariadb_cluster import FOLLOW, IS_MYSQL, MONITORING, mariadb_only, sequence
from proxied import once, until
from test_mysql_drivers import one
from test_mysql_session import run

# Fails when it is interrupted. In MySQL, a lone SLEEP would return 1.
SLOW = f"SELECT SUM(SLEEP(0.2)), COUNT(DISTINCT seq) FROM {sequence(100)}"


def await_role_checks(server, count=5):
    with server.connect() as direct, direct.cursor() as cursor:
        def checks():
            cursor.execute("SHOW GLOBAL STATUS WHERE Variable_name RLIKE '^Com_show_(slave|replica)_status$'")
            return max(int(count) for _, count in cursor.fetchall())
        before = checks()
        assert until(lambda: checks() > before + count, 20)


def logs_writer(cluster, server):
    return f"writer=127.0.0.1:{server.port}" in (cluster.directory / "proxy.log").read_text()


@pytest.mark.parametrize("spell", ["KILL QUERY {}", "KILL {}"])
def test_kill_reaches_the_right_backend(maria, spell):
    bystander, killer = maria.connect(), maria.connect()
    c = maria.connect()
    killing = once(maria.primary.is_sleeping, lambda: run(killer, spell.format(c.thread_id())))
    if "QUERY" in spell:
        with killing, pytest.raises(pymysql.err.OperationalError) as info:
            run(c, SLOW)
        assert info.value.args[0] == 1317
        assert one(c, "SELECT 2") == 2
    else:
        with killing, pytest.raises(pymysql.err.OperationalError):
            run(c, "SELECT SLEEP(20)")
        with pytest.raises(pymysql.err.MySQLError):
            run(c, "SELECT 1")
    assert one(bystander, "SELECT 1") == 1


def test_a_waiting_client_is_not_read_without_limit(maria_impatient):
    with contextlib.ExitStack() as stack:
        *holders, waiter = [stack.enter_context(maria_impatient.connect()) for _ in range(3)]
        for holder in holders:
            run(holder, "BEGIN", "SELECT 1")
        waiter._execute_command(pymysql.constants.COMMAND.COM_QUERY, "SELECT 1")
        waiter._sock.settimeout(0.3)
        with pytest.raises(TimeoutError):
            for _ in range(64):
                waiter._sock.sendall(bytes(1 << 20))


def test_a_kill_never_hits_the_next_statement(maria):
    with maria.connect() as c, maria.connect() as killer:
        run(c, "BEGIN")
        for _ in range(100):
            c._execute_command(pymysql.constants.COMMAND.COM_QUERY, "SELECT SLEEP(0.0002)")
            run(killer, f"KILL QUERY {c.thread_id()}")
            with contextlib.suppress(pymysql.err.OperationalError):
                c._read_query_result()
            assert one(c, "SELECT SLEEP(0.005)") == 0


def test_only_the_owner_can_kill_a_session(maria):
    c, boss = maria.connect(), maria.connect(user="boss", password="boss")
    with pytest.raises(pymysql.err.MySQLError) as info:
        run(c, f"KILL QUERY {boss.thread_id()}")
    assert info.value.args[0] == 1095
    with pytest.raises(pymysql.err.MySQLError) as info:
        run(c, "KILL QUERY 999999999")
    assert info.value.args[0] == 1094
    run(boss, f"KILL {c.thread_id()}")
    with pytest.raises(pymysql.err.MySQLError):
        run(c, "SELECT 1")


def occupy_the_pool(maria):
    holders = [maria.connect() for _ in range(4)]
    for h in holders:
        run(h, "BEGIN")
    return holders


def test_clients_queue_and_time_out(maria):
    holders = occupy_the_pool(maria)
    waiter = maria.connect()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(one, waiter, "SELECT 5")
        assert until(maria.has_waiting_client, 10) and not answer.done()
        run(holders[0], "COMMIT")
        assert answer.result() == 5
    run(holders[0], "BEGIN")
    killer = maria.connect(user="boss", password="boss")
    killing = once(maria.has_waiting_client, lambda: run(killer, f"KILL QUERY {waiter.thread_id()}"))
    with killing, pytest.raises(pymysql.err.OperationalError) as info:
        run(waiter, "SELECT 6")
    assert info.value.args[0] == 1317
    for h in holders:
        run(h, "ROLLBACK")
    assert one(waiter, "SELECT 7") == 7


@pytest.mark.long
def test_a_login_does_not_wait_for_a_busy_pool_to_check_its_database_again(maria):
    holders = occupy_the_pool(maria)
    time.sleep(10.5)  # Until the last check has expired.
    late = maria.connect()
    run(holders[0], "COMMIT")
    assert one(late, "SELECT DATABASE()") == "app"


@pytest.mark.long
def test_a_long_queue_of_clients_that_need_no_server_does_not_overflow_the_stack(maria_impatient):
    """The first waiter makes the text known, so each of the others returns the backend as soon as it gets it."""
    maria = maria_impatient
    maria.config.write_text(maria.config.read_text().replace("timeout_seconds: 3", "timeout_seconds: 60"))
    # New threads get stacks of this size. With the usual 8 MiB, it would take thousands of clients.
    limits = resource.getrlimit(resource.RLIMIT_STACK)
    resource.setrlimit(resource.RLIMIT_STACK, (512 << 10, limits[1]))
    try:
        maria.restart_proxy()
    finally:
        resource.setrlimit(resource.RLIMIT_STACK, limits)
    first, second, *waiters = [maria.connect(ssl_disabled=True) for _ in range(700)]
    for holder in first, second:
        run(holder, "BEGIN")
    for c in waiters:
        c._execute_command(pymysql.constants.COMMAND.COM_STMT_PREPARE, "DO 1")
    assert until(lambda: sum(c["state"] == "waiting" for c in maria.show("clients")) == len(waiters), 30)
    run(first, "COMMIT")
    assert all(c._read_packet().is_ok_packet() for c in waiters)


@pytest.mark.long
def test_a_kill_that_a_full_server_refuses_is_an_error(maria_impatient):
    maria = maria_impatient
    maria.primary.run("ALTER USER app@'%' WITH MAX_USER_CONNECTIONS 2")
    # The server does not count connections that are older than the limit.
    maria.restart_proxy()
    holder, victim, killer = (maria.connect() for _ in range(3))
    run(holder, "BEGIN")
    victim._execute_command(pymysql.constants.COMMAND.COM_QUERY, SLOW)
    assert until(maria.primary.is_sleeping, 10)
    with pytest.raises(pymysql.err.MySQLError, match="Cannot kill the statement.*max_user_connections"):
        run(killer, f"KILL QUERY {victim.thread_id()}")


def test_borrowing_times_out(maria_impatient):
    holders = [maria_impatient.connect() for _ in range(2)]
    for h in holders:
        run(h, "BEGIN")
    waiter = maria_impatient.connect()
    with pytest.raises(pymysql.err.MySQLError) as info:
        run(waiter, "SELECT 1")
    assert info.value.args[0] == 9501
    run(holders[0], "COMMIT")
    assert one(waiter, "SELECT 2") == 2
    run(holders[1], "COMMIT")


def answers_until_disconnect(connection, *queries):
    """Sends the queries in one write."""
    connection._sock.settimeout(10)
    connection._sock.sendall(b"".join((len(text) + 1).to_bytes(4, "little") + b"\3" + text for text in queries))
    return connection._rfile.read()


def test_a_query_pipelined_behind_a_timed_out_one_never_runs(maria_impatient):
    with maria_impatient.connect() as c, contextlib.ExitStack() as holders:
        for _ in range(2):
            run(holders.enter_context(maria_impatient.connect()), "BEGIN")
        assert answers_until_disconnect(c, b"BEGIN", b"SELECT 1").count(b"Timed-out") == 1


def test_a_query_pipelined_behind_a_lost_one_never_runs(maria):
    with maria.connect() as c, maria.primary.connect() as boss:
        def kill():
            sleeping = "SELECT MAX(id) FROM information_schema.processlist WHERE info = 'DO SLEEP(21)'"
            assert until(lambda: one(boss, sleeping), 10)
            run(boss, f"KILL {one(boss, sleeping)}")
        (killer := threading.Thread(target=kill)).start()
        assert b"follower" not in answers_until_disconnect(c, b"DO SLEEP(21)", b"SELECT 'follower'", b"DO 1")
        killer.join()


def test_mariadbs_client_library_shows_the_proxys_errors(maria_impatient):
    with once(maria_impatient.primary.is_sleeping, maria_impatient.primary.kill):
        result = maria_impatient.client("-e", "SELECT SLEEP(20)")
    assert "ERROR 1927 (08S01)" in result.stderr


@mariadb_only
def test_the_greeting_follows_a_server_that_has_changed(maria_impatient):
    maria = maria_impatient
    maria.primary.stop()
    maria.primary.start("--version=10.11.99-MariaDB", "--character-set-server=cp1251")

    def greeting():
        with contextlib.suppress(pymysql.MySQLError), maria.connect() as c:
            run(c, "DO 1")
            return c.server_version, c.server_language
    assert until(lambda: greeting() == ("10.11.99-MariaDB", 51), 20)


def test_a_killed_backend_is_an_error_not_a_disconnect(maria):
    c, boss = maria.connect(), maria.primary.connect()
    killing = once(maria.primary.is_sleeping, lambda: run(boss, f"KILL {backend(maria, c)}"))
    with killing, pytest.raises(pymysql.err.OperationalError):
        run(c, "SELECT SLEEP(20)")
    assert one(c, "SELECT 1") == 1
    t = maria.connect()
    run(t, "BEGIN")
    run(boss, f"KILL {backend(maria, t)}")
    with pytest.raises(pymysql.err.OperationalError):
        run(t, "SELECT 1")


def backend(maria, connection):
    return next(c["backend_pid"] for c in maria.show("clients") if c["client"] == str(connection.thread_id()))


def test_idle_clients_survive_a_restart(maria_pair):
    # The side effect of max_join_size has to be read back, which pins on MySQL.
    variable = "lock_wait_timeout" if IS_MYSQL else "max_join_size"
    clients = [maria_pair.connect() for _ in range(10)]
    for i, c in enumerate(clients):
        run(c, f"SET @n = {i}, {variable} = {i + 1000}")
    # A client is not idle until the proxy has read its variables back.
    assert maria_pair.none_borrowed()
    maria_pair.primary.stop()
    results = []
    thread = threading.Thread(target=lambda: results.append(one(clients[0], f"SELECT @@{variable}")))
    thread.start()
    time.sleep(1)
    assert results == []
    maria_pair.primary.start()
    thread.join(15)
    assert results == [1000]
    for i, c in enumerate(clients):
        assert (one(c, "SELECT @n"), one(c, f"SELECT @@{variable}")) == (i, i + 1000)


def test_the_replica_serves_reads_while_there_is_no_writer(maria_pair):
    reader = maria_pair.connect(port=maria_pair.reader_port, read_timeout=10)
    maria_pair.wait_for_replica()
    maria_pair.primary.stop(hard=True)
    await_role_checks(maria_pair.replica)
    assert one(reader, "SELECT @@read_only") == 1


def test_failover_to_the_replica(maria_pair):
    with maria_pair.connect() as c:
        run(c, "CREATE TABLE f (x int)")
    reader = maria_pair.connect(port=maria_pair.reader_port)
    assert one(reader, "SELECT @@read_only") == 1
    clients = [maria_pair.connect() for _ in range(5)]
    busy = maria_pair.connect()
    run(busy, "BEGIN", "INSERT INTO f VALUES (100)")
    maria_pair.wait_for_replica()
    maria_pair.primary.stop(hard=True)
    maria_pair.promote()
    for i, c in enumerate(clients):
        run(c, f"INSERT INTO f VALUES ({i})")
    assert one(clients[0], "SELECT COUNT(*) FROM f") == 5
    with pytest.raises(pymysql.err.OperationalError):
        run(busy, "COMMIT")


def test_a_writer_that_becomes_read_only_is_abandoned(maria_pair):
    c = maria_pair.connect()
    run(c, "CREATE TABLE g (x int)")
    maria_pair.wait_for_replica()
    maria_pair.primary.run("SET GLOBAL read_only=ON")
    maria_pair.promote()
    # Requests that reach the old writer meanwhile fail with the server's error, or as a lost connection if the proxy
    # learns of the new writer before the old one steps down. No data is lost or duplicated.
    deadline = time.time() + 30
    while True:
        try:
            run(c, "INSERT INTO g VALUES (1)")
            break
        except pymysql.err.OperationalError as error:
            assert error.args[0] in (1290, 1927) and time.time() < deadline
    with maria_pair.replica.connect(database="app") as direct:
        assert one(direct, "SELECT COUNT(*) FROM g") == 1


def test_a_pinned_client_does_not_stay_on_a_writer_that_has_stepped_down(maria_pair):
    with maria_pair.connect() as other:
        holder = maria_pair.connect()
        assert one(holder, "SELECT GET_LOCK('leader', 0)") == 1
        maria_pair.primary.run("SET GLOBAL read_only=ON")
        maria_pair.promote()
        assert until(lambda: logs_writer(maria_pair, maria_pair.replica), 30)
        assert until(lambda: maria_pair.reasons() == [], 10)
        assert one(other, "SELECT GET_LOCK('leader', 0)") == 1
    with pytest.raises(pymysql.err.OperationalError):
        run(holder, "SELECT 1")


def test_a_replica_without_read_only_does_not_replace_its_source(maria_pair):
    primary, replica = (f"      - {{host: 127.0.0.1, port: {server.port}}}\n" for server in maria_pair.servers)
    maria_pair.reconfigure(maria_pair.config.read_text().replace(primary + replica, replica + primary))
    assert until(lambda: len(maria_pair.show("targets")) == 2, 10)
    maria_pair.replica.run("SET GLOBAL read_only=OFF")
    assert until(lambda: "members=1" in (maria_pair.directory / "proxy.log").read_text().splitlines()[-1], 10)
    with maria_pair.connect() as c:
        assert one(c, "SELECT @@server_id") == 1
    maria_pair.primary.stop()
    await_role_checks(maria_pair.replica)
    assert not logs_writer(maria_pair, maria_pair.replica)
    maria_pair.promote()
    with maria_pair.connect() as c:
        assert one(c, "SELECT @@server_id") == 2


def test_a_former_writer_does_not_replace_a_promoted_one_that_has_been_idle(maria_pair):
    await_role_checks(maria_pair.replica, 1)
    maria_pair.primary.stop()
    maria_pair.promote()
    with maria_pair.connect() as c:
        assert one(c, "SELECT @@server_id") == 2
        maria_pair.primary.start()
        await_role_checks(maria_pair.primary, 2)
        assert one(c, "SELECT @@server_id") == 2


@mariadb_only
def test_a_source_that_returns_does_not_replace_a_writer_that_is_ahead(maria_pair):
    maria_pair.primary.stop()
    maria_pair.replica.run("SET GLOBAL read_only=OFF")
    with maria_pair.connect() as c:
        run(c, "CREATE TABLE later (n int)")
        maria_pair.primary.start()
        await_role_checks(maria_pair.primary, 2)
        assert one(c, "SELECT @@server_id") == 2


@pytest.mark.long
@mariadb_only
@pytest.mark.parametrize("has_third", [False, True])
def test_writers_in_a_ring_do_not_take_turns(maria_pair, has_third):
    last = maria_pair.replica
    if has_third:
        last = maria_pair.add_replica("third")
        last.run("STOP REPLICA", FOLLOW.format(maria_pair.replica.port), "START REPLICA")
        maria_pair.reconfigure(maria_pair.config.read_text().replace(
            "\n    listeners:", f"      - {{host: 127.0.0.1, port: {last.port}}}\n    listeners:"))
    maria_pair.primary.run("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos", FOLLOW.format(last.port), "START REPLICA")
    for server in maria_pair.servers:
        server.run("SET GLOBAL read_only=OFF")
    await_role_checks(maria_pair.replica, 2)
    with maria_pair.connect() as c, concurrent.futures.ThreadPoolExecutor() as pool:
        run(c, "CREATE TABLE ring (n int)", "SELECT GET_LOCK('pinned', 0)")
        checked = pool.submit(await_role_checks, maria_pair.replica)
        while not checked.done():
            run(c, "INSERT INTO ring VALUES (1)")
        checked.result()


@pytest.mark.long
def test_a_replica_that_broke_earlier_serves_no_reads_while_there_is_no_writer(maria_pair):
    maria_pair.replica.run("STOP REPLICA IO_THREAD")
    await_role_checks(maria_pair.replica, 8)
    maria_pair.primary.stop(hard=True)
    await_role_checks(maria_pair.replica)
    [replica] = [target for target in maria_pair.show("targets") if target["target"].endswith(f":{maria_pair.replica.port}")]
    assert float(replica["lag_seconds"]) > 30


def test_a_lag_that_the_health_check_may_not_read_is_reported(maria_pair):
    maria_pair.primary.run(f"REVOKE {MONITORING} ON *.* FROM monitor@'%'")
    maria_pair.wait_for_replica()
    maria_pair.replica.stop()
    maria_pair.replica.start("--read-only=ON")
    assert until(lambda: "cannot read a reader's lag" in (maria_pair.directory / "proxy.log").read_text(), 20)


def test_tls(maria_tls):
    with maria_tls.connect(ssl={"ca": str(maria_tls.directory / "cert.pem")}, host="localhost") as c:
        assert one(c, "SELECT LENGTH(REPEAT('x', 5000000))") == 5000000
        assert len(one(c, "SELECT REPEAT('x', 5000000)")) == 5000000
    with maria_tls.connect() as c:
        assert one(c, "SELECT 1") == 1
    for user in ["clear", "sha"]:
        with maria_tls.connect(user=user, ssl={"ca": str(maria_tls.directory / "cert.pem")}, host="localhost") as c:
            assert one(c, "SELECT CURRENT_USER()") == "app@%"
    config = maria_tls.config
    config.write_text(config.read_text().replace("tls: {cert", "require_tls: true, tls: {cert"))
    with pytest.raises(pymysql.err.OperationalError) as info:
        maria_tls.restart_proxy(patience=0, ssl_disabled=True)
    assert info.value.args[0] == 3159


def test_two_proxies_forward_kills(maria_peers):
    one_proxy, other_port = maria_peers
    c = one_proxy.connect()
    killer = one_proxy.connect(port=other_port)
    killing = once(one_proxy.primary.is_sleeping, lambda: run(killer, f"KILL QUERY {c.thread_id()}"))
    with killing, pytest.raises(pymysql.err.OperationalError) as info:
        run(c, SLOW)
    assert info.value.args[0] == 1317


def others_get_a_turn(maria, statement="SELECT SLEEP(0.01)", clients=6):
    """Clients with different flags, like those on different threads, share the pool's limit but not its backends."""
    done, served = threading.Event(), []

    def work():
        with maria.connect() as c:
            while not done.is_set():
                served.append(one(c, statement))

    with concurrent.futures.ThreadPoolExecutor(clients) as threads:
        workers = [threads.submit(work) for _ in range(clients)]
        try:
            for _ in range(5):
                served.clear()
                assert until(lambda: len(served) > 12, 10)
                with maria.connect(client_flag=FOUND_ROWS) as c:
                    assert one(c, "SELECT 1") == 1
        finally:
            done.set()
        for worker in workers:
            worker.result()


@pytest.mark.long
@pytest.mark.parametrize("pinned, flag", [(2, FOUND_ROWS), (3, FOUND_ROWS), (3, IGNORE_SPACE), (3, 0)])
def test_busy_clients_do_not_starve_those_with_other_flags(maria, pinned, flag):
    with contextlib.ExitStack() as stack:
        for n in range(pinned):
            assert one(stack.enter_context(maria.connect(client_flag=flag)), f"SELECT GET_LOCK('starve{n}', 0)") == 1
        others_get_a_turn(maria)
    assert maria.no_pins()


@pytest.mark.long
def test_long_transactions_do_not_starve_clients_with_the_same_flags(maria):
    with maria.connect(client_flag=FOUND_ROWS) as first, maria.connect(client_flag=FOUND_ROWS) as second:
        for c in first, second:
            run(c, "BEGIN")
            assert one(c, "SELECT 1") == 1
        others_get_a_turn(maria)
    assert maria.none_borrowed()


@pytest.mark.long
def test_clients_that_keep_causing_warnings_do_not_starve_those_with_other_flags(maria):
    """After a warning, a client keeps its backend for a while. Here the next statement always comes before that."""
    with contextlib.ExitStack() as stack:
        for n in range(3):
            assert one(stack.enter_context(maria.connect()), f"SELECT GET_LOCK('linger{n}', 0)") == 1
        others_get_a_turn(maria, "SELECT SLEEP(0.01) + CAST('1x' AS SIGNED)", clients=1)
    assert maria.no_pins()


@pytest.mark.long
def test_an_idle_backend_makes_room_for_other_flags_when_the_target_is_full(maria_impatient):
    maria = maria_impatient
    maria.config.write_text(maria.config.read_text().replace(
        "max_connections: 2, connection_borrow_timeout_seconds: 3",
        "target_max_connections: 2, connection_borrow_timeout_seconds: 10"))
    maria.restart_proxy()
    with maria.connect(user="boss", password="boss") as boss, maria.connect() as idle:
        assert one(boss, "SELECT GET_LOCK('full', 0)") == 1
        assert one(idle, "SELECT 1") == 1
        with maria.connect(client_flag=FOUND_ROWS) as c:
            assert one(c, "SELECT 1") == 1
