# SPDX-License-Identifier: Apache-2.0
"""A change is in the metadata, but the supervisor cannot write a process's settings file for a while."""

import contextlib
import json

import pytest

from harness.cluster import wait_all
from harness.region import until


@pytest.fixture(scope="module")
def region(make_region):
    region = make_region(layout="zones", arguments=["--no-api"])
    region.up()
    until("the last change of the start is written", lambda: not settings(region)["mayCreate"])
    return region


def settings(region):
    return json.loads((region.directory / "run/instance-demo-1.json").read_text())["instances"][0]


@contextlib.contextmanager
def unwritable(region):
    """Puts a directory in the place of the temporary file."""
    obstacle = region.directory / f"run/instance-demo-1.json.{region.supervisor()}.new"
    obstacle.mkdir()
    yield
    obstacle.rmdir()


def test_the_writer_learns_of_its_first_reader(region):
    with unwritable(region):
        assert region.command("instance", "add", check=False).returncode != 0
    until("the writer has readers", lambda: settings(region)["engine"]["replication"]["hasReaders"], 30)
    wait_all(region, 2)


def test_a_deposed_writer_would_restart_as_a_reader(region):
    wait_all(region, 2)
    with unwritable(region):
        region.command("failover", "demo")
        before = settings(region)
    until("the settings are written", lambda: settings(region) != before, 30)
    assert wait_all(region, 2)["writer"]["id"] == "demo-2"
