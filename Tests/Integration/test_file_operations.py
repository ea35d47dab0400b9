# SPDX-License-Identifier: Apache-2.0
"""A volume behaves like a file system under random file operations, beyond those that the engines happen to make.

The shim's own tests replace the driver with a mirror. Here the operations pass through the real driver and the storage
nodes, and keep running into blocks that were evicted or never fetched.
"""

import pathlib
import shutil
import subprocess

import psycopg
import pytest

from harness.image import region_on_image

FUZZER = pathlib.Path(__file__).parent / "harness/file_fuzzer.py"
# File systems differ in what a failed write or a punched hole leaves behind.
FILE_SYSTEMS = ["ext4", "xfs", "btrfs"]

pytestmark = pytest.mark.long(*FILE_SYSTEMS)


@pytest.fixture(params=["default", *FILE_SYSTEMS])
def region(make_region, request):
    region = make_region(arguments=["--no-api", "--group-bytes", "32M"])
    if request.param == "default":
        yield region
    else:
        with region_on_image(region, request.param):
            yield region


def shell(url, line):
    """Runs a command under the shim, in the engine's data directory."""
    with psycopg.connect(url) as connection:
        connection.execute("CREATE TEMP TABLE output (line text)")
        connection.execute(
            f"COPY output FROM PROGRAM '({line}) 2>&1 && echo succeeded; true' (FORMAT csv, DELIMITER E'\\1', QUOTE E'\\2')")
        lines = [line or "" for [line] in connection.execute("TABLE output")]
    if lines[-1:] != ["succeeded"]:
        pytest.fail("\n".join(lines[-10:]))


class Fuzzer:
    def __init__(self, region, rng):
        self.rng = rng
        # The engine's account may be unable to read the checkout.
        self.program = shutil.copy(FUZZER, region.directory.with_suffix(".py"))
        self.program.chmod(0o644)
        self.plain = region.directory.with_suffix(".plain")
        self.plain.mkdir()
        self.plain.chmod(0o777)

    def run(self, command, url, plain=None, launcher=""):
        seed = self.rng.getrandbits(32)
        shell(url, f"{launcher} /usr/bin/python3 {self.program} {command} {seed} $PWD/fuzzed {plain or self.plain}")


@pytest.mark.long
def test_random_file_operations(region, rng, is_long):
    region.up()
    fuzzer = Fuzzer(region, rng)

    def restart():
        region.down()
        region.up("--cache-bytes", rng.choice(["4M", "1G"]))

    def crash():
        region.crash_engine()

    def drop_cache():
        region.command("volume", "detach-cache")

    def change_a_mount():
        """Its writes stay local, so what they truncate or zero must not be fetched again."""
        copy = fuzzer.plain.with_suffix(".copy")
        subprocess.run(["cp", "-a", fuzzer.plain, copy], check=True)
        with region.opened(region.vdl()) as url:
            fuzzer.run("change", url, copy)
            fuzzer.run("compare", url, copy)
        shutil.rmtree(copy)

    events = [restart, crash, drop_cache, drop_cache, change_a_mount] * (8 if is_long else 1)
    for event in rng.sample(events, len(events)):
        fuzzer.run("change", region.url)
        # Not always: reading everything fetches the absent blocks that later rounds should meet.
        if event is drop_cache or rng.random() < 0.3:
            fuzzer.run("compare", region.url)
        event()
    drop_cache()
    fuzzer.run("compare", region.url)


# Delays widen the windows of races. The errors start late enough for Python to load.
DISTURBANCES = [
    "/^(statx|pwrite64|write|ftruncate|renameat|unlinkat|openat2):delay_enter=2ms:when=1+3",
    "lseek:error=EIO:when=200+7",
    "statx,pread64:error=EIO:when=10+7",
]


def test_the_volume_matches_the_cache_after_races_and_errors(region, rng, is_long):
    region.up()
    fuzzer = Fuzzer(region, rng)
    for disturbance in DISTURBANCES * (8 if is_long else 1):
        fuzzer.run("change", region.url)
        region.command("volume", "detach-cache")
        fuzzer.run("race", region.url, launcher=f'strace -f -o /dev/null --inject="{disturbance}"')
        shell(region.url, f"rm -rf {fuzzer.plain}/* && cp -a fuzzed/* {fuzzer.plain}")
        region.command("volume", "detach-cache")
        fuzzer.run("compare", region.url)
