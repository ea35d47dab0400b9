# SPDX-License-Identifier: Apache-2.0
"""Files of the data directory disappear under a running region."""

import pathlib
import shutil

import psycopg
import pytest

from harness.region import PG_BIN, kill, until

pytestmark = pytest.mark.long


def started(make_region, layout):
    region = make_region(layout=layout, arguments=["--no-api"])
    region.up()
    return region


def test_no_engine_starts_without_the_shim(make_region):
    region = started(make_region, "compact")
    with region.connect() as connection:
        connection.execute("CREATE TABLE t AS SELECT 1 AS n")
    engine, library = region.writer_pid(), region.directory / "lib"
    (log,) = region.directory.glob("instances/demo-1/**/postgres.log")
    away = library.rename(region.directory / "lib.away")
    region.fault("crash-writer")
    region.wait_reason("the shim")
    assert "cannot be preloaded" not in log.read_text()
    away.rename(library)
    region.wait_engine(other_than=engine)
    with region.connect() as connection:
        assert connection.execute("TABLE t").fetchall() == [(1,)]


def test_an_engine_that_ignores_the_shim_never_becomes_available(make_region):
    region = make_region(arguments=["--no-api"])
    programs, flag = region.directory.with_suffix(".bin"), region.directory.with_suffix(".flag")
    programs.mkdir()
    for program in pathlib.Path(PG_BIN).iterdir():
        if program.name != "postgres":
            (programs / program.name).symlink_to(program)
    (programs / "postgres").write_text(f'#!/bin/sh\n[ -e {flag} ] && unset LD_PRELOAD\nexec {PG_BIN}/postgres "$@"\n')
    (programs / "postgres").chmod(0o755)
    region.up("--pg-bin", programs)
    with region.connect() as connection:
        connection.execute("CREATE TABLE t AS SELECT 1 AS n")
    # After a clean stop, the cache has all that the engine needs.
    region.down()
    flag.touch()
    region.up("--pg-bin", programs, "--timeout", 0, check=False)
    until("the engine is refused", lambda: region.has_logged("without the shim"), context=region.describe)
    flag.unlink()
    region.wait_engine(other_than=None)
    with region.connect() as connection:
        assert connection.execute("TABLE t").fetchall() == [(1,)]


def test_a_creation_that_failed_before_its_first_file_starts_over(make_region):
    region = make_region(arguments=["--no-api"])
    programs, flag = region.directory.with_suffix(".bin"), region.directory.with_suffix(".flag")
    programs.mkdir()
    for program in pathlib.Path(PG_BIN).iterdir():
        if program.name != "initdb":
            (programs / program.name).symlink_to(program)
    (programs / "initdb").write_text(
        f'#!/bin/sh\n[ -e {flag} ] && mkdir -p "$2/pg_wal" && sync "$2" && echo gave up && exit 1\n'
        f'exec {PG_BIN}/initdb "$@"\n')
    (programs / "initdb").chmod(0o755)
    flag.touch()
    region.up("--pg-bin", programs, "--timeout", 0, check=False)
    log = region.directory / "instances/demo-1/engine/initdb.log"
    until("initdb has failed", lambda: log.exists() and "gave up" in log.read_text(), context=region.describe)
    flag.unlink()
    region.wait_available()


def test_a_process_restarts_without_the_log_directory(make_region):
    region = started(make_region, "zones")
    old = region.process("storage-c")
    shutil.rmtree(region.directory / "logs")
    kill(old)
    until("the process runs again", lambda: region.process("storage-c") not in (None, old), context=region.describe)


def test_a_missing_certificate_is_reported_with_a_remedy_that_works(make_region):
    region = started(make_region, "zones")
    (region.directory / "tls/storage-b.pem").unlink()
    kill(region.process("storage-b"))
    region.wait("the remedy is given", lambda s: "start again to reissue it" in str(s))
    region.down()
    region.up()
    region.wait_nodes()


def test_an_engine_whose_socket_is_deleted_restarts(make_region):
    region = started(make_region, "compact")
    run = region.directory / "instances/demo-1/engine/run"
    [url] = [endpoint["url"] for endpoint in region.cluster()["endpoints"] if endpoint["kind"] == "writer"]
    for pattern in ("clients", ".s.PGSQL.*[0-9]"):
        engine = region.writer_pid()
        (path,) = run.glob(pattern)
        path.unlink()
        region.wait_engine(other_than=engine)
        assert path.is_socket()
        psycopg.connect(url, connect_timeout=30).close()
