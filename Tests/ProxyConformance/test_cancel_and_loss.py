# SPDX-License-Identifier: Apache-2.0
"""Cancel requests, queueing, lost backends, failover."""
import asyncio, concurrent.futures, contextlib, os, signal, socket, struct, threading, time

import asyncpg
import psycopg
import pytest

from proxied import once, until


def test_cancel_reaches_the_right_backend(cluster):
    bystander = cluster.connect()
    c = cluster.connect()
    with once(cluster.primary.is_sleeping, c.cancel), pytest.raises(psycopg.errors.QueryCanceled):
        c.execute("SELECT pg_sleep(20)")
    assert bystander.execute("SELECT 1").fetchone()[0] == 1
    assert c.execute("SELECT 2").fetchone()[0] == 2


def test_a_cancel_is_acknowledged_only_once_the_server_has_handled_it(cluster):
    """Otherwise it can hit the next statement. Only the postmaster is frozen, so cancel requests wait."""
    postmaster = int((cluster.primary.data / "postmaster.pid").read_text().split()[0])
    with cluster.connect(autocommit=False) as c:
        c.execute("SELECT 1")
        os.kill(postmaster, signal.SIGSTOP)
        threading.Timer(0.3, os.kill, [postmaster, signal.SIGCONT]).start()
        c.cancel_safe()
        c.execute("SELECT pg_sleep(0.6)")


def message(kind, body=b""):
    return kind + struct.pack("!I", len(body) + 4) + body


def execution(text):
    """Parse, Bind and Execute, without Sync."""
    return message(b"P", f"\0{text}\0".encode() + bytes(2)) + message(b"B", bytes(8)) + message(b"E", bytes(5))


INSERT = "INSERT INTO queued VALUES (1)"
EXTENDED = execution(INSERT) + message(b"S")


@pytest.mark.parametrize(
    "requests", [[message(b"Q", f"{INSERT}\0".encode())], [EXTENDED], [message(b"Q", b"BEGIN\0"), EXTENDED]],
    ids=["simple", "extended", "pipelined"])
def test_requests_that_are_cancelled_in_the_queue_never_run(cluster, requests):
    with cluster.connect(sslmode="disable") as c, socket.socket(fileno=os.dup(c.fileno())) as wire:
        c.execute("DROP TABLE IF EXISTS queued; CREATE TABLE queued (n int)")
        with contextlib.ExitStack() as holders:
            for _ in range(4):
                holders.enter_context(cluster.connect(autocommit=False)).execute("SELECT 1")
            wire.settimeout(10)
            wire.sendall(b"".join(requests))
            assert until(cluster.has_waiting_client, 10)
            c.cancel_safe()
            answers = wire.recv(4096)
        assert answers.count(b"C57014") == answers.count(message(b"Z", b"I")) == len(requests)
        assert c.execute("SELECT count(*) FROM queued").fetchone() == (0,)


def test_a_client_that_is_gone_borrows_nothing(cluster):
    """The proxy answers the Close itself, and finds out only then that the client has reset the connection."""
    c = cluster.connect(sslmode="disable")
    c.execute("SELECT 1")
    cluster.proxy.send_signal(signal.SIGSTOP)
    try:
        with socket.socket(fileno=os.dup(c.fileno())) as wire:
            wire.sendall(message(b"C", b"Sx\0") + message(b"Q", b"BEGIN\0"))
            wire.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        # Without a Terminate message.
        os.dup2(os.open(os.devnull, os.O_RDWR), c.fileno())
    finally:
        cluster.proxy.send_signal(signal.SIGCONT)
    with cluster.connect() as other:
        other.execute("SELECT 1")
    assert cluster.none_borrowed()


def test_a_backend_whose_statements_were_deallocated_is_replaced(cluster):
    with cluster.connect() as c:
        with c.transaction():
            c.execute("SELECT 41", prepare=True)
            c.execute("DO $$BEGIN EXECUTE 'DEALLOCATE ALL'; END$$")
        with contextlib.suppress(psycopg.errors.InvalidSqlStatementName):
            c.execute("SELECT 41", prepare=True)
        assert c.execute("SELECT 41", prepare=True).fetchone() == (41,)


