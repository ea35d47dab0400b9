# SPDX-License-Identifier: Apache-2.0
"""Random administrative operations amid random faults, with both engines. `--long` runs more rounds."""

import contextlib

import pytest

from harness.commits import ScatteringCommitter
from harness.image import region_on_image
from harness.lan import machines_on_network, network
from harness.nemesis import MachineNemesis, Nemesis, PowerNemesis
from harness.operations import Operator
from harness.regions import HOME, Regions
from harness.switchovers import Switchovers
from maria_commits import SCHEMA, MariaCommitter

pytestmark = [pytest.mark.long, pytest.mark.parametrize("engine", ["postgres", "mariadb"])]
CLIENTS = {"postgres": ScatteringCommitter, "mariadb": MariaCommitter}
API_NAMES = {"postgres": "aurora-postgresql", "mariadb": "aurora-mysql"}


@pytest.fixture
def rounds(is_long):
    return range(15 if is_long else 3)


@pytest.fixture(params=["compact", "zones", "power", "machines"])
def nemesis(request, make_region, engine, rng, tmp_path):
    # Small protection groups, so that there are several.
    arguments = ["--engine", engine, "--group-bytes", "16M"]
    with contextlib.ExitStack() as stack:
        if request.param == "machines":
            stack.enter_context(network())
            # Whichever machine supervises finds the backups, as it would in a bucket.
            machines = machines_on_network(make_region, *arguments, "--take-over-after", "5s", "--backups", tmp_path)
            for machine in machines.by_zone.values():
                stack.callback(machine.destroy, keep=True)
            yield MachineNemesis(machines, rng)
            return
        region = make_region(layout="zones" if request.param == "zones" else "compact", arguments=["--no-api"])
        image = stack.enter_context(region_on_image(region, "ext4")) if request.param == "power" else None
        region.up(*arguments, "--backup-days", 1)
        yield PowerNemesis(region, image, rng) if image else Nemesis(region, rng)


def create_table(region, engine):
    with CLIENTS[engine].connect(region.url) as connection:
        for statement in ScatteringCommitter.SCHEMA if engine == "postgres" else SCHEMA:
            connection.execute(statement)


def test_operations(nemesis, engine, rng, rounds):
    nemesis.region.command("instance", "add")
    create_table(nemesis.region, engine)
    operator = Operator(CLIENTS[engine], nemesis, rng)
    for _ in rounds:
        operator.round()
    operator.finish()


def test_switchovers(make_region, engine, rng, rounds):
    # Only the first region has a cluster of its own, also after a restart.
    own = iter([["--engine", engine], ["--no-demo"]])
    regions = Regions(lambda arguments: make_region(arguments=arguments + next(own)), CLIENTS[engine])
    regions.introduce()
    create_table(regions.by_name[HOME], engine)
    regions.spread(API_NAMES[engine])
    for name in regions.rds:
        regions.add_instance(name, 2, API_NAMES[engine])
    switchovers = Switchovers(regions, rng)
    for _ in rounds:
        switchovers.round()
