# SPDX-License-Identifier: Apache-2.0
"""A zone's storage directory is restored from an older copy, so its nodes have forgotten what they acknowledged."""

import shutil


def test_a_restored_zone_cannot_undo_commits(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.down()
    storage = region.directory / "storage"
    shutil.copytree(storage / "storage-a", storage / "copy")

    region.up()
    with region.connect() as connection:
        region.fault("kill-az", "c")
        connection.execute("CREATE TABLE kept AS SELECT 42 AS answer")
    region.crash()
    # Only b has the commit now, and a file in the place of its journal keeps it from starting. The others are a quorum.
    shutil.rmtree(storage / "storage-a")
    (storage / "copy").rename(storage / "storage-a")
    (storage / "storage-b/journal").rename(storage / "away")
    (storage / "storage-b/journal").touch()
    region.command("up", "--detach", "--no-api", "--timeout", 5, check=False)
    assert region.cluster()["status"] != "available"
    region.wait_nodes("failed", ["a1", "a2"])
    assert "older copy (run `borealis volume replace a1`)" in region.command("status").stdout

    (storage / "storage-b/journal").unlink()
    (storage / "away").rename(storage / "storage-b/journal")
    region.wait_available()
    for node in "a1", "a2":
        region.command("volume", "replace", node)
    region.fault("kill-az", "b")
    with region.connect() as connection:
        assert connection.execute("UPDATE kept SET answer = answer + 1 RETURNING answer").fetchall() == [(43,)]
