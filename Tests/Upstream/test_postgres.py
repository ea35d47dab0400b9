# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL's own test suites on a volume, directly and through the proxy."""
import os
import pathlib
import re
import shutil
import subprocess
import urllib.parse

import psycopg
import pytest

from harness.region import PG_BIN, Region, amcheck
from proxied import Proxied

LIBRARIES = pathlib.Path(PG_BIN).parent / "lib"

# Each of these notices that backends are shared.
DIFFERENT_THROUGH_PROXY = {
    "guc": "reads pg_prepared_statements", "plancache": "reads pg_prepared_statements",
    "prepare": "reads pg_prepared_statements", "partition_prune": "runs EXECUTE inside a function",
    "stats": "expects a new backend after reconnecting", "temp": "expects a new backend after reconnecting",
    "sequence": "calls lastval outside the transaction of its nextval",
}
# These work on pages, files or the WAL directly.
LOW_LEVEL_EXTENSIONS = [
    "adminpack", "amcheck", "bloom", "pageinspect", "pg_freespacemap", "pg_surgery", "pg_visibility", "pg_walinspect",
    "pgstattuple"]


@pytest.fixture(scope="module")
def suites(packages):
    suites = packages.source("postgresql-15") / "src/test"
    headers = packages.unpack("postgresql-server-dev-15", matching="postgresql-15") / "include/postgresql/15/server"
    subprocess.run(["clang", "-w", "-D_GNU_SOURCE", "-shared", "-fPIC", f"-I{headers}", "regress.c", "-oregress.so"],
                   cwd=suites / "regress", check=True)
    for name in "autoinc.so", "refint.so":
        shutil.copy(LIBRARIES / name, suites / "regress")
    return suites


@pytest.fixture
def region(directory):
    """Has no reader, whose feedback would delay VACUUM and so change some plans."""
    region = Region(directory / "region", arguments=["--no-api"])
    try:
        region.up()
        yield region
    finally:
        region.destroy()


class Proxy(Proxied):
    lost = psycopg.OperationalError

    def __init__(self, directory, region):
        password = urllib.parse.urlsplit(region.url).password
        self.prepare(directory)
        self.servers = [region]
        self.url = f"postgres://postgres:{password}@127.0.0.1:{self.port}/postgres"
        users = f"      - {{name: postgres, password: '{password}'}}"
        self.configure("POSTGRESQL", "postgres", users, "max_connections: 40")
        self.start_proxy()

    def connect(self):
        return psycopg.connect(self.url)


@pytest.fixture
def proxy(directory, region):
    proxy = Proxy(directory, region)
    yield proxy
    proxy.stop_proxy()


def failures(program, schedule, url, directory):
    """Runs a schedule and returns the names of the tests that failed. Prints the differences."""
    (directory / "results").mkdir()
    (directory / "results").chmod(0o777)
    address, suite = urllib.parse.urlsplit(url), schedule.parent
    result = subprocess.run(
        [LIBRARIES / "pgxs/src/test" / program, f"--bindir={PG_BIN}", f"--inputdir={suite}",
         f"--dlpath={suite}", f"--schedule={schedule}", f"--host={address.hostname}", f"--port={address.port}",
         f"--user={address.username}"],
        # Borealis turns this setting on, and the suite expects PostgreSQL's default.
        env={**os.environ, "PGPASSWORD": address.password, "PGOPTIONS": "-c allow_in_place_tablespaces=off"},
        cwd=directory, capture_output=True, text=True, timeout=1800)
    verdicts = dict(re.findall(r"(\S+) +\.\.\. (ok|FAILED)", result.stdout))
    assert result.returncode in (0, 1) and verdicts, result.stdout + result.stderr
    failed = {name for name, verdict in verdicts.items() if verdict != "ok"}
    if failed:
        print((directory / "regression.diffs").read_text(errors="replace"))
    print(f"{len(verdicts) - len(failed)} of {len(verdicts)} passed; failed: {sorted(failed)}")
    return failed


def dump(region):
    """Omits unlogged tables, which a crash empties, and sequence values, which it advances."""
    url = urllib.parse.urlsplit(region.url)._replace(path="/regression").geturl()
    lines = subprocess.check_output([f"{PG_BIN}/pg_dump", "--no-unlogged-table-data", url]).splitlines()
    return [line for line in lines if not re.match(rb"\\(un)?restrict |SELECT pg_catalog.setval", line)]


def test_the_regression_suite_passes_and_its_data_is_in_storage(suites, region, directory):
    assert not failures("regress/pg_regress", suites / "regress/parallel_schedule", region.url, directory)
    before = dump(region)
    region.crash()
    region.up()
    region.command("volume", "detach-cache")
    region.connect().close()
    assert dump(region) == before
    amcheck(region.url)


def test_the_isolation_suite_passes(suites, region, directory):
    schedule = suites / "isolation/isolation_schedule"
    assert not failures("isolation/pg_isolation_regress", schedule, region.url, directory)


@pytest.mark.parametrize("extension", LOW_LEVEL_EXTENSIONS)
def test_an_extension_s_suite_passes(suites, region, directory, extension):
    suite = suites.parents[1] / "contrib" / extension
    names = re.search(r"(?m)^REGRESS\s*=(.*)", (suite / "Makefile").read_text().replace("\\\n", ""))[1].split()
    (suite / "schedule").write_text("".join(f"test: {name}\n" for name in names))
    assert not failures("regress/pg_regress", suite / "schedule", region.url, directory)


def test_the_regression_suite_passes_through_the_proxy(suites, proxy, directory):
    failed = failures("regress/pg_regress", suites / "regress/parallel_schedule", proxy.url, directory)
    assert failed <= DIFFERENT_THROUGH_PROXY.keys()


def test_the_pipeline_suite_passes_through_the_proxy(packages, suites, proxy, directory):
    """Where the suite has a trace, the messages on the wire must match it too."""
    suite, program, usr = suites / "modules/libpq_pipeline", directory / "pipeline", packages.unpack("libpq-dev")
    subprocess.run(
        ["clang", "-w", "-D_GNU_SOURCE", f"-I{usr}/include/postgresql", f"-I{usr}/include/postgresql/15/server",
         suite / "libpq_pipeline.c", f"-L{usr}/lib/postgresql/15/lib", "-lpgcommon", "-lpgport", "-l:libpq.so.5",
         f"-o{program}"], check=True)
    names = subprocess.check_output([program, "tests"], text=True).split()
    assert names
    for name in names:
        subprocess.run([program, "-r700", f"-t{directory}/trace", name, proxy.url], check=True, timeout=300)
        if (expected := suite / f"traces/{name}.trace").exists():
            assert (directory / "trace").read_text() == expected.read_text(), name