def test_clients_queue_and_time_out(cluster):
    holders = [cluster.connect(autocommit=False) for _ in range(4)]
    for h in holders:
        h.execute("SELECT 1")
    waiter = cluster.connect()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answer = pool.submit(waiter.execute, "SELECT 5")
        assert until(cluster.has_waiting_client, 10) and not answer.done()
        holders[0].commit()
        assert answer.result().fetchone()[0] == 5
    for h in holders:
        h.rollback()
        h.close()


# The signal interrupts the sleep, which only keeps the statement from finishing first.
DIE = "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(1)"


def test_a_killed_backend_is_an_error_not_a_disconnect(cluster):
    c = cluster.connect()
    with pytest.raises(psycopg.Error) as info:
        c.execute(DIE)
    assert info.value.sqlstate == "57P01"
    assert c.execute("SELECT 1").fetchone()[0] == 1
    t = cluster.connect(autocommit=False)
    t.execute("SELECT 1")
    with pytest.raises(psycopg.Error) as info:
        t.execute(DIE)
    assert info.value.sqlstate == "57P01"


@pytest.mark.parametrize("is_pipelined", [False, True], ids=["simple", "pipelined"])
@pytest.mark.parametrize("last", ["SELECT 1", "COMMIT AND CHAIN", "ROLLBACK AND CHAIN"])
def test_losing_a_transaction_in_its_first_request_ends_the_session(cluster, is_pipelined, last):
    """pgjdbc sends BEGIN with the first statement. The later ones must not be able to commit without it."""
    with contextlib.closing(cluster.connect(sslmode="disable")) as c, socket.socket(fileno=os.dup(c.fileno())) as wire:
        wire.settimeout(10)
        if is_pipelined:
            wire.sendall(execution("BEGIN") + execution(DIE) + execution(last) + message(b"S"))
        else:
            wire.sendall(message(b"Q", f"BEGIN; {DIE}; {last}\0".encode()))
        assert b"SFATAL" in wire.makefile("rb").read()


@pytest.mark.parametrize("lost", [DIE, f"BEGIN; {DIE}; COMMIT", f"BEGIN; {DIE}; COMMIT AND NO CHAIN"],
                         ids=["statement", "transaction", "unchained"])
def test_losing_a_self_contained_request_keeps_the_session(cluster, lost):
    with cluster.connect() as c:
        with pytest.raises(psycopg.errors.SyntaxError):
            c.execute("BEGIN nonsense")
        with pytest.raises(psycopg.errors.AdminShutdown):
            c.execute(lost)
        assert c.execute("SELECT 1").fetchone() == (1,)


def test_idle_clients_survive_a_restart(failover_cluster):
    cluster = failover_cluster
    clients = [cluster.connect() for _ in range(10)]
    for i, c in enumerate(clients):
        c.execute(f"SET work_mem = '{i + 10}MB'")
        c.execute("SELECT %s::int", (i,), prepare=True)
    cluster.primary.stop()
    results = []
    def ask():
        results.append(clients[0].execute("SHOW work_mem").fetchone()[0])
    thread = threading.Thread(target=ask)
    thread.start()
    time.sleep(1)
    assert results == []
    cluster.primary.start()
    thread.join(15)
    assert results == ["10MB"]
    for i, c in enumerate(clients):
        assert c.execute("SHOW work_mem").fetchone()[0] == f"{i + 10}MB"
        assert c.execute("SELECT %s::int", (i,), prepare=True).fetchone()[0] == i


def test_failover_to_the_standby(failover_cluster):
    cluster = failover_cluster
    with cluster.connect() as c:
        c.execute("CREATE TABLE f (x int)")
    reader = cluster.connect(port=cluster.reader_port)
    assert reader.execute("SELECT pg_is_in_recovery()").fetchone()[0] is True
    assert until(lambda: reader.execute("SELECT to_regclass('f')").fetchone()[0], 10)
    clients = [cluster.connect() for _ in range(5)]
    cluster.primary.stop("immediate")
    cluster.standby.promote()
    for i, c in enumerate(clients):
        c.execute("INSERT INTO f VALUES (%s)", (i,))
    assert clients[0].execute("SELECT count(*) FROM f").fetchone()[0] == 5


