# SPDX-License-Identifier: Apache-2.0
"""A zone's storage directory is restored from an older copy, so its nodes have forgotten what they acknowledged."""

import contextlib
import shutil
import subprocess

import pytest

from harness.commits import TABLE, Committer
from harness.region import until


@contextlib.contextmanager
def unable_to_start(region, *zones):
    """A file in the place of its journal makes a storage process exit."""
    journals = [region.directory / f"storage/storage-{zone}/journal" for zone in zones]
    for journal in journals:
        journal.rename(journal.with_suffix(".away"))
        journal.touch()
    yield
    for journal in journals:
        journal.unlink()
        journal.with_suffix(".away").rename(journal)


def test_a_restored_zone_cannot_undo_commits(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.down()
    storage = region.directory / "storage"
    shutil.copytree(storage / "storage-a", storage / "copy")

    # The zone starts well before its peers, which must still learn of its new generation before the first commit.
    with unable_to_start(region, "b", "c"):
        region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
    region.wait_nodes()
    with region.connect() as connection:
        region.fault("kill-az", "c")
        connection.execute("CREATE TABLE kept AS SELECT 42 AS answer")
    region.crash()
    shutil.rmtree(storage / "storage-a")
    (storage / "copy").rename(storage / "storage-a")
    # Only b has the commit now, and the others are a quorum.
    with unable_to_start(region, "b"):
        region.command("up", "--detach", "--no-api", "--timeout", 5, check=False)
        assert region.cluster(region.wait_nodes("failed", ["a1", "a2"]))["status"] != "available"
        assert "older copy (run `borealis volume replace a1`)" in region.command("status").stdout

    region.wait_available()
    for node in "a1", "a2":
        region.command("volume", "replace", node)
    region.fault("kill-az", "b")
    with region.connect() as connection:
        assert connection.execute("UPDATE kept SET answer = answer + 1 RETURNING answer").fetchall() == [(43,)]


@pytest.mark.long
def test_two_restored_zones_are_reported_with_a_way_out(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute(TABLE)
    region.down()
    storage, copy = region.directory / "storage", make_region().directory
    shutil.copytree(storage, copy)
    region.up()
    committer = Committer([region.url])
    committer.start()
    committer.wait(100)
    committer.stop()
    region.wait_caught_up()
    region.crash()
    for role in "storage-a", "storage-b":
        shutil.rmtree(storage / role)
        (copy / role).rename(storage / role)

    # The restored zones must hear of the third before they form a quorum of their own.
    for zone in "ab":
        with unable_to_start(region, "b" if zone == "a" else "a"):
            region.command("up", "--detach", "--no-api", "--timeout", 1, check=False)
            region.wait_nodes("failed", [f"{zone}1", f"{zone}2"])
            region.crash()
    region.command("up", "--detach", "--no-api", "--timeout", 1, check=False)
    region.wait_nodes("failed", ["a1", "a2", "b1", "b2"])
    remedy = "delete storage/storage-a/lineage"
    assert remedy in region.command("status").stdout
    assert remedy in region.command("volume", "replace", "b1", check=False).stderr

    region.crash()
    (storage / "storage-a/lineage").unlink()
    region.command("up", "--detach", "--no-api")
    assert "run `borealis volume replace b1`" in region.command("status").stdout
    for node in "b1", "b2":
        region.command("volume", "replace", node)
    region.fault("kill-az", "c")
    region.command("volume", "detach-cache")
    with region.connect() as connection:
        committer.check(connection)


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_a_node_on_another_disk_serves_no_discarded_history(make_region, tmp_path, layout):
    """The data directory is restored from a copy, but not the directory of a node that has its own."""
    region = make_region(layout=layout, arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT n, 'before' AS state FROM generate_series(1, 1000) n")
    region.command("volume", "replace", "a1", "--directory", tmp_path / "a3")
    region.down()
    subprocess.run(["cp", "-a", region.directory, tmp_path / "copy"], check=True)

    region.up()
    with region.connect() as connection:
        connection.execute("UPDATE kept SET state = 'discarded'")
        connection.execute("CHECKPOINT")
    region.command("backup", "create", "layered")
    region.down()
    shutil.rmtree(region.directory)
    (tmp_path / "copy").rename(region.directory)

    for _ in range(3):
        region.up()
        assert [node["id"] for node in region.status()["nodes"] if node["state"] == "failed"] == ["a3"]
        region.down()
    region.up()
    region.command("volume", "replace", "a3")
    until("the old node's directory is gone", lambda: not (tmp_path / "a3").exists(), 30)
    region.command("volume", "detach-cache")
    region.command("volume", "verify")
    with region.connect() as connection:
        assert connection.execute("SELECT DISTINCT state FROM kept").fetchall() == [("before",)]


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_a_lost_journal_file_is_reported_with_a_way_out(make_region, layout):
    region = make_region(layout=layout, arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 42 AS answer")
    region.crash()
    storage = region.directory / "storage" / ("storage" if layout == "compact" else "storage-a")
    newest = max(storage.glob("journal/journal-*"))
    aside = newest.rename(region.directory / "aside")

    region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
    status = region.wait("the loss is reported", lambda s: newest.name in (s["nodes"][0].get("reason") or ""))
    assert ("from backups" if layout == "compact" else "volume replace") in status["nodes"][0]["reason"]
    if layout == "compact":
        aside.rename(newest)
        region.wait_available()
    else:
        storage.rename(region.directory / "lost")
        region.wait_nodes()
        region.wait_available()
        for node in "a1", "a2":
            region.command("volume", "replace", node)
        region.fault("kill-az", "b")
    with region.connect() as connection:
        assert connection.execute("UPDATE kept SET answer = answer + 1 RETURNING answer").fetchall() == [(43,)]


@pytest.mark.long
@pytest.mark.parametrize("part", ["", "journal"], ids=["directories", "journals"])
def test_a_start_with_two_zones_swapped_destroys_nothing(make_region, part):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 42 AS answer")
    region.wait_caught_up()

    def swap():
        region.down()
        a, b = (region.directory / "storage" / f"storage-{zone}" / part for zone in "ab")
        aside = a.rename(region.directory / "aside")
        b.rename(a)
        aside.rename(b)
    swap()
    region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
    region.wait("both report it", lambda s: all("the journal of zone" in (n.get("reason") or "") for n in s["nodes"][:4]))
    swap()
    region.up()
    with region.connect() as connection:
        assert connection.execute("UPDATE kept SET answer = answer + 1 RETURNING answer").fetchall() == [(43,)]
    region.wait_nodes()
    region.command("volume", "verify")
    region.down()


@pytest.mark.long
def test_a_volume_without_its_log_is_not_called_sound(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.down()
    with open(max(region.directory.glob("storage/storage/journal/journal-*")), "r+b") as file:
        size = file.seek(0, 2)
        file.truncate(64 << 10)
        file.truncate(size)
    region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
    region.wait_nodes()
    assert "has the beginning of the volume" in region.command("volume", "verify", check=False).stderr
    region.down()

    shutil.rmtree(region.directory / "storage/storage")
    region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
    region.wait("no replacement is advised", lambda s: all("from backups" in (n.get("reason") or "") for n in s["nodes"]))
    region.down()


@pytest.mark.long
def test_two_lost_journal_files_leave_the_commits_of_the_third_zone(make_region):
    """Follows docs/operations/troubleshooting.md."""
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    a, b = (region.directory / "storage" / f"storage-{zone}" for zone in "ab")
    with region.connect() as connection:
        # Its log is not worth a layer yet, and keeps the older file from being recycled.
        region.command("clone", "idle")
        while len(list(a.glob("journal/journal-*"))) < 3:
            connection.execute(
                "DROP TABLE IF EXISTS t; CREATE TABLE t AS SELECT string_agg(md5(random()::text), '') "
                "FROM generate_series(1, 300000) i GROUP BY i / 20")
        connection.execute("CREATE TABLE kept AS SELECT 42 AS answer")
    region.wait_caught_up()
    region.crash()
    for storage in a, b:
        max(storage.glob("journal/journal-*")).unlink()

    region.command("up", "--detach", "--no-api", "--timeout", 3, check=False)
    region.wait("both report it", lambda s: all("are intact" in (node.get("reason") or "") for node in s["nodes"][:4]))
    (a / "journal-end").unlink()
    region.wait_available()
    b.rename(region.directory / "lost")
    region.wait_nodes()
    for node in "b1", "b2":
        region.command("volume", "replace", node)
    region.fault("kill-az", "c")
    with region.connect() as connection:
        assert connection.execute("UPDATE kept SET answer = answer + 1 RETURNING answer").fetchall() == [(43,)]
