# SPDX-License-Identifier: Apache-2.0
"""Unusable setups are refused with a reason: missing programs, or files from a newer server or another engine."""


import pytest

from harness.region import free_port, until
from maria_wire import ServerError


def test_a_missing_program_is_named(make_maria, tmp_path):
    region = make_maria()
    result = region.command("up", "--detach", "--engine", "mariadb", "--mariadb-bin", tmp_path, check=False)
    lines = result.stderr.strip().splitlines()
    assert result.returncode != 0 and len(lines) == 1 and lines[0].startswith("borealis: error: "), result.stderr
    assert f"no program mariadbd or mysqld in or beside {tmp_path}" in lines[0] and "--mariadb-bin" in lines[0]
    assert not (region.directory / "metadata.sqlite").exists()


def test_an_api_cluster_without_its_engine_says_why(make_region):
    region = make_region(arguments=["--no-demo", "--no-api"])
    region.up()
    assert region.perform(
        "ensureCluster", cluster="shop", engine="mariadb", port=free_port(), superuser="app", password="long-enough")
    region.down()
    result = region.up(environment={"BOREALIS_MARIADB_BIN": "/nowhere/at/all"})
    assert "cluster shop cannot start: no usable MariaDB server" in result.stderr
    cluster = region.cluster()
    assert cluster["status"] == "stopped" and "--mariadb-bin" in cluster["reason"]
    assert 'WriterDown{DBClusterIdentifier="shop"} 1' in region.command("status", "--metrics").stdout


def disguised(region, version):
    """The programs of the installed server, which reports another version."""
    programs = region.directory.parent / f"mariadb-{version}"
    programs.mkdir()
    for name, text in {
        "mariadbd": f'case "$*" in *--version*) echo "mariadbd  Ver {version}-MariaDB for Linux";; *) exec /usr/sbin/mariadbd "$@";; esac',
        "mariadb-install-db": "exit 1",
    }.items():
        (programs / name).write_text(f"#!/bin/sh\n{text}\n")
        (programs / name).chmod(0o755)
    return programs


@pytest.mark.long
def test_files_that_a_newer_server_has_run_on_are_refused(make_maria):
    region = make_maria()
    region.up()
    region.down()
    region.up("--mariadb-bin", disguised(region, "11.8.1"))
    region.down()
    assert region.command("up", "--detach", "--timeout", "10", check=False).returncode != 0
    region.wait_reason("MariaDB 11.8, newer than this server")


@pytest.mark.long
def test_files_of_a_newer_server_are_refused(make_maria):
    region = make_maria()
    region.up()
    with region.connect() as connection:
        connection.execute("CREATE DATABASE kept")
    region.down()
    result = region.command("up", "--detach", "--timeout", "10", "--mariadb-bin", disguised(region, "10.6.1"), check=False)
    assert result.returncode != 0
    region.wait_reason("MariaDB 10.11, newer than this server")
    region.down()
    region.up()
    with region.connect() as connection:
        assert connection.execute("SHOW DATABASES LIKE 'kept'") == [("kept",)]


@pytest.mark.long
def test_a_failed_cluster_creation_does_not_affect_others(make_region):
    """The other clusters run in the same process."""
    region = make_region()
    region.up()
    region.down()
    result = region.command(
        "up", "--detach", "--timeout", "10", "--engine", "both", "--set", "mariadb:no_such=1", check=False)
    assert result.returncode != 0

    def volume():
        return next(cluster["volume"] for cluster in region.status()["clusters"] if cluster["id"] == "demo-my")

    region.wait_reason("no_such")
    engine, storage, first = region.writer_pid(), region.process("storage"), volume()
    until("the instance retries on a new volume", lambda: volume() != first, 60, context=region.describe)
    region.wait_reason("no_such")
    assert (region.writer_pid(), region.process("storage")) == (engine, storage)
    region.down()
    region.up("--unset", "mariadb:no_such")


@pytest.mark.long
def test_files_of_another_engine_are_refused(make_maria):
    """The metadata says MariaDB, but PostgreSQL initialized the volume."""
    region = make_maria()
    region.arguments = []
    region.up("--engine", "postgres")
    region.down()
    with region.metadata() as metadata:
        [(table,)] = metadata.execute("SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE 'cluster%'").fetchall()
        metadata.execute(f"UPDATE {table} SET engine = 'mariadb', majorVersion = NULL")
    result = region.command("up", "--detach", "--timeout", "10", check=False)
    assert result.returncode != 0
    region.wait_reason("is not a data directory of MariaDB")


@pytest.mark.long
def test_no_database_gets_the_name_of_a_redo_log(make_maria):
    region = make_maria(arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        for name in "ib_logfile1", "ib_logfile101":
            with pytest.raises(ServerError, match="Incorrect database name"):
                connection.execute(f"CREATE DATABASE {name}")


@pytest.mark.long
def test_a_clone_that_keeps_failing_ends_its_command(make_maria):
    """Each attempt changes the progress message."""
    region = make_maria(arguments=["--no-api"])
    region.up()
    region.down()
    region.up("--mariadb-bin", disguised(region, "11.9.1"))
    region.command("backup", "create", "newer")
    region.down()
    region.command("up", "--detach", "--timeout", "5", check=False)
    said = region.command("backup", "restore", "copy", "--snapshot", "newer", "--timeout", "20", check=False).stderr
    assert "no progress" in said and "newer than this server" in said