def test_a_pinned_client_of_a_reader_endpoint_cannot_write_after_a_promotion(failover_cluster):
    cluster = failover_cluster
    reader = cluster.connect(port=cluster.reader_port)
    reader.execute("SELECT pg_advisory_lock(1)")
    cluster.primary.stop("immediate")
    cluster.standby.promote()
    with cluster.connect() as c:
        c.execute("CREATE TABLE f (x int)")
    with pytest.raises(psycopg.OperationalError):
        reader.execute("INSERT INTO f VALUES (1)")


def test_a_pinned_client_of_a_reader_endpoint_leaves_a_removed_standby(failover_cluster):
    cluster = failover_cluster
    reader = cluster.connect(port=cluster.reader_port)
    reader.execute("SELECT pg_advisory_lock(1)")
    with reader.transaction():
        target = f"      - {{host: 127.0.0.1, port: {cluster.standby.port}}}\n"
        cluster.reconfigure(cluster.config.read_text().replace(target, ""))
        # A transaction may outlast several of the pool's periodic checks.
        reader.execute("SELECT pg_sleep(2)")
    with cluster.standby.connect() as standby:
        assert until(lambda: not standby.execute("SELECT FROM pg_locks WHERE locktype = 'advisory'").rowcount, 20)
    cluster.standby.promote()
    with pytest.raises(psycopg.OperationalError):
        reader.execute("CREATE TABLE f (x int)")


def test_a_writer_that_was_down_during_the_promotion_stays_deposed(failover_cluster):
    cluster = failover_cluster
    cluster.primary.kill()
    cluster.standby.promote()
    with cluster.connect() as c:
        c.execute("CREATE TABLE promoted ()")
    cluster.standby.kill()
    assert until(lambda: not cluster.show("targets"), 20)
    cluster.primary.start()
    with cluster.primary.connect() as old:
        def asked():
            return old.execute(
                "SELECT max(query_start) FROM pg_stat_activity WHERE query LIKE '%in_recovery%' AND pid <> pg_backend_pid()"
            ).fetchone()[0]
        # The proxy has had one answer by the time it asks again.
        assert until(asked, 20)
        first = asked()
        assert until(lambda: asked() != first, 20)
    assert not cluster.show("targets")


def test_a_removed_writer_gets_no_more_requests(failover_cluster):
    cluster = failover_cluster
    with cluster.connect() as c, concurrent.futures.ThreadPoolExecutor() as pool:
        c.execute("SELECT 1")
        cluster.reconfigure(
            cluster.config.read_text().replace(f"      - {{host: 127.0.0.1, port: {cluster.primary.port}}}\n", ""))
        assert until(lambda: len(cluster.show("targets")) == 1, 20)
        port = pool.submit(c.execute, "SELECT inet_server_port()")
        assert until(lambda: port.done() or cluster.has_waiting_client(), 20)
        cluster.standby.promote()
        assert port.result().fetchone() == (cluster.standby.port,)


def test_waiting_clients_learn_that_the_last_reader_is_removed(failover_cluster):
    cluster = failover_cluster
    with cluster.connect(port=cluster.reader_port) as c, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.standby.stop("immediate")
        assert until(lambda: len(cluster.show("targets")) == 1, 20)
        read = pool.submit(c.execute, "SELECT 1")
        assert until(cluster.has_waiting_client, 20)
        cluster.reconfigure(
            cluster.config.read_text().replace(f"      - {{host: 127.0.0.1, port: {cluster.standby.port}}}\n", ""))
        with pytest.raises(psycopg.OperationalError, match="no reader among its targets"):
            read.result()


def sleeping(c, server):
    """Starts a long statement on `c`. Returns a function that waits for its error code."""
    text, outcome = "SELECT pg_sleep(100)", []

    def sleep():
        try:
            c.execute(text)
        except psycopg.OperationalError as error:
            outcome.append(error.sqlstate)
    thread = threading.Thread(target=sleep)
    thread.start()
    with server.connect() as direct:
        running = f"SELECT 1 FROM pg_stat_activity WHERE query = '{text}'"
        assert until(lambda: direct.execute(running).fetchone(), 10)

    def ended():
        thread.join(20)
        return outcome
    return ended


