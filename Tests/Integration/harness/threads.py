# SPDX-License-Identifier: Apache-2.0
"""An uncaught exception in any thread fails the current test. By default, pytest only warns."""


def pytest_configure(config):
    config.addinivalue_line("filterwarnings", "error::pytest.PytestUnhandledThreadExceptionWarning")
