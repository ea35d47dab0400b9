# SPDX-License-Identifier: Apache-2.0
"""The history of a live cluster expires. Days pass between two starts of the region (harness/clock.c)."""

import json
import pathlib
import subprocess
import time

import psycopg
import pytest

from harness.cluster import remove
from harness.region import DEADLINE, Failed, moment, until

CONTENT = "SELECT count(*), sum(hashtext(body)) FROM churn"


@pytest.mark.long
def test_history_expires_after_the_retention_period_and_no_sooner(make_region, tmp_path):
    """Takes minutes: a backup has the last GiB of log, and nodes collect nothing for 120 s after a start."""
    library = tmp_path / "clock.so"
    source = pathlib.Path(__file__).parent / "harness/clock.c"
    subprocess.run(["cc", "-O1", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True, timeout=120)
    region = make_region(arguments=["--no-api", "--backup-days", 1])
    region.up()
    url, store = region.url, region.directory / "backups"

    def content(url):
        with psycopg.connect(url, connect_timeout=10) as connection:
            return connection.execute(CONTENT).fetchone()

    def restored(name, *arguments):
        found = content(json.loads(region.command("backup", "restore", name, *arguments, "--json").stdout)["url"])
        remove(region, name)
        return found

    def rewrite(times):
        """Each time logs about 8 MB."""
        with psycopg.connect(url, autocommit=True) as connection:
            for _ in range(times):
                connection.execute("UPDATE churn SET body = repeat(md5(random()::text), 56)")
                connection.execute("VACUUM churn")

    def restart(hours_ahead):
        """Returns once there is a new backup. The first after a start begins a cleanup."""
        region.down()
        region.up(environment={"LD_PRELOAD": str(library), "CLOCK_AHEAD": str(hours_ahead * 3600)})
        region.command("backup", "create", "passing", "--cluster", "demo")
        region.command("backup", "delete", "passing")

    with region.connect() as connection:
        connection.execute("CREATE TABLE churn AS SELECT md5(i::text) AS body FROM generate_series(1, 4000) i")
    region.command("backup", "create", "kept")
    (volume,) = store.glob("vol-*")
    cloned = json.loads(region.command("clone", "twin", "--cluster", "demo", "--json").stdout)["url"]
    first = content(url)
    rewrite(1)
    early, at_early, after_early = content(url), moment(), time.time()

    def newest_point():
        return max(volume.glob("points/*.json"))

    def has_left_early_behind():
        rewrite(1)
        return json.loads(newest_point().read_text())["fromTime"] > (after_early + 1) * 10**6
    until("the newest backup lacks the early state", has_left_early_behind, 180 + DEADLINE, 0.2, region.describe)
    late, at_late = content(url), moment()
    rewrite(1)

    # This restore point adds nothing to the next one, so its end shows that a cleanup has run.
    region.command("backup", "create", "passing", "--cluster", "demo")
    region.command("backup", "delete", "passing")
    redundant = newest_point()
    restart(hours_ahead=23)
    until("a cleanup has run", lambda: not redundant.exists(), context=region.describe)
    assert restored("early", "--cluster", "demo", "--time", at_early) == early

    layers = set(volume.glob("g*/layer-*"))
    restart(hours_ahead=48)
    until("only the snapshot's restore point and the newest are left",
          lambda: len(list(volume.glob("points/*.json"))) == 2, context=region.describe)
    until("old layers are gone", lambda: not all(layer.exists() for layer in layers), context=region.describe)
    with pytest.raises(Failed, match="cannot be restored"):
        restored("expired", "--cluster", "demo", "--time", at_early)
    assert restored("late", "--cluster", "demo", "--time", at_late) == late
    assert restored("snapshot", "--snapshot", "kept") == first
    assert content(cloned) == first
    region.command("backup", "verify")
