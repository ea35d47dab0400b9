# SPDX-License-Identifier: Apache-2.0
"""Readers of a PostgreSQL cluster that has just become the primary one."""

import json

import pytest

from harness.commits import TABLE, Committer
from harness.regions import AWAY, HOME, Regions


@pytest.mark.long
def test_a_reader_waits_for_the_first_checkpoint_after_a_promotion(make_region):
    regions = Regions(make_region, Committer)
    regions.introduce()
    with regions.connect(HOME) as connection:
        for statement in [TABLE, "ALTER SYSTEM SET checkpoint_timeout = '1h'", "CREATE TABLE gone AS SELECT 1 AS n"]:
            connection.execute(statement)
    regions.spread("aurora-postgresql")
    regions.add_instance(AWAY, 2, "aurora-postgresql")
    with regions.connect(HOME) as connection:
        # So many dirty pages that the checkpoint is spread.
        connection.execute("CHECKPOINT; INSERT INTO heard (n) SELECT generate_series(1, 200000)")
    regions.switch_over(AWAY)
    with regions.connect(AWAY) as connection:
        for statement in ["UPDATE gone SET n = 2", "DROP TABLE gone"]:
            connection.execute(statement)
        regions.rds[AWAY].reboot_db_instance(DBInstanceIdentifier="far-2")
        regions.by_name[AWAY].wait("the reader says why it waits", lambda status: "since its promotion" in json.dumps(status), 30)
        connection.execute("CHECKPOINT")
    regions.connect(AWAY, "reader").close()
