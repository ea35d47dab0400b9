# SPDX-License-Identifier: Apache-2.0
"""The prefix oracle for MariaDB: every prefix of the log is a state that it recovers from.

As in `../test_prefix.py`, (VDL, end of the log, each client's outcomes) is sampled during a mixed workload, and the
volume is then mounted at random LSNs. A mount at x must start, hold every commit acknowledged before a sample whose VDL
is at or below x, and hold none sent after a sample whose log ended at or above x. It must also balance, pass
`mariadb-check --extended`, and agree with the binlog, if any, about what was committed.
"""

import pytest

from harness.sampler import Sampler
from maria_bank import Bank, check_tables, compare_binlog, create, invariants
from maria_wire import Connection


def look(region, sampler, lsn):
    before, after = sampler.around(lsn)
    with region.opened(lsn) as url:
        with Connection(url) as connection:
            # An acknowledged PREPARE is a promise that its COMMIT will work.
            sampler.bank.settle(connection)
            problems = invariants(connection) + sampler.bank.compare_prefix(connection, before, after)
            if connection.value("SELECT @@log_bin") == "1":
                # A short prefix may end before the first commit.
                problems += compare_binlog(url, may_be_empty=lsn < sampler.samples[-1][0])
            connection.execute("CREATE TABLE bank.of_the_mount (id INT PRIMARY KEY)")
        assert not problems, f"at LSN {lsn}:\n" + "\n".join(problems)
        check_tables(url)


@pytest.mark.parametrize("layout, settings", [
    pytest.param("compact", [], marks=pytest.mark.long), ("zones", ["--set", "log_bin=on"])])
def test_prefix_oracle(make_maria, rng, seed, is_long, layout, settings):
    region = make_maria(layout=layout, arguments=["--group-bytes", "16M"])
    region.up(*settings)
    with region.connect() as connection:
        create(connection)
    bank = Bank(region, seed, plain=3, prepares_count="log_bin=on" not in settings)
    sampler = Sampler(region, bank)
    try:
        sampler.take()
        bank.start()
        sampler.start()
        bank.wait_for_commits(4000 if is_long else 400)
        bank.pause()
        sampler.stop()
        sampler.take()
        low, high = sampler.samples[0][0], sampler.samples[-1][0]
        picks = sorted(rng.randint(low, high) for _ in range(12 if is_long else 3)) + [high]
        print(f"seed {seed}: VDL went from {low} to {high} with {bank.commits} commits; picked {picks}")
        for lsn in picks:
            look(region, sampler, lsn)
        bank.check()
        with region.connect() as connection:
            assert connection.execute("SHOW TABLES FROM bank LIKE 'of_the_mount'") == []
    finally:
        bank.stop()
        sampler.stopping.set()
