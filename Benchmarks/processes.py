# SPDX-License-Identifier: Apache-2.0
"""Reads resource usage from /proc and /sys: CPU time, context switches, memory and disk writes.

Counters are sampled twice and subtracted. CPU time is the sum of `schedstat` (nanoseconds) over a process's threads;
`stat` would round each of 64 backends to 10 ms ticks. A process that exits between two samples is not counted, so both
are taken while all clients are connected.
"""

import os
import re
import time
from dataclasses import dataclass, field


@dataclass
class Usage:
    cpu: float = 0.0  # seconds
    switches: int = 0


@dataclass
class Sample:
    wall: float
    usage: dict = field(default_factory=dict)  # role -> {pid: Usage}
    ticks: dict = field(default_factory=dict)  # machine-wide CPU ticks: all, idle, stolen


def _read(path):
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError:  # the process has exited
        return b""


def parents():
    """pid -> parent pid of every process."""
    found = {}
    for name in os.listdir("/proc"):
        if name.isdigit():
            text = _read(f"/proc/{name}/stat")
            if text:
                found[int(name)] = int(text[text.rindex(b")") + 2 :].split()[1])
    return found


def descendants(roots, table=None):
    """The pids of the existing roots and all their descendants."""
    table = table if table is not None else parents()
    below = {}
    for pid, parent in table.items():
        below.setdefault(parent, []).append(pid)
    found, queue = [], [pid for pid in roots if pid in table]
    while queue:
        pid = queue.pop()
        if pid not in found:
            found.append(pid)
            queue += below.get(pid, [])
    return found


def clients(postmaster):
    """Counts a PostgreSQL server's client backends by their titles, `postgres: user database host(port) ...`.

    The total process count is unreliable, because autovacuum workers come and go.
    """
    titles = (_read(f"/proc/{pid}/cmdline") for pid in descendants([postmaster]))
    return sum(1 for title in titles if re.match(rb"postgres: \S+ \S+ (\[local\]|\S+\(\d+\))", title))


def is_alive(pid):
    """False for zombies too, because they have released their resources."""
    text = _read(f"/proc/{pid}/stat")
    return bool(text) and text[text.rindex(b")") + 2 :].split()[0] not in (b"Z", b"X")


def usage(pid):
    total = Usage()
    try:
        threads = os.listdir(f"/proc/{pid}/task")
    except OSError:
        return total
    for thread in threads:
        run = _read(f"/proc/{pid}/task/{thread}/schedstat").split()
        if run:
            total.cpu += int(run[0]) / 1e9
        for line in _read(f"/proc/{pid}/task/{thread}/status").splitlines():
            if b"ctxt_switches" in line:
                total.switches += int(line.split()[1])
    return total


def ticks():
    """CPU ticks since boot (proc_stat(5)). Stolen ticks are those that the hypervisor gave to other guests."""
    counts = [int(word) for word in _read("/proc/stat").split()[1:9]]
    return {"all": sum(counts), "idle": counts[3] + counts[4], "stolen": counts[7]}


def unused(first, second):
    """The idle and stolen fractions of CPU time between two samples."""
    passed = {name: second.ticks[name] - first.ticks[name] for name in first.ticks}
    return {name: passed[name] / max(1, passed["all"]) for name in ("idle", "stolen")}


def sample(roles):
    """One sample of `roles`, a map from role to pids."""
    before = time.time()
    taken = {role: {pid: usage(pid) for pid in pids} for role, pids in roles.items()}
    return Sample((before + time.time()) / 2, taken, ticks())


def difference(first, second):
    """role -> Usage between two samples."""
    result = {}
    for role, pids in second.usage.items():
        total = Usage()
        for pid, now in pids.items():
            then = first.usage.get(role, {}).get(pid, Usage())
            total.cpu += max(0.0, now.cpu - then.cpu)
            total.switches += max(0, now.switches - then.switches)
        result[role] = total
    return result


def resident(pid):
    """Total and anonymous resident bytes. The latter exclude file pages and shared memory."""
    values = {}
    for line in _read(f"/proc/{pid}/status").splitlines():
        name, _, rest = line.partition(b":")
        if name in (b"VmRSS", b"RssAnon"):
            values[name] = int(rest.split()[0]) * 1024
    return values.get(b"VmRSS", 0), values.get(b"RssAnon", 0)


def device(path):
    """Bytes read and written, and flushes, since boot on the device that holds `path`. Zeros if it is not a disk.

    The counts are machine-wide. /proc/PID/io is unsuitable, because it counts a whole folio for each small write.
    """
    number = os.stat(path).st_dev
    fields = _read(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}/stat").split()
    if len(fields) < 17:
        return {"diskReadBytes": 0, "diskBytes": 0, "diskFlushes": 0}
    return {"diskReadBytes": int(fields[2]) * 512, "diskBytes": int(fields[6]) * 512, "diskFlushes": int(fields[15])}


def settle(roles, seconds_max, threshold=0.04, step=0.25):
    """Waits until the processes are nearly idle. Returns the CPU seconds used and whether they settled in time."""
    used, deadline = 0.0, time.monotonic() + seconds_max
    last = sample(roles())
    while True:
        time.sleep(step)
        now = sample(roles())
        spent = sum(one.cpu for one in difference(last, now).values())
        used += spent
        if spent / max(now.wall - last.wall, 1e-6) < threshold:
            return used, True
        if time.monotonic() > deadline:
            return used, False
        last = now
