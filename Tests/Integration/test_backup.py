# SPDX-License-Identifier: Apache-2.0
"""Backups: a cluster can be restored to a snapshot or any point in time, even if it or its whole region is gone."""

import concurrent.futures
import contextlib
import fcntl
import glob
import json
import os
import pathlib
import re
import shutil
import signal
import time
import urllib.parse

import psycopg
import pymysql
import pytest

from harness.cluster import remove
from harness.commits import TABLE, Committer
from harness.region import Failed, amcheck, children, is_alive, kill, moment, run_in_engine, timestamp, title, until


def restore(region, name, *arguments):
    """Returns the URL of the new cluster."""
    return json.loads(region.command("backup", "restore", name, *arguments, "--json").stdout)["url"]


def query(url, text):
    with psycopg.connect(url, connect_timeout=10) as connection:
        return connection.execute(text).fetchone()


def verify(region, *arguments):
    result = region.command("backup", "verify", *arguments, "--json", check=False)
    assert result.stdout, result.stderr
    volumes = json.loads(result.stdout)["volumes"]
    assert (result.returncode != 0) == any(volume["problems"] for volume in volumes)
    return volumes


def stop_in_io(pid):
    """Stops a process if it is in a system call on one of its descriptors, and otherwise lets it continue.

    Linux clears the parent-death signal when a process changes its ids. One that is stopped before it sets the signal
    again outlives its parent until it continues.
    """
    process = pathlib.Path(f"/proc/{pid}")
    kill(pid, signal.SIGSTOP)
    until("the process is stopped", lambda: "(stopped)" in (process / "status").read_text(), 30, pause=0.001)
    first = int((process / "syscall").read_text().split()[1], 16)
    if first > 2 and (process / f"fd/{first}").exists():
        return True
    kill(pid, signal.SIGCONT)
    return False


