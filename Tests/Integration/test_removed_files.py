# SPDX-License-Identifier: Apache-2.0
"""Files of the data directory disappear under a running region."""

import json
import pathlib
import re
import shutil
import signal
import subprocess

import psycopg
import pytest

from harness.cluster import wait_all
from harness.region import PG_BIN, free_port, kill, until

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


def with_program(region, name, script):
    """Returns the options for `up` that run a script before one of PostgreSQL's programs, while a flag file exists."""
    programs, flag = region.directory.with_suffix(".bin"), region.directory.with_suffix(".flag")
    programs.mkdir()
    for program in pathlib.Path(PG_BIN).iterdir():
        if program.name != name:
            (programs / program.name).symlink_to(program)
    (programs / name).write_text(f'#!/bin/sh\nif [ -e {flag} ]; then {script}; fi\nexec {PG_BIN}/{name} "$@"\n')
    (programs / name).chmod(0o755)
    return ["--pg-bin", programs], flag


def test_a_reader_does_not_start_if_pg_control_cannot_be_read(make_region):
    """The message that the status quotes also loses its control characters."""
    region = make_region(arguments=["--no-api"])
    options, flag = with_program(region, "pg_controldata", r"printf 'error: un\033\007readable\n' >&2; exit 1")
    region.up(*options)
    flag.touch()
    region.command("instance", "add", "--timeout", 0, check=False)
    status = region.wait("the reader has failed", lambda s: "error: unreadable" in str(s["clusters"][0]["readers"]))
    assert status["clusters"][0]["readers"][0]["state"] != "available"
    flag.unlink()
    wait_all(region, 2)


def test_an_unreadable_milestone_does_not_replace_a_filled_volume(make_region):
    region = started(make_region, "compact")
    with region.connect() as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1")
    region.down()
    # As if the supervisor had died before it recorded the creation.
    with region.metadata() as database:
        database.execute("UPDATE cluster SET state = 'creating'")
    milestone = region.directory / "instances/demo-1/volume-filled"
    kept = milestone.rename(milestone.with_suffix(".kept"))
    milestone.symlink_to(milestone)
    result = region.up("--timeout", 0, check=False)
    until("the file is named", lambda: "volume-filled" in result.stderr or region.has_logged("volume-filled"))
    kept.rename(milestone)
    if not region.supervisor():
        region.up()
    with region.connect() as connection:
        assert connection.execute("TABLE kept").fetchone() == (1,)


def test_a_fenced_writer_that_never_served_waits_for_the_supervisor(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    held = region.directory.with_suffix(".flag")
    options, flag = with_program(region, "pg_controldata", f"while [ -e {held} ]; do sleep 0.1; done; sync .")
    region.up(*options)
    before, supervisor = region.cluster()["epoch"], region.supervisor()
    flag.touch()
    kill(region.process("instance-demo-1"))
    region.wait("it is recovering", lambda s: s["clusters"][0]["status"] == "recovering"
                and s["clusters"][0].get("epoch", 0) > before)
    text = (region.directory / "run/instance-demo-1.json").read_text()
    settings = json.loads(re.sub("(run/instance-|instances/)demo-1", r"\1intruder", text))
    settings["instances"][0]["engine"]["port"] = free_port()
    (region.directory / "instances/intruder").mkdir(0o711)
    path = region.directory / "run/intruder.json"
    path.write_text(json.dumps(settings))

    def writer():
        return region.ask({"command": "instances"}, role="instance-demo-1")["process"]["instances"][0]
    kill(supervisor, signal.SIGSTOP)
    try:
        line = ["timeout", "120", region.program, "instance", "--config", path]
        with subprocess.Popen(line, stderr=subprocess.PIPE, text=True) as intruder:
            assert any("started" in line and "program" in line or "to confirm" in line for line in intruder.stderr)
            flag.unlink()
            intruder.terminate()
        until("the writer asks for its role", lambda: writer()["watch"].get("isFenced"), context=writer)
    finally:
        kill(supervisor, signal.SIGCONT)
    region.wait_available()
