# SPDX-License-Identifier: Apache-2.0
"""Makes system calls of a region's processes fail at random. strace injects the errors.

This reaches error paths that a full or broken disk does not, because there the first call of a sequence always fails.
"""

import contextlib
import os
import subprocess

import pytest

from .cluster import instances
from .region import children

needs_tracing = pytest.mark.skipif(os.geteuid() != 0, reason="needs root to trace other processes")

# Calls that fail together, and the errors that they may return.
FAILURES = [
    ("pwrite64", ["EIO", "ENOSPC"]),
    ("pread64", ["EIO"]),
    ("lseek", ["EIO"]),
    ("fsync,fdatasync", ["EIO", "ENOSPC"]),
    ("openat", ["EIO", "ENOSPC", "EMFILE", "ENOMEM"]),
    ("/^(rename|link|mkdir|unlink|rmdir)", ["EIO", "ENOSPC"]),
    ("ftruncate,fallocate", ["EIO", "ENOSPC"]),
    ("%%stat,getdents64", ["EIO", "ENOMEM"]),
    ("socket,accept4,pipe2", ["EMFILE"]),
]


def failing(pid, call, paths, error="EIO", when="1+"):
    """Makes one kind of call fail when a process applies it to one of the files. `when` counts each thread's calls."""
    return _tracing(pid, call, f"error={error}:when={when}", paths, "--detach-on=execve")


def failing_from_start(calls, injection, paths):
    """A launcher under which calls on the files fail, in a command and in all processes that it starts.

    The tracer keeps the command's output open until all of them have ended.
    """
    line = ["strace", "-D", "-qq", "-f", "-o", "/dev/null", f"--trace={calls}"]
    return [*line, f"--inject={calls}:{injection}", *(f"-P{path}" for path in paths)]


def without_threads(pid):
    """Makes a process unable to create threads, as at the limit on processes."""
    return _tracing(pid, "clone,clone3", "error=EAGAIN", [])


def failing_fetches(region, path):
    """Fills the disk for each process that a region starts from now on, once it has stored four fetches in the file."""
    return _tracing(region.supervisor(), "pwrite64", "error=ENOSPC:when=5+", [path])


@contextlib.contextmanager
def _tracing(pid, call, injection, paths, *options):
    line = ["strace", "-f", *options, "-o", "/dev/null", f"--trace={call}", f"--inject={call}:{injection}"]
    with subprocess.Popen([*line, f"-p{pid}", *(f"-P{path}" for path in paths)], stderr=subprocess.PIPE, text=True) as tracer:
        try:
            assert "attached" in tracer.stderr.readline()
            yield
        finally:
            tracer.terminate()
            tracer.communicate()


class FailingCalls:
    def __init__(self, region, rng):
        self.region, self.rng = region, rng
        self.injected = 0

    def targets(self):
        """Lists of pids, by name. Engines and the processes of their drivers appear twice, to be chosen more often."""
        status = self.region.status()
        own = [(p["role"], [p["pid"]]) for p in status["processes"] if p["pid"] and p["role"] != "endpoint"]
        drivers = [(role, pids) for role, pids in own if role == "storage" or role.startswith("instance")]
        engines = [(f"engine {i['id']}", [i["pid"], *children(i["pid"])])
                   for i in instances(self.region.cluster(status)) if i.get("pid")]
        return own + drivers + 2 * engines

    def during(self, *actions, target=None):
        """Fails four kinds of calls in one target for six seconds, and runs the actions meanwhile."""
        name, pids = self.rng.choice([each for each in self.targets() if target in (None, each[0])])
        failures = dict(self.rng.sample(FAILURES, 4))
        options = [f"--inject={calls}:error={self.rng.choice(errors)}:{self.odds()}" for calls, errors in failures.items()]
        print(name, *options, *(action.__name__ for action in actions), flush=True)
        trace = self.region.directory.with_suffix(".trace")
        trace.write_text("")
        # Threads are traced, but not the programs that a process starts.
        line = ["strace", "-qq", "-f", "--detach-on=execve", "--failed-only", "-y", "-o", trace, *options]
        line += ["--trace=" + ",".join(failures), "-p", ",".join(map(str, pids))]
        with subprocess.Popen(["timeout", "6", *line]):
            for action in actions:
                action()
        self.injected += trace.read_text().count("(INJECTED)")

    def odds(self):
        period = self.rng.choice([3, 10, 30, 100, 300])
        return f"when={self.rng.randint(1, period)}+{period}"
