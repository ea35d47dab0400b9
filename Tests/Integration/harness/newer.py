# SPDX-License-Identifier: Apache-2.0
"""The `newer` fixture: a second major version of PostgreSQL to upgrade to. Debian 12 has only one."""

import glob
import os
import re
import shutil
import subprocess
import tempfile
from typing import NamedTuple

import pytest

from . import conda
from .region import PG_BIN


class Postgres(NamedTuple):
    binaries: str
    major: int


def _postgres(binaries):
    said = subprocess.check_output([f"{binaries}/postgres", "--version"], text=True)
    return Postgres(binaries, int(re.search(r"\) (\d+)", said)[1]))


@pytest.fixture(scope="session")
def older():
    return _postgres(PG_BIN)


@pytest.fixture(scope="session")
def newer(older):
    """$BOREALIS_NEWER_PG_BIN, else the newest in Debian's location, else conda-forge's if there is a micromamba."""
    named = os.environ.get("BOREALIS_NEWER_PG_BIN")
    places = [named] if named else map(os.path.dirname, glob.glob("/usr/lib/postgresql/*/bin/postgres"))
    found = max(map(_postgres, places), key=lambda postgres: postgres.major, default=older)
    if found.major > older.major:
        yield found
        return
    if not shutil.which("micromamba") or older.major >= 18:
        pytest.skip(f"no PostgreSQL newer than {older.major}: set BOREALIS_NEWER_PG_BIN, or install micromamba")
    # The engines' accounts may not be able to enter the checkout.
    with tempfile.TemporaryDirectory(prefix="bt-newer-") as base:
        os.chmod(base, 0o755)
        yield _postgres(conda.install("postgresql=18", f"{base}/pg"))
