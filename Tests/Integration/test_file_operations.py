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
# File systems differ in what turns a hole into data.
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


class Fuzzer:
    def __init__(self, region, rng):
        self.rng = rng
        # The engine's account may be unable to read the checkout.
        self.program = shutil.copy(FUZZER, region.directory.with_suffix(".py"))
        self.program.chmod(0o644)
        self.plain = region.directory.with_suffix(".plain")
        self.plain.mkdir()
        self.plain.chmod(0o777)

    def run(self, url, count, plain):
        line = f"/usr/bin/python3 {self.program} {self.rng.getrandbits(32)} {count} $PWD/fuzzed {plain} 2>&1 | tail -1"
        with psycopg.connect(url) as connection:
            connection.execute("CREATE TEMP TABLE output (line text)")
            connection.execute(f"COPY output FROM PROGRAM '{line}' (FORMAT csv, DELIMITER E'\\1', QUOTE E'\\2')")
            [result] = connection.execute("TABLE output").fetchone()
        if result != "same":
            pytest.fail(result)

    def change(self, url, plain=None):
        self.run(url, self.rng.choice([20, 60, 300]), plain or self.plain)

    def compare(self, url, plain=None):
        self.run(url, 0, plain or self.plain)


def test_random_file_operations(region, rng, is_long):
    region.up()
    fuzzer = Fuzzer(region, rng)

    def restart():
        region.down()
        region.up("--cache-bytes", rng.choice(["4M", "1G"]))

    def crash():
        engine = region.writer_pid()
        region.fault("crash-writer")
        region.wait_engine(other_than=engine)

    def drop_cache():
        region.command("volume", "detach-cache")

    def change_a_mount():
        """Its writes stay local, so the volume cannot fill the holes that they leave."""
        copy = fuzzer.plain.with_suffix(".copy")
        subprocess.run(["cp", "-a", fuzzer.plain, copy], check=True)
        with region.opened(region.vdl()) as url:
            fuzzer.change(url, copy)
            fuzzer.compare(url, copy)
        shutil.rmtree(copy)

    events = [restart, crash, drop_cache, drop_cache, change_a_mount] * (8 if is_long else 1)
    for event in rng.sample(events, len(events)):
        fuzzer.change(region.url)
        # Not always: reading everything fills the holes that later rounds should meet.
        if event is drop_cache or rng.random() < 0.3:
            fuzzer.compare(region.url)
        event()
    drop_cache()
    fuzzer.compare(region.url)
