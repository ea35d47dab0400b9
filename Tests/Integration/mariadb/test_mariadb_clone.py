# SPDX-License-Identifier: Apache-2.0
"""A clone of a busy MariaDB is a prefix of its log. `../test_clone.py` tests the same for PostgreSQL."""

import json

import pytest

from maria_bank import Bank, check_tables, create, invariants
from maria_wire import Connection


@pytest.mark.long
def test_a_clone_of_a_busy_cluster(make_maria, seed):
    region = make_maria(arguments=["--no-api", "--group-bytes", "16M"])
    region.up()
    with region.connect() as connection:
        create(connection)
    bank = Bank(region, seed, plain=3)
    try:
        bank.start()
        bank.wait_for_commits(100)
        before = bank.mark()
        url = json.loads(region.command("clone", "trial", "--cluster", "demo", "--json").stdout)["url"]
        after = bank.mark()
        with Connection(url) as connection:
            bank.settle(connection)
            problems = invariants(connection) + bank.compare_prefix(connection, before, after)
        assert not problems, "\n".join(problems)
        check_tables(url)
        bank.pause()
        bank.check()
    finally:
        bank.stop()
