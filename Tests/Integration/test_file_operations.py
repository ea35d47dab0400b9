# SPDX-License-Identifier: Apache-2.0
"""A volume behaves like a file system under random file operations, beyond those that the engines happen to make.

The shim's own tests replace the driver with a mirror. Here the operations pass through the real driver and the storage
nodes, and keep running into blocks that were evicted or never fetched.
"""

import pathlib
import shutil

import pytest

FUZZER = pathlib.Path(__file__).parent / "harness/file_fuzzer.py"
CACHES = {"unlimited": [], "evicting": ["--cache-bytes", "4M"]}


@pytest.mark.long("unlimited")
@pytest.mark.parametrize("cache", CACHES)
def test_random_file_operations(make_region, rng, is_long, cache):
    region = make_region(arguments=["--no-api", "--group-bytes", "32M", *CACHES[cache]])
    region.up()
    # The engine's account may be unable to read the checkout.
    fuzzer, plain = region.directory.with_suffix(".py"), region.directory.with_suffix(".plain")
    shutil.copy(FUZZER, fuzzer).chmod(0o644)
    plain.mkdir()
    plain.chmod(0o777)

    def run(count):
        program = f"/usr/bin/python3 {fuzzer} {rng.getrandbits(32)} {count} $PWD/fuzzed {plain} 2>&1 | tail -1"
        with region.connect() as connection:
            connection.execute("CREATE TEMP TABLE output (line text)")
            connection.execute(f"COPY output FROM PROGRAM '{program}' (FORMAT csv, DELIMITER E'\\1', QUOTE E'\\2')")
            [line] = connection.execute("TABLE output").fetchone()
            assert line == "same", line

    def restart():
        region.down()
        region.up()

    def crash():
        engine = region.writer_pid()
        region.fault("crash-writer")
        region.wait_engine(other_than=engine)

    def drop_cache():
        region.command("volume", "detach-cache")

    for _ in range(60 if is_long else 3):
        run(rng.choice([10, 40, 400]))
        rng.choice([restart, crash, drop_cache, drop_cache])()
        # Reading everything fills the holes that the next round should meet.
        if rng.random() < 0.3:
            run(0)
    drop_cache()
    run(0)
