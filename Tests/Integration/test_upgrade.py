# SPDX-License-Identifier: Apache-2.0
"""Major version upgrades: a cluster keeps every commit, and returns to its former version if anything goes wrong."""

import json

import psycopg
import pytest

from harness.bank import SETTINGS, Bank, create
from harness.cluster import verify, wait_all
from harness.region import Failed, kill, moment, until

ROWS = 200000
DIGEST = "SELECT count(*), sum(hashtext(body)) FROM big"


@pytest.fixture
def region(request, make_region, older, newer, tmp_path):
    """A region with both versions, whose supervisor tests can crash at chosen steps."""
    versions = f"{older.binaries}:{newer.binaries}"
    region = make_region(layout=getattr(request, "param", "compact"), arguments=["--no-api", "--pg-bin", versions])
    region.crash_file = tmp_path / "step"
    region.environment = {"BOREALIS_SUPERVISOR_CRASH": str(region.crash_file)}
    region.up(*SETTINGS, "--group-bytes", "16M", environment=region.environment)
    with region.connect() as connection:
        connection.execute(f"CREATE TABLE big AS SELECT i AS id, repeat(md5(i::text), 8) AS body FROM generate_series(1, {ROWS}) i")
        connection.execute("CREATE INDEX ON big (id)")
        region.digest = connection.execute(DIGEST).fetchone()
    return region


def check(region, version, url=None):
    """The instance runs this version, and has the data."""
    with psycopg.connect(url or region.url, autocommit=True) as connection:
        assert connection.info.server_version // 10000 == version.major
        assert connection.execute(DIGEST).fetchone() == region.digest


@pytest.mark.parametrize("region", ["compact", pytest.param("zones", marks=pytest.mark.long)], indirect=True)
def test_a_busy_cluster_is_upgraded_and_the_upgrade_undone(region, older, newer, seed):
    region.command("instance", "add")
    with region.connect() as connection:
        create(connection)
        connection.execute("ALTER SYSTEM SET work_mem = '7MB'")
        size, = connection.execute("SELECT pg_relation_size('big')").fetchone()
    bank = Bank(region, seed, plain=3, two_phase=0, tables=1, databases=0)
    try:
        bank.start()
        bank.wait_for_commits(100)
        region.command("upgrade", "--to", newer.major)
        assert region.cluster()["driver"]["logBytes"] < size, "the table was copied"
        bank.wait_for_commits(50)
        bank.pause()
        bank.check()
    finally:
        bank.stop()
    cluster = wait_all(region, 2)
    assert cluster["majorVersion"] == newer.major
    check(region, newer, cluster["readers"][0]["url"])
    # The linked files are in the volume, and not only in the cache.
    region.command("volume", "detach-cache")
    wait_all(region, 2)
    check(region, newer)
    with region.connect() as connection:
        assert connection.execute("SHOW work_mem").fetchone() == ("7MB",)
        connection.execute("CREATE EXTENSION IF NOT EXISTS amcheck")
        connection.execute("SELECT bt_index_check('big_id_idx', heapallindexed => true)")
        connection.execute("DELETE FROM big")
    verify(region, "demo")

    region.command("backtrack", "--undo")
    check(region, older)


def test_a_failed_upgrade_says_why_and_can_be_repeated(region, older, newer):
    for version, says in (older.major, "already has version"), (newer.major + 1, f"PostgreSQL {newer.major + 1} "):
        with pytest.raises(Failed, match=says):
            region.command("upgrade", "--to", version)
    with region.connect() as connection:
        connection.execute("BEGIN; PREPARE TRANSACTION 'undecided'")
    with pytest.raises(Failed, match="was not upgraded.*prepared transactions"):
        region.command("upgrade", "--to", newer.major)
    check(region, older)
    with region.connect() as connection:
        connection.execute("COMMIT PREPARED 'undecided'")
    region.command("upgrade", "--to", newer.major)
    check(region, newer)


@pytest.mark.long
@pytest.mark.parametrize("victim", ["storage", "supervisor"])
def test_an_interrupted_conversion_is_undone(region, older, newer, victim):
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    until("the conversion has begun", lambda: "converting" in region.cluster().get("reason", ""))
    kill(region.process(victim))
    if victim == "supervisor":
        until("the supervisor has exited", lambda: region.supervisor() is None)
        region.up()
    until("the upgrade has been undone", lambda: "interrupted" in region.cluster()["upgrade"].get("failure", ""))
    check(region, older, wait_all(region, 1)["writer"]["url"])


@pytest.mark.long
@pytest.mark.parametrize("step, is_upgraded", [("clone-made", False), ("backtrack-stopped", False), ("backtrack-decided", True)])
def test_a_supervisor_crash_before_the_conversion(region, older, newer, step, is_upgraded):
    region.crash_file.write_text(step)
    assert region.command("upgrade", "--to", newer.major, check=False).returncode != 0
    until(f"the supervisor has exited at {step}", lambda: region.supervisor() is None)
    region.up()
    region.connect().close()
    check(region, newer if is_upgraded else older)


@pytest.mark.long
def test_a_converted_volume_is_kept_by_a_writer_that_did_not_convert_it(region, newer):
    """Clients may have committed to it, although the metadata does not know yet that the upgrade is complete."""
    region.crash_file.write_text("volume-filled")
    region.command("upgrade", "--to", newer.major, "--timeout", 0)
    until("the supervisor has exited", lambda: region.supervisor() is None)
    for milestone in "upgrade-begun", "volume-filled":
        (region.directory / "instances/demo-1" / milestone).unlink()
    region.up()
    check(region, newer)


@pytest.mark.long
def test_backups_and_clones_keep_their_version(region, older, newer):
    def url(*command):
        return json.loads(region.command(*command, "--json").stdout)["url"]

    region.command("backup", "create", "before")
    then = moment()
    region.fault("kill-az", "c")
    region.command("upgrade", "--to", newer.major)
    region.heal()
    region.command("backup", "create", "after")
    check(region, older, url("backup", "restore", "old", "--snapshot", "before"))
    check(region, newer, url("backup", "restore", "new", "--snapshot", "after"))
    check(region, newer, url("clone", "twin", "--cluster", "demo"))
    region.command("backtrack", "--cluster", "demo", "--to", then)
    check(region, older)


@pytest.mark.long
def test_a_region_that_lacks_a_clusters_version_says_so(region, older, newer):
    if newer.binaries.startswith("/usr/lib/postgresql/"):
        pytest.skip("Debian's versions cannot be hidden")
    region.command("upgrade", "--to", newer.major)
    region.down()
    with pytest.raises(Failed, match=f"no usable PostgreSQL {newer.major} server"):
        region.up("--pg-bin", older.binaries)
    region.up()
    check(region, newer)
