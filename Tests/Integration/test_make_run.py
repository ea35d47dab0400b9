# SPDX-License-Identifier: Apache-2.0
"""What `make run` and `make down` do once everything is installed and built, as root and as an ordinary user: both
engines come up, a second run only says how to connect, and data survives a stop and a new run."""

import json
import os
import pwd
import re
import subprocess

import psycopg
import pytest

from harness.region import BOREALIS, DEADLINE, ROOT, free_port


class Account:
    """A user's region in that user's default location."""

    def __init__(self, name, home):
        self.name = name
        self.home = home
        self.home.mkdir(mode=0o711)
        self.ports = []
        for option in ["--port", "--mariadb-port", "--api-port"]:
            self.ports += [option, str(free_port())]
        self.options = {}
        if name:
            entry = pwd.getpwnam(name)
            os.chown(home, entry.pw_uid, entry.pw_gid)
            self.options = {"user": name, "group": entry.pw_gid, "extra_groups": []}

    def do(self, *line, fails=False):
        environment = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": str(self.home), "XDG_STATE_HOME": str(self.home)}
        environment |= {k: v for k, v in os.environ.items() if k == "BOREALIS_SHIM"}
        result = subprocess.run(
            list(map(str, line)), capture_output=True, text=True, timeout=2 * DEADLINE, stdin=subprocess.DEVNULL,
            env=environment, cwd="/", **self.options)
        assert bool(result.returncode) == fails, result.stdout + result.stderr
        return result.stderr if fails else result.stdout

    def make_run(self, *arguments, fails=False):
        return self.do(ROOT / "scripts/run", "--timeout", int(DEADLINE), *self.ports, *arguments, fails=fails)

    def status(self):
        return json.loads(self.do(BOREALIS, "status", "--json"))

    def down(self):
        return self.do(BOREALIS, "down")


@pytest.mark.long("caller")
@pytest.mark.parametrize("who", ["caller", "ordinary"])
def test_make_run(make_region, who):
    if who == "ordinary":
        if os.geteuid() != 0:
            pytest.skip("the caller is an ordinary user")
        if subprocess.run(["test", "-x", BOREALIS], user="nobody", cwd="/").returncode:
            pytest.skip("only root can read this checkout")
    account = Account("nobody" if who == "ordinary" else None, make_region().directory)
    try:
        said = account.make_run()
        url = re.findall(r"psql '(postgres://[^']*)'", said)[0]
        assert re.search(r"^ *mysql -h 127\.0\.0\.1 -P \d+ -u admin -p\S+$", said, re.M), said
        with psycopg.connect(url, connect_timeout=10) as connection:
            connection.execute("CREATE TABLE kept AS SELECT generate_series(1, 1000) AS i")
        status = account.status()
        pids = [c["writer"]["pid"] for c in status["clusters"]]
        owners, caller = {os.stat(f"/proc/{pid}").st_uid for pid in pids}, os.stat(account.home).st_uid
        assert owners == {caller} if caller != 0 else len(owners) == 2 and 0 not in owners

        again = account.make_run()
        assert "already running" in again and url in again, again
        assert [c["writer"]["pid"] for c in account.status()["clusters"]] == pids
        assert "--dta" in account.make_run("--dta", "elsewhere", fails=True)

        account.down()
        assert url in account.make_run()
        with psycopg.connect(url, connect_timeout=10) as connection:
            assert connection.execute("SELECT count(*) FROM kept").fetchone() == (1000,)
    finally:
        account.down()


@pytest.mark.long
def test_make_run_reports_the_region_that_it_is_given(make_region):
    account = Account(None, make_region().directory)
    data = ["--data", account.home / "other"]
    try:
        account.make_run(*data)
        assert "already running" in account.make_run(*data)
        for zone in "ab":
            account.do(BOREALIS, "fault", "kill-az", zone, *data)
        assert "quorum" in account.make_run(*data, fails=True)
    finally:
        account.do(BOREALIS, "down", *data)