@pytest.mark.long
def test_a_lock_on_a_catalog_is_not_taken_for_a_dead_server(failover_cluster):
    """The health check's database has the lock, and other databases are not affected."""
    cluster = failover_cluster
    with cluster.connect(user="postgres", password="pw", dbname="postgres") as holder:
        # Longer than a target may be silent. The rewrite empties the other sessions' catalog caches.
        holder.execute("VACUUM FULL pg_proc")
        holder.execute("BEGIN; LOCK pg_proc; SELECT pg_sleep(8); COMMIT")
    assert "stopped responding" not in (cluster.directory / "proxy.log").read_text()


def test_a_frozen_server_keeps_nobody_waiting(failover_cluster):
    """A partitioned host closes no connections. The proxy abandons a reader after seconds, and a writer once there is
    another."""
    cluster = failover_cluster
    with cluster.connect() as c:
        c.execute("CREATE TABLE f (x int)")
    reader = cluster.connect(port=cluster.reader_port)
    assert until(lambda: reader.execute("SELECT to_regclass('f')").fetchone()[0], 10)
    idle, busy = [cluster.connect() for _ in range(3)], cluster.connect()
    for c in idle:
        c.execute("SET work_mem = '7MB'")

    reading = sleeping(reader, cluster.standby)
    late = threading.Thread(target=lambda: idle[0].execute("INSERT INTO f VALUES (0)"))
    for server in cluster.servers:
        server.freeze()
    try:
        assert reading() == ["08006"]
        late.start()
        # The request is not sent to an unresponsive writer.
        assert until(cluster.has_waiting_client, 5)
    finally:
        for server in cluster.servers:
            server.freeze(signal.SIGCONT)
    late.join(15)
    assert reader.execute("SELECT pg_is_in_recovery()").fetchone()[0] is True
    assert idle[1].execute("SELECT count(*) FROM f").fetchone()[0] == 1

    writing = sleeping(busy, cluster.primary)
    cluster.primary.freeze()
    try:
        cluster.standby.promote()
        for c in idle:
            c.execute("INSERT INTO f VALUES (1)")
            assert c.execute("SHOW work_mem").fetchone()[0] == "7MB"
        assert writing() == ["08006"]
        assert busy.execute("SELECT count(*) FROM f").fetchone()[0] == 4
    finally:
        cluster.primary.freeze(signal.SIGCONT)


def test_the_newest_writer_is_known_at_once(failover_cluster):
    """Two servers claim to be the writer, and the checkpoint that updates the promoted one's control file takes
    minutes."""
    cluster = failover_cluster
    with cluster.connect() as c:
        c.execute("CREATE TABLE f AS SELECT i, repeat('x', 500) FROM generate_series(1, 40000) i")
        position = c.execute("SELECT pg_current_wal_lsn()").fetchone()[0]
        with cluster.standby.connect() as standby:
            replayed = f"SELECT pg_last_wal_replay_lsn() >= '{position}'"
            assert until(lambda: standby.execute(replayed).fetchone()[0], 20)
        cluster.standby.promote()

        def port():
            try:
                return c.execute("SELECT inet_server_port()").fetchone()[0]
            except psycopg.errors.ConnectionFailure:
                return None  # in flight on the old writer when it was abandoned; the session continues
        assert until(lambda: port() == cluster.standby.port, 5), "the old writer still counts"
    with cluster.standby.connect() as direct:
        timeline = direct.execute("SELECT timeline_id FROM pg_control_checkpoint()").fetchone()[0]
    assert timeline == 1, "the checkpoint was too quick to show anything"
    cluster.standby.stop("immediate")
    assert until(lambda: not cluster.show("targets"), 5), "the old writer counts again"


def name_of_both_families():
    for name in ["localhost", "ip6-localhost", socket.gethostname()]:
        try:
            found = {info[4][0] for info in socket.getaddrinfo(name, 1, type=socket.SOCK_STREAM)}
        except OSError:
            continue
        if found >= {"127.0.0.1", "::1"}:
            return name
    return None


def test_a_target_whose_name_has_two_addresses(cluster):
    """The server listens at the second one only."""
    name = name_of_both_families()
    if not name:
        pytest.skip("no host name resolves to both 127.0.0.1 and ::1")
    text = cluster.config.read_text()
    try:
        cluster.reload_proxy(text.replace("- {host: 127.0.0.1, port", f"- {{host: {name}, port"))
        assert until(lambda: f"{name}:{cluster.primary.port}" in {row["target"] for row in cluster.show("targets")}, 10)
        with cluster.connect() as c:
            assert until(lambda: c.execute("SELECT 1").fetchone()[0] == 1, 10)
    finally:
        cluster.reconfigure(text)


