# SPDX-License-Identifier: Apache-2.0
"""As in a container: root with few capabilities and little shared memory, or an account that has no name."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess

import psycopg
import pytest

from harness.cluster import instances, wait_all
from harness.region import free_port, is_alive, kill, run_in_engine, until

# What Docker gives by default.
CAPABILITIES = "chown dac_override fowner fsetid kill setgid setuid setpcap net_bind_service net_raw sys_chroot mknod audit_write setfcap"
CONTAINER = [
    "unshare", "--mount", "sh", "-c", 'mount -t tmpfs -o size=64m shm /dev/shm && exec "$@"', "sh",
    "setpriv", "--bounding-set=-all," + ",".join(f"+{name}" for name in CAPABILITIES.split())]
NAMELESS = 54321

pytestmark = pytest.mark.skipif(
    subprocess.run([*CONTAINER, "true"], capture_output=True).returncode != 0, reason="needs root with all capabilities")


def segments(uid):
    """How many System V segments an account has."""
    with open("/proc/sysvipc/shm") as file:
        return sum(line.split()[7] == str(uid) for line in file)


@pytest.mark.long
def test_root_with_few_capabilities(make_region):
    region = make_region(launcher=CONTAINER, arguments=["--no-api"])
    region.up("--engine", "both", "--mariadb-port", free_port(), "--readers", 1)

    def postgres(status=None):
        return next(c for c in (status or region.status())["clusters"] if c["id"] == "demo-pg")

    before = postgres()["writer"]
    account = os.stat(f"/proc/{before['pid']}").st_uid
    with psycopg.connect(before["url"], autocommit=True) as connection:
        connection.execute("CREATE TABLE kept AS SELECT 1")
        # Each file takes a slot in the ring's file table.
        run_in_engine(connection, "mkdir many && cd many && seq 20000 | xargs touch")
        # A session that misses its postmaster's death would write into the next postmaster's cache.
        session = connection.info.backend_pid
        kill(session, signal.SIGSTOP)
        kill(before["pid"])

        def has_failed_over(status):
            cluster = postgres(status)
            return cluster["writer"]["id"] != before["id"] and [i["state"] for i in instances(cluster)] == ["available"] * 2
        region.wait("the reader has taken over", has_failed_over)
        assert not is_alive(session)
    with psycopg.connect(postgres()["writer"]["url"]) as connection:
        assert connection.execute("TABLE kept").fetchone() == (1,)
    region.down()
    assert segments(account) == 0


@pytest.mark.long
def test_a_volume_that_has_filled_the_file_table_attaches_with_a_larger_one(make_region):
    region = make_region(launcher=[word.replace("size=64m", "size=16m") for word in CONTAINER], arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        run_in_engine(connection, "mkdir many && cd many && ! seq 33000 | xargs touch 2>/dev/null")
        connection.execute("CREATE ROLE synced")
    region.command("volume", "detach-cache", timeout=120)
    wait_all(region, 1)
    with region.connect() as connection:
        assert connection.execute("SELECT count(*) FROM pg_ls_dir('many')").fetchone()[0] > 25000
        run_in_engine(connection, "cd many && seq 33000 | xargs touch")
    region.down()


@pytest.mark.long
def test_a_volume_that_kubernetes_has_opened_to_a_group(make_region):
    region = make_region()
    region.up()
    region.down()
    subprocess.run(["chmod", "-R", "g+rwX", region.directory], check=True)
    region.up()
    assert not [path for path in region.directory.glob("keys/*") if path.stat().st_mode & 0o077]


@pytest.mark.parametrize("launcher", ["setpriv --bounding-set=-all", "unshare --map-root-user"])
def test_root_that_cannot_change_accounts_is_told_so(make_region, launcher):
    if subprocess.run([*launcher.split(), "true"], capture_output=True).returncode != 0:
        pytest.skip(f"needs `{launcher}`")
    refused = make_region(launcher=launcher.split()).command("up", "--detach", "--timeout", 20, check=False)
    assert refused.returncode != 0 and "run as an ordinary user" in refused.stderr, refused.stderr


@pytest.fixture
def group_without_huge_pages():
    """A control group within this process's own."""
    own = re.search(r"^0::/(.*)", pathlib.Path("/proc/self/cgroup").read_text(), re.MULTILINE)
    mount = re.search(r"^\S+ (\S+) cgroup2 ", pathlib.Path("/proc/mounts").read_text(), re.MULTILINE)
    with contextlib.ExitStack() as stack:
        try:
            parent = pathlib.Path(mount[1], own[1])
            control = parent / "cgroup.subtree_control"
            if "hugetlb" not in control.read_text():
                control.write_text("+hugetlb")
                stack.callback(control.write_text, "-hugetlb")
            group = parent / f"borealis-{os.getpid()}"
            group.mkdir()
            stack.callback(group.rmdir)
            (group / "hugetlb.2MB.max").write_text("0")
        except (OSError, TypeError):
            pytest.skip("needs the hugetlb controller")
        yield group
        until("the group is empty", lambda: not (group / "cgroup.procs").read_text())


