# SPDX-License-Identifier: Apache-2.0
"""Fixtures and options: `--short` (CI), `--long`, `--seed`."""

import os
import pathlib
import random
import shutil
import tempfile

import pytest

from harness.region import BOREALIS, ROOT, Region

pytest_plugins = ["harness.short", "harness.newer", "harness.threads"]

def pytest_addoption(parser):
    parser.addoption("--long", action="store_true", help="more rounds of everything random")
    parser.addoption("--seed", type=int, help="of everything random; printed when not given")
    parser.addoption("--keep", action="store_true", help="keep the data directories")


def pytest_configure(config):
    seed = config.getoption("--seed")
    config.seed = seed if seed is not None else int.from_bytes(os.urandom(4), "little")


def pytest_report_header(config):
    return f"seed {config.seed} (repeat with --seed {config.seed}), program {BOREALIS}"


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if report.failed:
        item.session.config.failed_nodes = getattr(item.session.config, "failed_nodes", set()) | {item.nodeid}


@pytest.fixture(scope="session")
def is_long(request):
    return request.config.getoption("--long")


@pytest.fixture
def seed(request):
    return request.config.seed


@pytest.fixture
def rng(request, seed):
    """Depends on the seed and the test's name, not on which tests ran before."""
    return random.Random(f"{seed} {request.node.name}")


def _base():
    base = os.environ.get("BOREALIS_TEST_DIR")
    if base is None:
        # The path must be short enough for Unix sockets and traversable by the engines' account.
        return pathlib.Path(tempfile.mkdtemp(prefix="bt-", dir="/tmp"))
    path = pathlib.Path(base)
    path.mkdir(parents=True, exist_ok=True)
    return pathlib.Path(tempfile.mkdtemp(prefix="t-", dir=path))


@pytest.fixture(scope="session")
def public_program():
    """A copy of the program and its shim that any account can run, even if the checkout is in a private directory."""
    base = _base()
    shims = pathlib.Path(os.environ.get("BOREALIS_SHIM", ROOT / "out/shim/libborealis_shim.so")).parent
    for path in [base, *(shutil.copy(file, base) for file in [BOREALIS, *shims.glob("*.so")])]:
        os.chmod(path, 0o755)
    yield str(base / os.path.basename(BOREALIS))
    shutil.rmtree(base)


@pytest.fixture(scope="module")
def made_regions():
    return []


@pytest.fixture(autouse=True)
def _stop_own_regions(made_regions):
    """Stops the regions that a test created, so that they do not slow down the rest of its module."""
    shared = len(made_regions)
    yield
    for region in made_regions[shared:]:
        region.destroy(keep=True)


@pytest.fixture(scope="module")
def make_region(request, made_regions):
    """Creates regions that are destroyed after the module. A failed module's directories are kept."""
    base = _base()
    base.chmod(0o711)

    def make(**options):
        region = Region(base / f"r{len(made_regions) + 1}", **options)
        made_regions.append(region)
        return region

    yield make
    failed = any(
        n.startswith(request.node.nodeid) for n in getattr(request.config, "failed_nodes", ()))
    keep = failed or request.config.getoption("--keep")
    for region in made_regions:
        region.destroy(keep=keep)
    if keep:
        print(f"\nkept: {base}")
    else:
        shutil.rmtree(base, ignore_errors=True)