class TestPostgres:
    @pytest.fixture(scope="class")
    @staticmethod
    def region(make_region):
        # Small protection groups, so that there are several.
        region = make_region(arguments=["--no-api", "--group-bytes", "16M"])
        region.up()
        with region.connect() as connection:
            connection.execute("CREATE EXTENSION amcheck")
            connection.execute("CREATE TABLE big AS SELECT i AS id, md5(i::text) AS body FROM generate_series(1, 100000) i")
            connection.execute("CREATE INDEX ON big (body)")
            connection.execute("CREATE TABLE beat (id int PRIMARY KEY, at double precision)")
        return region

    @pytest.mark.long
    def test_odd_files_do_not_prevent_a_restore(self, region):
        """A read-only directory, a link that has come to point out of the volume, an unreadable last file, and a
        path that a rename has made long."""
        with region.connect() as connection:
            run_in_engine(
                connection, "mkdir -p a/b closed && echo kept >closed/file && chmod 500 closed"
                " && ln -s ../../../x a/b/link && mv a/b b && touch ../zzz && chmod 0 ../zzz")
            deep = "/".join(3 * [250 * "d"])
            run_in_engine(connection, f"mkdir -p x/{deep} y/{deep} && mv x y/{deep}/")
            connection.execute("CHECKPOINT")
        region.command("backup", "create", "odd", "--cluster", "demo")
        assert query(restore(region, "odd", "--snapshot", "odd"), "SELECT pg_read_file('closed/file')") == ("kept\n",)
        remove(region, "odd")
        region.command("backup", "delete", "odd")

    def test_snapshot(self, region):
        """A snapshot has everything acknowledged before it was requested, and nothing from after it completed."""
        before = query(region.url, "SELECT count(*), sum(hashtext(body)) FROM big")
        with region.connect() as connection:
            connection.execute("SELECT pg_create_physical_replication_slot('consumer', true)")
            region.command("backup", "create", "first")
            connection.execute("SELECT pg_drop_replication_slot('consumer')")
            connection.execute("DELETE FROM big WHERE id % 2 = 0")
            connection.execute("VACUUM FULL big")
        url = restore(region, "old", "--snapshot", "first")
        assert query(url, "SELECT count(*), sum(hashtext(body)) FROM big") == before
        amcheck(url)
        # A replication slot would retain WAL that nothing consumes.
        assert query(url, "SELECT count(*) FROM pg_replication_slots") == (0,)
        # It is a cluster like any other.
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute("INSERT INTO big VALUES (0, '')")
        assert query(region.url, "SELECT count(*) FROM big") == (50000,)

    def test_point_in_time_restore(self, region, rng):
        """Nothing after the restore time is present, and at most the last second before it is missing."""
        beats = []
        with region.connect() as connection:
            end = time.time() + 6
            while (now := time.time()) < end:
                connection.execute("INSERT INTO beat VALUES (%s, %s)", (len(beats), now))
                beats.append((now, time.time()))
            # When the cluster was idle, nothing may be missing.
            rest = time.time() + 2
            time.sleep(3)
            connection.execute("DROP TABLE beat")
        moments = [(f"moment-{i}", rng.uniform(beats[0][1] + 1, beats[-1][0])) for i in range(2)]
        for name, target in [*moments, ("rest", rest)]:
            url = restore(region, name, "--cluster", "demo", "--time", timestamp(target))
            (last,) = query(url, "SELECT max(id) FROM beat")
            assert beats[last][0] <= target + 0.001
            missing = [began for began, ended in beats[last + 1:] if ended < target]
            assert not missing or name != "rest" and target - missing[0] < 1.1
            region.command("instance", "remove", f"{name}-1", check=False)

    def test_password(self, region):
        """The restored cluster accepts the advertised password, even if the administrator had a different password or
        name at backup time."""
        with region.connect() as connection:
            connection.execute("CREATE ROLE helper SUPERUSER LOGIN PASSWORD 'helper'")
        parts = urllib.parse.urlsplit(region.url)
        helper = region.url.replace(f"{parts.username}:{parts.password}", "helper:helper")
        with psycopg.connect(helper, autocommit=True) as connection:
            connection.execute("ALTER ROLE postgres PASSWORD 'another' VALID UNTIL '2000-01-01'")
            region.command("backup", "create", "another-password")
            connection.execute("ALTER ROLE postgres RENAME TO former")
            region.command("backup", "create", "another-name")
            connection.execute("ALTER ROLE former RENAME TO postgres")
            connection.execute(f"ALTER ROLE postgres PASSWORD '{parts.password}' VALID UNTIL 'infinity'")
        for snapshot in ["another-password", "another-name"]:
            url = restore(region, f"with-{snapshot}", "--snapshot", snapshot)
            assert query(url, "SELECT current_user, rolsuper FROM pg_roles WHERE rolname = current_user") == ("postgres", True)

    @pytest.mark.long
    def test_a_killed_restore(self, region):
        """The process that writes the files dies with the storage process, and no engine may write to its ring. The
        restore still completes."""
        region.command("backup", "create", "kept")
        log = region.directory / "instances/resumed-1/restore.log"
        storage = region.process("storage")

        def writing():
            if log.exists() and "written" in log.read_text():
                return next((pid for pid in children(storage) if " fill " in title(pid)), None)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            restored = pool.submit(restore, region, "resumed", "--snapshot", "kept")
            filling = until("files are written", writing, pause=0.005)
            until("the process is stopped outside an ID switch", lambda: stop_in_io(filling), 30, pause=0.001)
            rings = set(re.findall(r"/dev/shm/borealis-\S+", pathlib.Path(f"/proc/{filling}/maps").read_text()))
            assert [os.stat(ring).st_uid for ring in rings] == [os.getuid()]
            kill(storage)
            until("the process has exited", lambda: not is_alive(filling), 30)
            amcheck(restored.result())

    def test_refusals(self, region):
        for line, says in [
            (["create", "first"], "snapshot first already exists"),
            (["create", "No"], "invalid snapshot name"),
            (["restore", "demo", "--snapshot", "first"], "cluster demo already exists"),
            (["restore", "x", "--snapshot", "none"], "there is no snapshot none"),
            (["restore", "x", "--cluster", "none"], "there are no backups of none"),
            (["restore", "x", "--cluster", "demo", "--time", "2999-01-01T00:00:00Z"], "in the future"),
            (["restore", "x", "--cluster", "demo", "--time", "2020-01-01T00:00:00Z"], "cannot be restored"),
            (["delete", "none"], "there is no snapshot none"),
        ]:
            with pytest.raises(Failed, match=says):
                region.command("backup", *line)


