# SPDX-License-Identifier: Apache-2.0
"""Steps that every MariaDB or MySQL server must pass, whatever its tables."""

from maria_bank import check_tables, client_program


def checksums(region, tables):
    with region.connect() as connection:
        return connection.execute(f"CHECKSUM TABLE {', '.join(tables)}")


def crash_detach_and_restart(region, tables, late_row, check_program=client_program("mariadb-check")):
    """SIGKILL, a cold cache, a lost zone and a restart. Only `late_row`, a statement run while the zone is down,
    changes any rows."""
    before = checksums(region, tables)
    region.fault("crash-writer")
    assert checksums(region, tables) == before
    region.command("volume", "detach-cache")
    region.wait_available()
    assert checksums(region, tables) == before
    region.fault("kill-az", "b")
    with region.connect() as connection:
        connection.execute(late_row)
    after = checksums(region, tables)
    assert after != before
    region.heal()
    region.down()
    region.up()
    assert checksums(region, tables) == after
    check_tables(region.url, ("mysql", "t"), check_program)
