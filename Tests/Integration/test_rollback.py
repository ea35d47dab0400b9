# SPDX-License-Identifier: Apache-2.0
"""A zone's storage directory is restored from an older copy, so its nodes have forgotten what they acknowledged."""

import contextlib
import shutil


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
