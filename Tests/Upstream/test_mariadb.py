# SPDX-License-Identifier: Apache-2.0
"""MariaDB's `main` suite through the proxy. Many of its tests need MyISAM and root, so the server is a stock one.

Some tests need a setup that only MariaDB's own runner provides. A failure therefore counts only if the same test passes
without the proxy. BOREALIS_UPSTREAM_TESTS selects tests by a glob pattern.
"""
import collections
import os
import re
import shutil
import subprocess

import pytest

from mariadb_cluster import Cluster

# Tests that manage the server or its accounts.
NEEDS_RUNNER = re.compile(
    rb"restart|shutdown|have_debug|big_test|mysql\.(user|global_priv)|(concurrent|grant_cache)\.inc"
    rb"|^\s*(--)?\s*(exec|system|perl|create user|grant|revoke|drop user|set password)\b", re.I | re.M)
# Tests that need a server connection of their own: see the limitations in docs/proxy.md.
NEEDS_OWN_BACKEND = re.compile(rb"count_sessions|connection_id\(|change_user|global[ .]max_allowed_packet", re.I)
DIFFERENT_THROUGH_PROXY = {
    **dict.fromkeys(["empty_table", "myisam_explain_non_select_all", "query_cache_ps_no_prot", "query_cache_ps_ps_prot",
                     "reset_connection", "sp-no-valgrind", "status2"], "reads status counters"),
    **dict.fromkeys(["mysqltest_tracking_info", "type_json"], "needs a protocol extension"),
    **dict.fromkeys(["ctype_sjis_innodb", "huge_frm-6224"], "prepares more than 256 KiB"),
    "unsafe_binlog_innodb": "expects SET GLOBAL to affect the next client",
    "bigint": "depends on the order of rows without ORDER BY",
    "func_gconcat": "limits the session's memory, which includes the backend's cached statements",
    "secondary_key_costs": "reads the optimizer trace, which shows the proxy's own query",
    "sp-vars": 'warnings about arguments say "at row 1" instead of "at row 0"',
    "type_datetime": "expects the EXPLAIN notes of a statement that has not been executed before",
}
# What the expected results assume.
SERVER_OPTIONS = ["--skip-log-bin", "--debug-no-sync", "--max-allowed-packet=16M", "--default-storage-engine=MyISAM",
                  "--sort-buffer-size=256K", "--max-heap-table-size=1M", "--key-buffer-size=1M",
                  "--histogram-type=JSON_HB", "--binlog-format=MIXED"]
SKIPPED = 62


class Suite:
    def __init__(self, usr, cluster, options):
        self.usr, self.cluster, self.options = usr, cluster, options
        self.home, self.var = usr / "share/mysql/mysql-test", cluster.directory / "var"
        cluster.config.write_text(cluster.config.read_text().replace(
            "    users:\n", "    users:\n      - {name: root, method: TRUST, backend_password: ''}\n"))
        cluster.primary.run(
            "CREATE DATABASE test", "CREATE DATABASE mtr", "CREATE PROCEDURE mtr.add_suppression(text TEXT) BEGIN END")
        cluster.primary.stop()
        self.pristine = cluster.primary.data.rename(cluster.directory / "pristine")
        self.reset()

    def tests(self):
        for path in sorted(self.home.glob(f"main/{os.environ.get('BOREALIS_UPSTREAM_TESTS', '*')}.test")):
            text, has_options = path.read_bytes(), any(path.parent.glob(f"{path.stem}*.opt"))
            if not (has_options or NEEDS_RUNNER.search(text) or NEEDS_OWN_BACKEND.search(text)):
                yield path.stem

    def reset(self):
        """Discards whatever a test has left behind."""
        server = self.cluster.primary
        self.cluster.close()
        for path in server.data, self.var:
            shutil.rmtree(path, ignore_errors=True)
        subprocess.run(["cp", "-a", "--sparse=always", self.pristine, server.data], check=True)
        (self.var / "tmp").mkdir(parents=True)
        (self.var / "tmp").chmod(0o777)
        (self.var / "std_data").symlink_to(self.home / "std_data")
        server.start(*SERVER_OPTIONS)
        self.cluster.start_proxy()

    def run(self, name, port):
        environment = dict(
            os.environ, MYSQLTEST_VARDIR=self.var, MYSQL_TMP_DIR=self.var / "tmp", MYSQL_TEST_DIR=self.home,
            MASTER_MYPORT=str(port), LD_LIBRARY_PATH=next(self.usr.glob("lib/*-linux-gnu")))
        result = subprocess.run(
            # The direct run has less time, so that a test that is merely slow is not blamed on the proxy.
            ["timeout", "40" if port == self.cluster.port else "10", self.usr / "bin/mariadb-test", "--no-defaults",
             "--protocol=tcp", "-h127.0.0.1", f"-P{port}", "-uroot", "-Dtest", "--skip-ssl", "--max-connect-retries=2",
             f"--logdir={self.var}", f"--tmpdir={self.var}/tmp", f"-xmain/{name}.test", f"-Rmain/{name}.result",
             *self.options], cwd=self.home, env=environment, capture_output=True, text=True, errors="replace")
        assert self.cluster.proxy.poll() is None, f"the proxy has exited during {name}"
        return result

    def verdict(self, name):
        status = self.run(name, self.cluster.port).returncode
        if status in (0, SKIPPED):
            return "not applicable" if status else "passed"
        self.reset()
        direct = self.run(name, self.cluster.primary.port)
        self.reset()
        if direct.returncode:
            return "not applicable"
        proxied = self.run(name, self.cluster.port)
        if proxied.returncode == 0:
            return "passed on a fresh server"
        self.reset()
        if name in DIFFERENT_THROUGH_PROXY:
            return "known difference"
        print(f"{name}: {proxied.stderr[:2000] or 'timed out'}")
        return "failed"


@pytest.fixture(scope="module")
def usr(packages):
    for name in "mariadb-test", "mariadb-test-data":
        packages.unpack(name, matching="mariadb-server-core")
    return packages.unpack("libpcre2-posix3")


@pytest.mark.parametrize("options", [[], ["--ps-protocol"]], ids=["text", "prepared"])
def test_the_main_suite_passes_through_the_proxy(usr, directory, options):
    cluster = Cluster(directory, pool=10, extra=", allow_local_infile: true")
    verdicts = collections.defaultdict(list)
    try:
        suite = Suite(usr, cluster, options)
        for name in suite.tests():
            verdicts[suite.verdict(name)].append(name)
    finally:
        cluster.close()
    print({verdict: names if len(names) < 20 else len(names) for verdict, names in verdicts.items()})
    assert verdicts["passed"] and not verdicts["failed"]