@pytest.mark.parametrize("padding", [0, 256 << 10], ids=["short", "beyond the read-ahead"])
def test_a_waiting_query_can_be_cancelled(cluster, padding):
    holders = [cluster.connect(autocommit=False) for _ in range(4)]
    for h in holders:
        h.execute("SELECT 1")
    waiter = cluster.connect()
    with once(cluster.has_waiting_client, waiter.cancel), pytest.raises(psycopg.errors.QueryCanceled):
        waiter.execute("SELECT 1" + " " * padding)
    for h in holders:
        h.rollback()
        h.close()
    assert waiter.execute("SELECT 2").fetchone()[0] == 2


def test_a_client_that_leaves_in_mid_message_frees_its_backend(cluster):
    with cluster.connect() as c, socket.socket(fileno=os.dup(c.pgconn.socket)) as raw:
        c.execute("BEGIN; SELECT pg_advisory_xact_lock(4711)")
        raw.sendall(message(b"d", b"x" * 10_000)[:100])
        c.close()
    with cluster.connect() as other:
        assert until(lambda: other.execute("SELECT pg_try_advisory_xact_lock(4711)").fetchone()[0], 20)


def test_two_proxies_forward_cancels(peers):
    """The client is connected to the first proxy, and the cancel request arrives at the second."""
    cluster, port = peers

    async def go():
        c = await asyncpg.connect(cluster.url())
        key = c._protocol.backend_pid, c._protocol.backend_secret
        running = asyncio.ensure_future(c.execute("SELECT pg_sleep(30)"))
        while cluster.primary.connect().execute(
                "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(30)'").fetchone()[0] == 0:
            await asyncio.sleep(0.05)

        def cancel(pid, secret):
            with socket.create_connection(("127.0.0.1", port), timeout=10) as s:
                s.sendall(struct.pack("!iiii", 16, 80877102, pid, secret))
                s.recv(1)
        # A wrong secret does nothing.
        cancel(key[0], key[1] ^ 1)
        await asyncio.sleep(0.3)
        assert not running.done()
        cancel(*key)
        with pytest.raises(asyncpg.exceptions.QueryCanceledError):
            await asyncio.wait_for(running, 10)
        assert await c.fetchval("SELECT 1") == 1
        await c.close()
    asyncio.run(go())


@pytest.mark.parametrize("is_pipelined", [False, True])
def test_a_copy_that_fails_before_reading_does_not_shift_responses(cluster, is_pipelined):
    """A server ignores a Sync during COPY. For a view, it asks for data, fails, and then does answer the Sync."""
    requests = execution("COPY uncopyable FROM STDIN") + message(b"S")
    if is_pipelined:
        requests += message(b"c") + message(b"S") + message(b"Q", b"SELECT 'stray' FROM pg_sleep(1)\0")
    with contextlib.closing(cluster.connect(sslmode="disable")) as c, socket.socket(fileno=os.dup(c.fileno())) as wire:
        c.execute("CREATE OR REPLACE VIEW uncopyable AS SELECT 1 AS a")
        wire.settimeout(10)
        wire.sendall(requests)
        answers = b""
        while answers.count(message(b"Z", b"I")) < 1 + is_pipelined:
            piece = wire.recv(4096)
            assert piece, answers
            answers += piece
        assert b"C42809" in answers
        with cluster.connect() as other:
            assert other.execute("SELECT 'own'").fetchone() == ("own",)
        assert c.execute("SELECT 1").fetchone() == (1,)


def test_a_flush_with_a_body_does_not_reach_the_server(cluster):
    with contextlib.closing(cluster.connect(sslmode="disable")) as c, socket.socket(fileno=os.dup(c.fileno())) as wire:
        wire.settimeout(10)
        wire.sendall(message(b"Q", b"SELECT 1\0") + message(b"H", b"x"))
        assert b"SFATAL" in wire.makefile("rb").read()
    with cluster.connect() as other:
        assert other.execute("SELECT 'own'").fetchone() == ("own",)
