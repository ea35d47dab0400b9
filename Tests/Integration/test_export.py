# SPDX-License-Identifier: Apache-2.0
"""`volume export`: a stock server starts from the exported files, without Borealis."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import tarfile

import pytest

from harness.commits import TABLE, Committer
from harness.region import BOREALIS, PG_BIN, run_in_engine, until


@pytest.fixture(scope="module")
def region(make_region):
    # Small groups, so that a file spans several.
    region = make_region(arguments=["--group-bytes", "16M"])
    region.up()
    with region.connect() as connection:
        connection.execute(TABLE)
        connection.execute("CREATE TABLE ballast AS SELECT i, md5(i::text) AS body FROM generate_series(1, 300000) i")
        connection.execute("CHECKPOINT")
    return region


def ask_stock(archive, question):
    """Queries the archive's files with PostgreSQL in single-user mode."""
    place = archive.with_suffix("")
    place.mkdir()
    subprocess.run(["tar", "-xf", archive, "-C", place], check=True, timeout=120)
    user = "postgres" if os.geteuid() == 0 else None
    if user:
        subprocess.run(["chown", "-R", user, place], check=True)
    result = subprocess.run(
        [f"{PG_BIN}/postgres", "--single", "-D", place / "pgdata", "-c", "fsync=off", "postgres"], input=question, user=user,
        cwd="/", capture_output=True, text=True, timeout=120)
    assert result.returncode == 0 and "ERROR" not in result.stderr, result.stderr
    return result.stdout


def test_an_export_has_all_commits_while_a_zone_is_down(region):
    question = "SELECT md5(string_agg(body, '' ORDER BY i)) FROM ballast"
    with region.connect() as connection:
        [digest] = connection.execute(question).fetchone()
    committer = Committer([region.url])
    committer.start()
    region.fault("kill-az", "a")
    committer.wait(50)
    last, archive = committer.acknowledged[-1], region.directory.parent / "demo.tar"
    try:
        report = json.loads(region.command("volume", "export", archive, "--json").stdout)
    finally:
        committer.stop()
        region.heal()
    assert (report["bytes"], archive.stat().st_mode & 0o777) == (archive.stat().st_size, 0o600)
    answer = ask_stock(archive, f"{question}\nSELECT count(*) FROM heard WHERE n <= {last}\n")
    assert digest in answer and f'count = "{last}"' in answer

    # The same moment once more, through a pipe.
    line = [BOREALIS, "volume", "export", "-", "--at", report["lsn"], "--data", region.directory]
    assert len(subprocess.run(line, capture_output=True, check=True, timeout=120).stdout) == report["bytes"]


def test_an_administrator_cannot_plant_files_for_root_to_unpack(region):
    with region.connect() as connection:
        run_in_engine(connection, "touch ../pgdata.sh planted && chmod 6755 planted")
        connection.execute("CHECKPOINT")
    archive = region.directory.parent / "planted.tar"
    region.command("volume", "export", archive)
    with tarfile.open(archive) as members:
        assert {member.name.split("/")[0] for member in members} == {"pgdata"}
        assert members.getmember("pgdata/planted").mode == 0o755


@pytest.mark.long
def test_a_second_export_to_the_same_file_is_refused(region):
    archive = region.directory.parent / "twice.tar"
    part = archive.with_suffix(".tar.part")
    first = subprocess.Popen([BOREALIS, "volume", "export", archive, "--data", region.directory])

    def has_written():
        with contextlib.suppress(FileNotFoundError):
            return any(file.readlink().parent == archive.parent.resolve() and file.stat().st_size
                       for file in pathlib.Path(f"/proc/{first.pid}/fd").iterdir())
    try:
        until("the export has begun", has_written, 60, pause=0.001)
        first.send_signal(signal.SIGSTOP)
        second = region.command("volume", "export", archive, check=False)
        assert second.returncode != 0 and "another export" in second.stderr
    finally:
        first.kill()
        first.wait()
    # What a killed export has left holds no data, and is no obstacle.
    assert part.stat().st_size == 0
    report = json.loads(region.command("volume", "export", archive, "--json").stdout)
    assert archive.stat().st_size == report["bytes"] and not part.exists()


@pytest.mark.parametrize("name, more, said", [
    ("format", [], "exists"), ("nowhere/new.tar", [], "No such file or directory"), ("new.tar", ["--cluster", "other"], "other"),
    ("new.tar", ["--at", "FFFF/0"], "choose another LSN")])
def test_a_failed_export_leaves_nothing_behind(region, name, more, said):
    before = set(region.directory.iterdir())
    result = region.command("volume", "export", region.directory / name, *more, check=False)
    assert result.returncode != 0 and said in result.stderr and len(result.stderr.splitlines()) == 1
    assert set(region.directory.iterdir()) == before


def test_an_export_refuses_a_dangling_link_before_it_writes(region, tmp_path):
    link = tmp_path / "link.tar"
    link.symlink_to("missing.tar")
    result = region.command("volume", "export", link, check=False)
    assert result.returncode != 0 and f"{link} exists" in result.stderr, result.stderr
    assert list(tmp_path.iterdir()) == [link] and link.is_symlink()
