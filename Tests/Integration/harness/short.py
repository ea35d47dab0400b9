# SPDX-License-Identifier: Apache-2.0
"""`--short`, used by CI, skips tests marked `long`. `long("compact")` applies only to the parameter of that name."""


def pytest_addoption(parser):
    parser.addoption("--short", action="store_true", help="what CI runs: without the tests marked `long`")


def pytest_configure(config):
    config.addinivalue_line("markers", "long(*parameters): left out by --short")


def _is_long(item):
    mark = item.get_closest_marker("long")
    if mark is None:
        return False
    return not mark.args or (hasattr(item, "callspec") and item.callspec.id in mark.args)


def pytest_collection_modifyitems(config, items):
    if config.getoption("--short"):
        left_out = [item for item in items if _is_long(item)]
        items[:] = [item for item in items if item not in left_out]
        config.hook.pytest_deselected(items=left_out)
