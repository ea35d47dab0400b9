# SPDX-License-Identifier: Apache-2.0
"""Applies the same random file operations to a directory in a volume and to an ordinary one, and compares the results.

    file_fuzzer.py change|compare|race SEED VOLUME PLAIN

Runs as a child of the engine, so under the shim.
"""

import contextlib
import ctypes
import hashlib
import mmap
import multiprocessing
import os
import random
import resource
import stat
import sys
import types

libc = ctypes.CDLL(None, use_errno=True)
libc.fopen.restype = ctypes.c_void_p
DIRECTORIES = ["d", "e", "d/e"]
FILES = ["a", "b", "c", "d/a", "d/b", "e/a", "d/e/a"]
KEEP_SIZE, PUNCH_HOLE, ZERO_RANGE = 1, 2, 16


def checked(result):
    if result in (-1, None):
        raise OSError(ctypes.get_errno(), "")
    return result


def near_boundary(rng, most):
    """A number up to about `most`, often at or next to the edge of a page, block, fetch, entry or chunk."""
    unit = rng.choice([unit for unit in (1, 512, 4096, 8192, 128 << 10, 256 << 10, 1 << 20) if unit <= most])
    return max(0, rng.randint(0, most // unit) * unit + rng.choice([0, 0, 0, -1, 1]))


def choose(rng):
    """Arguments that suit any operation."""
    length = near_boundary(rng, rng.choice([100, 20_000, 600_000])) or 1
    # Zeros and repeated bytes make writes that change little or nothing.
    data = rng.choice([rng.randbytes(length), rng.randbytes(length), bytes(length), b"x" * length])
    return types.SimpleNamespace(
        file=rng.choice(FILES), other=rng.choice(FILES), directories=rng.sample(DIRECTORIES, 2), data=data,
        length=length, at=near_boundary(rng, rng.choice([50_000, 3 << 20])), to=near_boundary(rng, 3 << 20),
        flags=rng.choice([0] * 20 + [os.O_APPEND, os.O_APPEND, os.O_DSYNC, os.O_TRUNC]),
        allocation=rng.choice([0, KEEP_SIZE, PUNCH_HOLE | KEEP_SIZE, ZERO_RANGE, ZERO_RANGE | KEEP_SIZE]),
        stream=rng.choice([b"r+", b"r+", b"a+"]), mode=rng.choice([0o600, 0o640, 0o700]))


def modify(fd, c):
    old = bytearray(os.pread(fd, c.length, c.at))
    old[::3000] = c.data[:len(old):3000]
    return os.pwrite(fd, old, c.at)


def read_mapped(fd, c):
    if os.fstat(fd).st_size == 0:
        return b""
    with mmap.mmap(fd, 0, mmap.MAP_PRIVATE, mmap.PROT_READ) as mapping:
        return mapping[c.at:c.at + c.length]


def copy(fd, c):
    with open(c.other, "rb") as source:
        done = 0
        while done < c.length and not os.path.sameopenfile(source.fileno(), fd):
            count = os.copy_file_range(source.fileno(), fd, c.length - done, c.at + done, c.to + done)
            if count == 0:
                break
            done += count
        return done


def use_stream(_, c):
    stream = ctypes.c_void_p(checked(libc.fopen(c.file.encode(), c.stream)))
    buffer = ctypes.create_string_buffer(c.length)
    libc.fseek(stream, c.at, os.SEEK_SET)
    results = [libc.fread(buffer, 1, c.length, stream), buffer.raw]
    libc.fseek(stream, c.to, os.SEEK_SET)
    return [*results, libc.fwrite(c.data, 1, c.length, stream), libc.ftell(stream), libc.fclose(stream)]


# Weight and operation. Each gets a new descriptor of `c.file`, positioned at `c.at`.
OPERATIONS = {
    "pwrite": (12, lambda fd, c: os.pwrite(fd, c.data, c.to)),
    "write": (4, lambda fd, c: os.write(fd, c.data)),
    "pwritev": (4, lambda fd, c: os.pwritev(fd, [c.data[:77], b"", c.data[77:]], c.to)),
    "modify": (6, modify),
    "pread": (6, lambda fd, c: os.pread(fd, c.length, c.to)),
    "read": (3, lambda fd, c: os.read(fd, c.length)),
    "mmap": (0.5, read_mapped),
    "fadvise": (2, lambda fd, c: os.posix_fadvise(fd, c.at, c.length, os.POSIX_FADV_WILLNEED)),
    "ftruncate": (2, lambda fd, c: os.ftruncate(fd, c.to)),
    "truncate": (1, lambda fd, c: os.truncate(c.file, c.to)),
    "fallocate": (5, lambda fd, c: checked(libc.fallocate(fd, c.allocation, c.at, c.length))),
    "posix_fallocate": (1, lambda fd, c: os.posix_fallocate(fd, c.at, c.length)),
    "copy": (3, copy),
    "stream": (3, use_stream),
    "fsync": (2, lambda fd, c: os.fsync(fd)),
    "chmod": (0.5, lambda fd, c: os.chmod(c.file, c.mode)),
    "rename and write": (1, lambda fd, c: (os.rename(c.file, c.other), os.write(fd, c.data))),
    "link": (1, lambda fd, c: (os.unlink(c.other), os.link(c.file, c.other))),
    "unlink": (1, lambda fd, c: os.unlink(c.file)),
    "mkdir": (2, lambda fd, c: os.mkdir(c.directories[0])),
    "rmdir": (0.5, lambda fd, c: os.rmdir(c.directories[0])),
    "rename directory": (1, lambda fd, c: os.rename(*c.directories)),
}


def outcome(root, operation, choice):
    os.chdir(root)
    try:
        with open(os.open(choice.file, os.O_RDWR | os.O_CREAT | choice.flags, 0o600), "rb", buffering=0) as file:
            file.seek(choice.at)
            return operation(file.fileno(), choice), file.tell(), os.fstat(file.fileno()).st_size
    except OSError as error:
        return os.strerror(error.errno)


def tree(path):
    info = os.lstat(path)
    if stat.S_ISDIR(info.st_mode):
        return {name: tree(f"{path}/{name}") for name in sorted(os.listdir(path))}
    with open(path, "rb") as file:
        return info.st_mode, info.st_nlink, info.st_size, hashlib.md5(file.read()).hexdigest()


def operations(rng, count):
    return rng.choices(list(OPERATIONS), [weight for weight, _ in OPERATIONS.values()], k=count)


def change(rng, volume, plain):
    for number, name in enumerate(operations(rng, rng.choice([20, 60, 300]))):
        choice = choose(rng)
        found, expected = (outcome(root, OPERATIONS[name][1], choice) for root in (volume, plain))
        del choice.data
        assert found == expected, f"operation {number}, {name}, {choice}: {found!r:.80} instead of {expected!r:.80}"


def compare(_, volume, plain):
    assert tree(volume) == tree(plain), f"{tree(volume)} instead of {tree(plain)}"


def race(rng, volume, _):
    """Processes work on the same two files at once, and now and then run out of descriptors. The outcome is
    unpredictable, but the volume must have the same one as the cache."""
    files = rng.sample(FILES, 2)
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]

    def work(rng):
        # A mapping of a file that is being truncated raises SIGBUS.
        for name in [name for name in operations(rng, 60) if name != "mmap"]:
            choice = choose(rng)
            choice.file, choice.other = rng.sample(files, 2)
            os.close(free := os.dup(0))
            resource.setrlimit(resource.RLIMIT_NOFILE, (rng.choice([free + 1, free + 2, hard, hard, hard]), hard))
            outcome(volume, OPERATIONS[name][1], choice)
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))

    workers = [multiprocessing.Process(target=work, args=[random.Random(rng.random())]) for _ in range(4)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
        assert worker.exitcode == 0


def main(command, seed, volume, plain):
    with contextlib.suppress(FileExistsError):
        os.mkdir(volume)
    {"change": change, "compare": compare, "race": race}[command](random.Random(seed), volume, plain)
    os.fsync(os.open(volume, os.O_RDONLY))


if __name__ == "__main__":
    main(*sys.argv[1:])
