# SPDX-License-Identifier: Apache-2.0
"""Progress messages on stderr, and the error that invalidates a run."""

import sys
import time

_started = time.monotonic()


class BrokenRun(Exception):
    """A failure that invalidates the results. The exit status is 1."""


def say(text):
    minutes, seconds = divmod(int(time.monotonic() - _started), 60)
    print(f"bench {minutes:02d}:{seconds:02d} {text}", file=sys.stderr, flush=True)


def elapsed():
    return time.monotonic() - _started