@pytest.mark.long
def test_a_snapshot_and_a_clone_after_all_zones_restart_under_the_writer(make_region):
    """The nodes forget that an idle group's last part is durable, and no takeover tells them."""
    region = make_region(layout="zones", arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE big AS SELECT i, md5(i::text) FROM generate_series(1, 500000) i")
        connection.execute("CHECKPOINT")
        for zone in "abc":
            region.command("fault", "kill-az", zone)
        region.command("fault", "heal")
        connection.execute("INSERT INTO big VALUES (0)")
    region.command("backup", "create", "after")
    region.command("clone", "cloned", "--cluster", "demo")
    assert query(restore(region, "restored", "--snapshot", "after"), "SELECT count(*) FROM big") == (500001,)


@pytest.mark.long
def test_down_waits_for_a_snapshot_or_names_it(make_region, tmp_path):
    region = make_region(arguments=["--no-api"])
    region.up("--backups", tmp_path / "backups")
    with region.connect() as connection:
        connection.execute("CREATE TABLE big AS SELECT i, md5(i::text) FROM generate_series(1, 500000) i")
    region.command("backup", "create", "late", "--timeout", 0)
    assert "incomplete" not in region.down().stderr
    region.up()
    assert [s["name"] for s in json.loads(region.command("backup", "list", "--json").stdout)["snapshots"]] == ["late"]
    (tmp_path / "backups").rename(tmp_path / "away")
    assert region.perform("ensureSnapshot", snapshot="failed", cluster="demo")
    assert "the snapshot failed is incomplete" in region.down().stderr


@pytest.mark.long
def test_without_a_retention_period(make_region):
    """Only snapshots and the data that they need are kept. A snapshot can be recreated even if there have been no
    writes since."""
    region = make_region(arguments=["--no-api"])
    region.up()
    backups = region.directory / "backups"
    for _ in range(2):
        region.command("backup", "create", "first")
        assert list(backups.glob("vol-*/points/*"))
        region.command("backup", "delete", "first")
        until("the backup data is gone", lambda: not list(backups.glob("vol-*")))


@pytest.mark.long
def test_without_a_retention_period_a_failed_snapshot_leaves_nothing(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    volume = region.directory / "backups" / region.cluster()["volume"]
    # A link to nowhere can be listed as empty, but not written into.
    volume.mkdir(parents=True)
    (volume / "points").symlink_to("nowhere")
    assert region.perform("ensureSnapshot", snapshot="failed", cluster="demo")
    region.wait_logged("region", "a backup failed")
    assert list(volume.glob("g*/*"))
    region.command("backup", "delete", "failed")
    until("the uploads are gone", lambda: not glob.glob(f"{volume}/g*/*"))


@pytest.mark.long
def test_a_clock_that_was_set_back(make_region):
    """The newest backup's timestamp is now in the future, but the backup lacks the changes made since."""
    region = make_region(arguments=["--no-api"])
    region.up("--backup-days", 1)
    region.command("backup", "create", "before")
    region.down()
    # Only the backups of a volume from an older version can be edited.
    with region.metadata() as metadata:
        metadata.execute("UPDATE volume SET hasUnsignedBackups = 1")
    for file in (region.directory / "backups").glob("vol-*/points/*.json"):
        point = json.loads(file.read_text())
        del point["crc32c"], point["hmac"]
        file.write_text(json.dumps({**point, "time": point["time"] + 7200 * 10**6}))
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE later AS SELECT 1")
    # Up to a second before the restore time may be missing.
    time.sleep(2.1)
    assert query(restore(region, "back", "--cluster", "demo", "--time", timestamp(time.time())), "TABLE later") == (1,)


@pytest.mark.long("mount")
@pytest.mark.parametrize("way", ["snapshot", "mount"])
def test_a_crash_with_no_subsequent_writer(make_region, way):
    """As when the last instance was being removed: nobody has told the nodes that the last commits are durable."""
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute(TABLE)
    committer = Committer([region.url], pause=0)
    committer.start()
    committer.wait(50)
    region.crash()
    committer.stop()
    with region.metadata() as database:
        database.execute("UPDATE instance SET isRunning = 0")
    region.command("up", "--detach", "--no-api")
    with contextlib.ExitStack() as stack:
        if way == "snapshot":
            region.command("backup", "create", "last")
        url = restore(region, "back", "--snapshot", "last") if way == "snapshot" else stack.enter_context(region.opened())
        with psycopg.connect(url) as connection:
            assert set(committer.acknowledged) <= set(Committer.numbers(connection))


@pytest.mark.long
def test_older_metadata(make_region, tmp_path):
    """Clusters missing from older metadata keep their backups. A cluster that is removed loses them."""
    region = make_region(arguments=["--no-api"])
    region.up()
    region.down()
    shutil.copy(region.directory / "metadata.sqlite", tmp_path)
    region.up()

    def backed_up():
        report = json.loads(region.command("backup", "list", "--json").stdout)
        return {cluster["cluster"] for cluster in report["clusters"] if cluster["latest"]}

    def make(name):
        restore(region, name, "--cluster", "demo")
        line = ["backup", "create", "passing", "--cluster", name]
        # The supervisor hears of its creation a moment later.
        until("there is a snapshot", lambda: region.command(*line, check=False).returncode == 0)
        region.command("backup", "delete", "passing")
        assert name in backed_up()

    def remove(name):
        def is_gone():
            region.perform("removeInstance", instance=f"{name}-1")
            return region.perform("removeCluster", cluster=name)
        until(f"{name} is gone", is_gone)
        until(f"the backups of {name} are gone", lambda: name not in backed_up())
    make("kept")
    region.down()
    for file in region.directory.glob("metadata.sqlite*"):
        file.unlink()
    shutil.copy(tmp_path / "metadata.sqlite", region.directory)
    assert "older than its copies" in region.up(check=False).stderr
    for copy in region.directory.glob("storage/*/metadata.sqlite"):
        copy.unlink()
    region.up()
    make("removed")
    # By then, the cleanup of old backups has examined all of them.
    remove("removed")
    assert "kept" in backed_up()


@pytest.mark.long
def test_a_region_that_was_recovered_with_an_old_key_ring_gets_the_newest(make_region, tmp_path):
    lost, region = [make_region(arguments=["--no-api", "--backups", tmp_path / "store"]) for _ in range(2)]
    newest = lost.directory / "keys/keyring.json"
    lost.up()
    old = shutil.copy(newest, tmp_path)
    lost.command("volume", "rotate-key")
    lost.command("backup", "create", "last")
    lost.down()
    region.up("--keyring", old)
    assert "version 2" in region.command("backup", "restore", "back", "--snapshot", "last", check=False).stderr
    # A rotation would make a second, different version 2.
    assert "lacks version 2" in region.command("volume", "rotate-key", check=False).stderr
    region.down()
    refusal = region.command("up", "--detach", "--keyring", newest, check=False).stderr
    remedy = re.search(r"copy (\S+) over (\S+),", refusal)
    assert remedy, refusal
    shutil.copy(*remedy.groups())
    region.up("--keyring", newest)
    assert query(restore(region, "back", "--snapshot", "last"), "SELECT 1") == (1,)


def connect(url):
    parts = urllib.parse.urlsplit(url)
    return pymysql.connect(
        host=parts.hostname, port=parts.port, user=parts.username, password=urllib.parse.unquote(parts.password),
        autocommit=True, connect_timeout=10)


@pytest.mark.long
@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_backtrack_from_a_backup(make_region, layout):
    """If the storage nodes no longer have the data, the cluster is restored in place from its backups."""
    region = make_region(layout=layout, arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "before")
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
        time.sleep(1.1)
        then = timestamp(time.time())
        connection.execute("DROP TABLE kept")
    region.command("backup", "create", "after")
    region.command("backtrack", "--cluster", "demo", "--to", then)
    # Simulate a day passing, after which the nodes release the cluster's old data.
    with region.metadata() as metadata:
        metadata.execute("UPDATE volume SET isRemoved = 1 WHERE id IN (SELECT volume FROM backtrack)")
    with region.connect() as connection:
        connection.execute("INSERT INTO kept VALUES (2)")
        # If the backup is incomplete, the cluster keeps running.
        layers = list(region.directory.glob("backups/vol-*/g*/layer-*"))
        for layer in layers:
            layer.rename(layer.with_name(f"away-{layer.name}"))
        with pytest.raises(Failed, match="is missing objects"):
            region.command("backtrack", "--cluster", "demo", "--to", then)
        assert connection.execute("SELECT count(*) FROM kept").fetchone() == (2,)
        for layer in layers:
            layer.with_name(f"away-{layer.name}").rename(layer)
    region.command("backtrack", "--cluster", "demo", "--to", then)
    assert query(region.url, "SELECT count(*) FROM kept") == (1,)
    assert (region.directory / "instances/demo-1/restore.log").exists()
    amcheck(region.url)
    # A new cluster gets the same data, and the current password.
    assert region.perform("setPassword", cluster="demo", password="replaced")
    url = restore(region, "then", "--cluster", "demo", "--time", then)
    assert ":replaced@" in url and query(url, "SELECT n FROM kept") == (1,)


@pytest.mark.long
def test_times_before_a_backtrack_stay_in_the_window(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--backup-days", 1)

    def earliest(name="demo"):
        clusters = json.loads(region.command("backup", "list", "--json").stdout)["clusters"]
        return next(cluster for cluster in clusters if cluster["cluster"] == name).get("backtrackFrom")
    before = until("the window is known", earliest)
    region.command("backtrack", "--cluster", "demo", "--to", moment())
    # Each takeover skips many LSNs, so these use up the GiB of history that the nodes keep.
    end = region.cluster()["vdl"] + (1400 << 20)
    while region.cluster()["vdl"] < end:
        region.command("volume", "detach-cache")
    region.command("backup", "create", "after")
    assert until("the window is known", earliest) <= before
    # A clone's history begins with it, not with its first backup, however long its source's log is.
    region.command("clone", "twin", "--cluster", "demo")
    with region.metadata() as metadata:
        [since] = metadata.execute("SELECT since FROM cluster WHERE id = 'twin'").fetchone()
    assert until("the clone's window is known", lambda: earliest("twin")) == since / 1e6


@pytest.mark.long
def test_a_snapshot_of_a_cluster_that_lost_its_instance_during_a_backtrack(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
    region.command("backtrack", "--cluster", "demo", "--to", moment(), "--timeout", 0)
    until(
        "the instance is gone",
        lambda: region.perform("removeInstance", instance="demo-1") and not region.cluster()["instances"])
    assert query(restore(region, "named", "--cluster", "demo"), "SELECT n FROM kept") == (1,)
    region.command("backup", "create", "final")
    remove(region, "demo")
    assert query(restore(region, "back", "--snapshot", "final"), "SELECT n FROM kept") == (1,)


@pytest.mark.long
def test_a_cluster_removed_during_a_backtrack_gets_a_last_backup(make_region):
    region = make_region(arguments=["--no-api"])
    region.up("--backup-days", 1)
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1 AS n")
    region.command("backtrack", "--cluster", "demo", "--to", moment(), "--timeout", 0)
    until(
        "the instance is gone",
        lambda: region.perform("removeInstance", instance="demo-1") and not region.cluster()["instances"])
    until("there is a last backup", lambda: region.perform("retainBackups", cluster="demo"))
    # The control plane takes the retained window from this report.
    (report,) = json.loads(region.command("backup", "list", "--json").stdout)["clusters"]
    assert report["isLive"] and report["latest"]
    assert region.perform("removeCluster", cluster="demo", keepsBackups=True)
    assert query(restore(region, "back", "--cluster", report["volume"]), "SELECT n FROM kept") == (1,)


@pytest.mark.long
def test_a_snapshot_passes_over_damaged_copies(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT generate_series(1, 1000)")
    for node in ["a1", "a2", "b1"]:
        region.fault("corrupt", node, "--blocks", 5)
    region.command("backup", "create", "sound")
    assert query(restore(region, "again", "--snapshot", "sound"), "SELECT count(*) FROM kept") == (1000,)


@pytest.mark.long
def test_a_check_for_lost_objects_that_fails_is_reported(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "kept")
    region.down()
    (region.directory / "backups/snapshots/kept.json").write_text("{")
    region.up()
    region.wait("the failure is reported", lambda status: "kept" in status.get("backupCleanupTrouble", ""))
    assert "BackupCleanupFailed 1" in region.command("status", "--metrics").stdout


@pytest.mark.long
def test_lost_objects_are_reported_and_uploaded_again(make_region):
    region = make_region(arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT generate_series(1, 1000) n")
    region.command("backup", "create", "damaged")
    groups = list(region.directory.glob("backups/vol-*/g*"))
    assert len(groups) > 1
    for group in groups:
        min(group.glob("layer-*")).unlink()
    with region.connect() as connection:
        connection.execute("INSERT INTO kept VALUES (0)")
    region.command("backup", "create", "whole")
    assert query(restore(region, "whole", "--snapshot", "whole"), "SELECT count(*) FROM kept") == (1001,)

    # Each deletion starts a cleanup.
    region.command("backup", "delete", "whole")
    until("the loss is reported", lambda: "/layer-" in (region.cluster().get("backupDamage") or ""), 60)
    region.command("backup", "delete", "damaged")
    until("nothing that is left is damaged", lambda: not region.cluster().get("backupDamage"), 60)


@pytest.mark.long
def test_a_restore_that_keeps_failing_ends_at_its_timeout(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "damaged")
    layer = max(region.directory.glob("backups/vol-*/g*/layer-*"), key=lambda path: path.stat().st_size)
    layer.write_bytes(bytes(layer.stat().st_size))
    with pytest.raises(Failed, match="has made no progress"):
        region.command("backup", "restore", "copy", "--snapshot", "damaged", "--timeout", 8, timeout=90)
    assert f"{layer.parent.name}/{layer.name} is damaged" in (region.directory / "logs/storage.log").read_text()


@pytest.mark.long
def test_a_restore_downloads_one_protection_group_at_a_time(make_region):
    region = make_region(arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    append = "dd if=/dev/urandom bs=1M count=100 oflag=append conv=notrunc,fsync of="
    facts = "SELECT md5(pg_read_binary_file('large')), pg_read_file('mode')"
    with region.connect() as connection:
        # The end of the file goes to the groups that the other one has left, which precede those of its beginning.
        run_in_engine(connection, f"{append}gone && {append}large && rm gone && {append}large && chmod 400 large")
        run_in_engine(connection, "stat -c %a large >mode && sync mode")
        expected = connection.execute(facts).fetchone()
    region.command("backup", "create", "large")
    region.command("backup", "restore", "copy", "--snapshot", "large", "--timeout", 0)
    staged = []

    def url():
        with contextlib.suppress(FileNotFoundError):
            staged.append(sum(path.stat().st_size for path in region.directory.glob("instances/copy-1/restore/**/*")))
        return next((c["writer"]["url"] for c in region.status()["clusters"] if c["id"] == "copy" and c["status"] == "available"), None)
    with psycopg.connect(until("it is restored", url)) as connection:
        run_in_engine(connection, "stat -c %a large >mode")
        assert connection.execute(facts).fetchone() == expected
    assert 0 < max(staged) < 150 << 20
    region.down()


@pytest.mark.long
def test_a_restore_spreads_a_large_file_over_protection_groups(make_region):
    region = make_region(arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    with region.connect() as connection:
        run_in_engine(connection, "dd if=/dev/urandom of=large bs=1M count=400 conv=fsync")
    region.command("backup", "create", "large")
    restore(region, "large", "--snapshot", "large")
    # A backup shows the size of each group.
    region.command("backup", "create", "again", "--cluster", "large")
    for point in region.directory.glob("backups/vol-*/points/*.json"):
        assert max(group["bytes"] for group in json.loads(point.read_text())["groups"]) < 200 << 20
    region.down()


def test_a_snapshot_that_was_changed_in_the_store_is_not_restored(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "kept")
    file = region.directory / "backups/snapshots/kept.json"
    shutil.copy(file, file.with_name("other.json"))
    result = region.command("backup", "restore", "copy", "--snapshot", "other", check=False)
    assert "changed in the store" in result.stderr
    intact, unknown = verify(region)
    assert intact["problems"] == {} and "other.json is damaged" in unknown["problems"]["snapshots/other.json"]
    file.with_name("other.json").unlink()

    snapshot = json.loads(file.read_text())
    del snapshot["crc32c"], snapshot["hmac"]
    note = snapshot["cluster"]
    harmful = {**note, "settings": {**note["settings"], "archive_mode": "on", "archive_command": "true"}}
    for change in ({"cluster": harmful}, {"cluster": {**harmful, "isSealed": None}}, {"moment": snapshot["time"] - 1},
                   {"cluster": {**note, "isSigned": None}}):
        file.write_text(json.dumps({**snapshot, **change}))
        result = region.command("backup", "restore", "copy", "--snapshot", "kept", check=False)
        assert "changed in the store" in result.stderr
        assert verify(region)[0]["affectedSnapshots"] == ["kept"]
    assert [cluster["id"] for cluster in region.status()["clusters"]] == ["demo"]


@pytest.mark.long
def test_an_old_restore_point_does_not_pass_for_a_later_one(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "old")
    later = moment()
    region.down()
    file = max(region.directory.glob("backups/vol-*/points/*.json"))
    point = json.loads(file.read_text())
    del point["crc32c"], point["hmac"]
    file.write_text(json.dumps({**point, "time": int(time.time() * 10**6)}))
    region.up()
    result = region.command("backup", "restore", "copy", "--cluster", "demo", "--time", later, check=False)
    assert f"{file.name} is damaged: it was changed in the store" in result.stderr
    assert [cluster["id"] for cluster in region.status()["clusters"]] == ["demo"]
    assert verify(region)[0]["isLatestAffected"]


@pytest.mark.long
def test_no_row_is_in_plaintext_on_the_storage_nodes_or_in_the_backups(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    # Random, so that compression does not hide them.
    words = [os.urandom(8).hex() for _ in range(10)]
    with region.connect() as connection:
        connection.execute("CREATE TABLE words (word text)")
        connection.execute("INSERT INTO words SELECT unnest(%s::text[])", [words])
    region.command("backup", "create", "kept")

    def has_words(pattern):
        contents = [path.read_bytes() for path in region.directory.glob(pattern) if path.is_file()]
        assert contents, pattern
        return any(word.encode() in content for content in contents for word in words)
    assert has_words("instances/demo-1/volume/pgdata/pg_wal/0*")
    region.down()
    for pattern in ["storage/*/journal/journal-*", "storage/**/layer-*", "backups/**/layer-*"]:
        assert not has_words(pattern), pattern


@pytest.mark.long
def test_verify_reports_restore_points_whose_cluster_document_is_lost(make_region):
    region = make_region(arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "only")
    region.down()
    store = region.directory / "backups"
    (store / "snapshots/only.json").unlink()
    [document] = store.glob("clusters/*.json")
    document.unlink()
    [volume] = verify(region, "--backups", store)
    assert (volume["problems"], volume["isLatestAffected"]) == ({f"clusters/{document.name}": "missing"}, True)


@pytest.mark.long
def test_verify_finds_damage_inside_a_layer(make_region, tmp_path):
    region = make_region(arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    assert "there are no backups" in region.command("backup", "verify", check=False).stderr
    region.command("backup", "create", "old")
    store = region.directory / "backups"
    sizes = {layer: layer.stat().st_size for layer in store.glob("vol-*/g*/layer-*")}
    [volume] = verify(region)
    assert (volume["bytes"], volume["problems"]) == (sum(sizes.values()), {})
    assert "no backups of other" in region.command("backup", "verify", "--cluster", "other", check=False).stderr

    def findings(*arguments):
        [volume] = verify(region, *arguments)
        return [store / name for name in volume["problems"]], volume["affectedSnapshots"], volume["isLatestAffected"]

    layer = max(sizes, key=sizes.get)
    good = layer.read_bytes()
    for at in 0, len(good) // 2, len(good) - 1:
        layer.write_bytes(good[:at] + bytes([good[at] ^ 1]) + good[at + 1:])
        assert findings() == ([layer], ["old"], True)
    assert "the latest backup, snapshot old" in region.command("backup", "verify", check=False).stdout

    # The remedy that the command suggests.
    layer.unlink()
    with region.connect() as connection:
        connection.execute("CREATE TABLE later ()")
    region.command("backup", "create", "new")
    assert findings() == ([layer], ["old"], False)

    region.down()
    layer.write_bytes(good)
    assert findings("--backups", store) == ([], [], False)
    # A key ring with the same key names, but other keys.
    wrong = pathlib.Path(shutil.copy(region.directory / "keys/keyring.json", tmp_path))
    wrong.write_text(re.sub(r'"[^"]{43,}="', f'"{"A" * 43}="', wrong.read_text()))
    assert findings("--backups", store, "--keyring", wrong)[1:] == (["new", "old"], True)
    min(store.glob("vol-*/points/*")).unlink()
    assert findings("--backups", store) == ([store / "snapshots/old.json"], ["old"], False)


@pytest.mark.long
def test_no_snapshot_is_taken_from_a_zone_that_lacks_the_last_commits(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    region.command("backup", "create", "first")
    region.fault("kill-az", "c")
    with region.connect() as connection:
        connection.execute("CREATE TABLE last AS SELECT 1")
    region.crash()
    with region.metadata() as database:
        database.execute("UPDATE instance SET isRunning = 0")
    # Keeps zones a and b from starting, so that c cannot catch up.
    with contextlib.ExitStack() as stack:
        for zone in "ab":
            fcntl.flock(stack.enter_context(open(region.directory / f"run/storage-{zone}.lock")), fcntl.LOCK_EX)
        region.up("--timeout", 0, check=False)
        region.wait_nodes("up", ["c1", "c2"])
        for line in ["backup", "create", "early"], ["volume", "export", f"{region.directory}.tar"]:
            result = region.command(*line, check=False)
            assert result.returncode != 0 and "older copy" not in result.stderr
    region.wait_nodes("up")
    region.command("backup", "create", "late")
    assert query(restore(region, "back", "--snapshot", "late"), "TABLE last") == (1,)
