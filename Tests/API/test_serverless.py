# SPDX-License-Identifier: Apache-2.0
"""Idle clusters run no engine, and resume when a client connects."""

import contextlib
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pymysql
import pytest

from conftest import PASSWORD, running
from harness.cluster import instances
from harness.region import PG_BIN, is_alive, until

pytestmark = pytest.mark.long("zones")


@pytest.fixture(scope="module", params=["compact", "zones"])
def lazy(request):
    """A region whose own cluster has a reader, and is paused after a second."""
    with running("--pause-after", "1s", "--readers", 1, layout=request.param) as api:
        yield api


def find(status, name):
    return next(cluster for cluster in status["clusters"] if cluster["id"] == name)


def wait_paused(region, name):
    def is_over(status):
        cluster = find(status, name)
        return cluster["status"] == "paused" and all(instance["pid"] is None for instance in instances(cluster))
    return find(region.wait(f"{name} is paused, and its engines are gone", is_over, 60), name)


def money(url):
    with psycopg.connect(url, connect_timeout=30) as connection:
        return connection.execute("SELECT money FROM account").fetchone()[0]


def test_a_cluster_resumes_when_a_client_connects(lazy):
    region = lazy.region
    with region.connect() as connection:
        connection.execute("CREATE TABLE account AS SELECT 100 AS money")
        engines = [instance["pid"] for instance in instances(region.cluster()) if instance["pid"]]
    endpoints = {endpoint["kind"]: endpoint["url"] for endpoint in wait_paused(region, "demo")["endpoints"]}
    assert engines and not any(is_alive(engine) for engine in engines)
    line = [f"{PG_BIN}/psql", endpoints["writer"], "--no-psqlrc", "-Atc", "SELECT money FROM account"]
    assert subprocess.run(line, capture_output=True, text=True, timeout=60, check=True).stdout == "100\n"

    wait_paused(region, "demo")
    with psycopg.connect(endpoints["reader"], connect_timeout=30) as connection:
        assert connection.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)

    wait_paused(region, "demo")
    region.down()
    region.up()
    assert find(region.status(), "demo")["status"] == "paused"
    with ThreadPoolExecutor(10) as clients:
        assert list(clients.map(money, [endpoints["writer"], endpoints["reader"]] * 5)) == [100] * 10
    assert "failover" not in find(region.status(), "demo")

    wait_paused(region, "demo")
    assert money(json.loads(region.command("clone", "spare", "--cluster", "demo", "--json").stdout)["url"]) == 100


@pytest.mark.long
def test_a_serverless_instance_is_paused(lazy):
    region, rds, name = lazy.region, lazy.rds, lazy.name()
    rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-mysql", MasterUsername="app", MasterUserPassword=PASSWORD,
        ServerlessV2ScalingConfiguration={"MinCapacity": 0, "MaxCapacity": 1})
    rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-1", DBClusterIdentifier=name, Engine="aurora-mysql", DBInstanceClass="db.serverless")
    lazy.wait("db_instance_available", DBInstanceIdentifier=f"{name}-1")
    assert lazy.cluster(name)["ServerlessV2ScalingConfiguration"] == {
        "MinCapacity": 0.0, "MaxCapacity": 1.0, "SecondsUntilAutoPause": 300}
    region.wait("the pause timeout is set", lambda status: find(status, name).get("pauseSeconds") == 300, 30)
    # The same command that the control plane sends, but with a shorter delay than the API allows.
    assert region.perform("setPause", cluster=name, pauseSeconds=1)
    wait_paused(region, name)

    def told(message):
        until(message, lambda: message in lazy.messages(f"{name}-1", "db-instance"), 30)
    told("Successfully paused the DB instance.")
    instance = lazy.instance(f"{name}-1")
    assert instance["DBInstanceStatus"] == "available" and lazy.cluster(name)["Status"] == "available"
    # No endpoint leads to this address while there is an engine. It takes a moment to take the address over.
    address = instance["Endpoint"]["Address"]
    until("the address is listened on", lambda: subprocess.check_output(["ss", "-Hltn", "src", address]), 30)
    with contextlib.closing(pymysql.connect(host=address, user="app", password=PASSWORD, connect_timeout=30)) as connection:
        with connection.cursor() as cursor:
            cursor.execute("SELECT 1")
            assert cursor.fetchone() == (1,)
        told("Successfully resumed the DB instance.")


@pytest.mark.long
def test_a_pause_that_fails_is_undone():
    with running("--pause-after", "1s") as api:
        region = api.region
        url = region.cluster()["writer"]["url"]
        settings, = (region.directory / "run").glob("storage*.json")
        with psycopg.connect(url, connect_timeout=30):
            settings.unlink()
            settings.mkdir()
        until("the pause fails", lambda: "cannot pause a cluster" in (region.directory / "logs/region.log").read_text())
        region.wait("the cluster is available", lambda status: find(status, "demo")["status"] == "available", 30)
        settings.rmdir()
        wait_paused(region, "demo")
