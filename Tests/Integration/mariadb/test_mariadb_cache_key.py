# SPDX-License-Identifier: Apache-2.0
"""MariaDB has rows outside its data directory as well: in temporary tables, and in a reader's relay log."""

import contextlib

import pytest

from harness.cluster import wait_all
from harness.image import instances_on_image
from harness.region import until
from maria_wire import Connection, ServerError

ROWS = "SELECT CONCAT('kept', 'secret', seq) AS word FROM seq_1_to_20000"


@pytest.mark.long
def test_scratch_files_are_encrypted(make_maria):
    region = make_maria()
    with instances_on_image(region, megabytes=1024) as disk:
        disk.let_encrypt()
        region.up("--readers", 1)
        reader = wait_all(region, 2)["readers"][0]

        def has_arrived():
            with contextlib.suppress(ServerError), Connection(reader["url"]) as connection:
                return int(connection.value("SELECT count(*) FROM shop.words")) == 20000

        def files_have(pattern):
            return any(b"keptsecret" in path.read_bytes() for path in region.directory.glob(pattern))

        with region.connect() as connection:
            for statement in [
                "CREATE DATABASE shop", "USE shop", f"CREATE TABLE words AS {ROWS}", f"CREATE TEMPORARY TABLE spilt ENGINE=MyISAM AS {ROWS}"
            ]:
                connection.execute(statement)
            until("the reader has the rows", has_arrived, context=region.describe)
            assert files_have("instances/*/engine/tmp/*") and files_have("instances/*/engine/relay/*")
            assert not disk.has("keptsecret")