@pytest.mark.long
def test_engines_that_are_allowed_no_huge_pages(make_region, group_without_huge_pages):
    enter = f'echo $$ > {group_without_huge_pages}/cgroup.procs && exec "$@"'
    region = make_region(launcher=["sh", "-c", enter, "sh"], arguments=["--no-api"])
    try:
        region.up("--engine", "both", "--mariadb-port", free_port())
        assert [cluster["status"] for cluster in region.status()["clusters"]] == ["available"] * 2
    finally:
        region.destroy(keep=True)


@pytest.mark.long
def test_an_account_without_a_name(make_region, public_program):
    region = make_region(program=public_program, launcher=[
        "setpriv", f"--reuid={NAMELESS}", f"--regid={NAMELESS}", "--clear-groups",
        "env", "-u", "USER", "-u", "LOGNAME", "-u", "BOREALIS_SHIM", "HOME=/"])
    region.directory.mkdir()
    os.chown(region.directory, NAMELESS, NAMELESS)
    region.up("--readers", 1)
    with region.connect() as connection:
        connection.execute("CREATE TABLE streamed AS SELECT 1")
    with psycopg.connect(wait_all(region, 2)["readers"][0]["url"], autocommit=True) as reader:
        until(
            "the reader has caught up",
            lambda: reader.execute("SELECT to_regclass('streamed')").fetchone()[0], context=region.describe)
    defaults = region.aws().describe_engine_default_cluster_parameters(DBParameterGroupFamily="aurora-postgresql15")
    assert defaults["EngineDefaults"]["Parameters"]


@pytest.mark.long
def test_an_overlay_of_two_file_systems(make_region):
    """Its files are on another device than its directories."""
    region = make_region(arguments=["--no-api"])
    lower, upper, work, merged = (region.directory.with_suffix(f".{name}") for name in "luwm")
    with contextlib.ExitStack() as stack:
        for directory in (lower, upper, work, merged):
            directory.mkdir()
        layers = f"lowerdir={lower},upperdir={upper},workdir={work},xino=off"
        for kind, options, directory in [("tmpfs", "size=1m", lower), ("overlay", layers, merged)]:
            subprocess.run(["mount", "-t", kind, "-o", options, kind, directory], check=True)
            stack.callback(subprocess.run, ["umount", "-l", directory])
        region.directory = merged / "r"
        stack.callback(region.destroy, keep=True)
        region.up()
        assert region.directory.stat().st_dev != (region.directory / "format").stat().st_dev
        with region.connect() as connection:
            connection.execute("COPY (SELECT 'kept') TO PROGRAM 'cat > inherited'; CREATE ROLE synced")
        region.command("volume", "detach-cache")
        with region.connect() as connection:
            run_in_engine(connection, "grep -q kept < inherited")


@pytest.mark.long
def test_full_shared_memory_fails_only_the_statement(make_region):
    """Beyond 64 MB, the ring's file table is allocated as it is used."""
    region = make_region(launcher=[word.replace("size=64m", "size=256m") for word in CONTAINER], arguments=["--no-api"])
    region.up()
    with region.connect() as connection:
        run_in_engine(connection, "! cat /dev/zero > /dev/shm/filler")
        with pytest.raises(psycopg.errors.DiskFull):
            for number in range(50):
                connection.execute(f"CREATE TABLE t{number} ()")
        run_in_engine(connection, "rm /dev/shm/filler")
        connection.execute("CREATE TABLE kept AS SELECT 1")
    region.command("volume", "detach-cache")
    with region.connect() as connection:
        assert connection.execute("TABLE kept").fetchone() == (1,)
