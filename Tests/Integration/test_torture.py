# SPDX-License-Identifier: Apache-2.0
"""The CI form of the torture test: each kind of kill named in the issue, once, in random order, in both layouts.

The `torture` script in this directory runs for a given duration.
"""

import types

import pytest

from harness.bank import SETTINGS
from harness.chaos import Torture


@pytest.mark.parametrize("layout", ["compact", "zones"])
def test_torture(make_region, layout, seed, is_long):
    region = make_region(layout=layout)
    region.up(*SETTINGS)
    torture = Torture(region, seed)
    try:
        torture.prepare()
        kills = list(Torture.ALL if is_long else Torture.NAMED)
        torture.rng.shuffle(kills)
        for kill in kills:
            torture.round([kill])
        torture.deep_check()
    finally:
        torture.end()


@pytest.mark.parametrize("name", ["kill_postmaster", "kill_driver", "kill_storage", "freeze"])
def test_the_first_kill_must_succeed(name):
    """Only the second kill may find its target gone. In this test there are no processes at all."""
    region = types.SimpleNamespace(
        layout="zones", driver_role="instance-demo-1", writer_pid=lambda: None, process=lambda role: None,
        supervisor=lambda: 2)
    torture = Torture(region, seed=0)
    with pytest.raises(AssertionError):
        torture._strike(name, is_first=True)
    assert "could not be done" in torture._strike(name, is_first=False)
