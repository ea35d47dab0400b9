# SPDX-License-Identifier: Apache-2.0
"""System calls fail at random during failovers. No acknowledged commit is lost, and the reader equals the writer."""

import time

import pytest

from harness.cluster import wait_all
from harness.failing_calls import FailingCalls, failing_fetches, needs_tracing
from harness.region import kill, until
from maria_bank import Bank, create
from maria_compare import compare


class FollowingBank(Bank):
    """Follows the writer, and accepts any error."""

    is_all_logged = False

    def url(self):
        return self.region.url

    def is_expected(self, error):
        return True


@pytest.mark.long
@needs_tracing
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_failing_calls_during_failovers(make_maria, layout, seed, rng, is_long):
    region = make_maria(layout=layout)
    region.up("--set", "log_bin=on")
    with region.connect() as connection:
        create(connection)
    region.command("instance", "add", "--cluster", "demo")
    cluster = wait_all(region, 2)

    def delay():
        time.sleep(rng.uniform(0.3, 3))

    def fail_over():
        region.command("failover", "demo", check=False)

    def kill_writer():
        kill(cluster["writer"]["pid"])

    def kill_reader():
        kill(cluster["readers"][0]["pid"])

    calls = FailingCalls(region, rng)
    bank = FollowingBank(region, seed, plain=2, xa=0, shapes=0)
    bank.start()
    try:
        for _ in range(15 if is_long else 6):
            bank.resume()
            bank.wait_for_commits(30)
            calls.during(delay, rng.choice([fail_over, kill_writer, kill_reader]))
            bank.wait_for_commits(30)
            bank.pause()
            cluster = wait_all(region, 2)
            bank.check()
            assert not compare(cluster["writer"]["url"], cluster["readers"][0]["url"], has_loose=False)
        assert calls.injected > 0
    finally:
        bank.stop()


@pytest.mark.long
@needs_tracing
def test_a_failed_fetch_of_the_binlog_does_not_end_recovery(make_maria):
    """Recovery would roll back the prepared transactions whose events it has not read."""
    region = make_maria()
    region.up("--prefetch-bytes", 0, "--set", "log_bin=on", "--set", "binlog_format=ROW")
    instance = region.directory / "instances/demo-1"
    with region.connect() as connection:
        connection.execute("CREATE DATABASE t")
        connection.execute("CREATE TABLE t.x (p TEXT)")
        name = connection.execute("SHOW MASTER STATUS")[0][0]
        connection.execute("INSERT INTO t.x SELECT REPEAT('x', 1000) FROM t.seq_1_to_4000")
    with failing_fetches(region, instance / "volume/mydata" / name):
        kill(region.process("storage"))
        until("the engine is stopped", lambda: "stopping the engine" in (instance / "engine/mariadb.log").read_text())
    with region.connect() as connection:
        assert connection.value("SELECT COUNT(*) FROM t.x") == "4000"
