# SPDX-License-Identifier: Apache-2.0
"""A file system image, whose raw bytes can be read like a stolen disk, and whose power can be cut."""

import contextlib
import fcntl
import mmap
import os
import pathlib
import shutil
import struct
import subprocess
import tempfile
import threading

import pytest

from .region import is_alive, kill, title, until

# The ioctl that stops all I/O of a file system (`FS_IOC_SHUTDOWN`), and its flag for not flushing anything first.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2


class Image:
    def __init__(self, path, directory, file_system="ext4"):
        self.path, self.directory, self.file_system = path, directory, file_system
        self.repaired = threading.Event()

    def has(self, text):
        """Whether the data appears anywhere in the image after a sync."""
        os.sync()
        with open(self.path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content:
            return content.find(text.encode()) >= 0

    def create(self, megabytes, *options):
        """Makes an empty file system and mounts it."""
        mkfs = f"mkfs.{self.file_system}"
        if os.geteuid() != 0 or not shutil.which(mkfs):
            pytest.skip(f"needs root and {mkfs}")
        self.directory.mkdir(parents=True, exist_ok=True)
        with open(self.path, "wb") as file:
            file.truncate(megabytes << 20)
        defaults = ["-b", "4096"] if self.file_system == "ext4" else []
        subprocess.run([mkfs, "-q", *defaults, *options, self.path], capture_output=True, check=True)
        self.mount()

    def cut_power(self):
        """Drops everything that is not on the disk yet. All I/O fails until the next mount."""
        directory = os.open(self.directory, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        except OSError as error:
            pytest.skip(f"this kernel cannot shut {self.file_system} down: {error}")
        finally:
            os.close(directory)

    def freeze(self):
        """Every write blocks uninterruptibly until `repair`."""
        subprocess.run(["fsfreeze", "--freeze", self.directory], check=True)

    def fill(self):
        """Takes all free space until `repair`, including any that is freed meanwhile."""
        def keep_full():
            with tempfile.TemporaryFile(dir=self.directory) as file:
                while not self.repaired.wait(0.005):
                    with contextlib.suppress(OSError):
                        os.posix_fallocate(file.fileno(), 0, self.path.stat().st_size)
        self.repaired.clear()
        threading.Thread(target=keep_full, daemon=True).start()

    def repair(self):
        self.repaired.set()
        subprocess.run(["fsfreeze", "--unfreeze", self.directory], capture_output=True)

    def remount(self):
        until("it is unmounted", lambda: subprocess.run(["umount", self.directory], capture_output=True).returncode == 0)
        subprocess.run(["mount", "-o", "loop", self.path, self.directory], check=True)

    def remove(self):
        subprocess.run(["umount", "-l", self.directory], check=False)
        self.path.unlink()

    def mount(self):
        if subprocess.run(["mount", "-o", "loop", self.path, self.directory]).returncode != 0:
            pytest.skip("needs a loop device")

    def let_encrypt(self):
        """Enables encryption. Nothing may be running on the file system."""
        subprocess.run(["umount", self.directory], check=True)
        subprocess.run(["tune2fs", "-O", "encrypt", self.path], capture_output=True, check=True)
        self.mount()


class FullDisk:
    """A small file system mounted over a directory. Needs root."""

    state = "full"
    says = "No space left on device"

    def __init__(self, directory, megabytes):
        self.directory = directory
        self.megabytes = megabytes

    def mount(self):
        self.directory.mkdir(parents=True, exist_ok=True)
        mode = self.directory.stat().st_mode & 0o777
        subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={self.megabytes}m,mode={mode:o}", "borealis-test", self.directory], check=True)

    def break_it(self, leave=0):
        """Fills the disk, leaving some bytes free."""
        with open(self.directory / "filler", "wb", buffering=0) as file, contextlib.suppress(OSError):
            for size in (1 << 20, 1 << 12):
                with contextlib.suppress(OSError):
                    while True:
                        file.write(b"x" * size)
            if leave:
                file.truncate(max(0, file.tell() - leave))

    def shrink(self, free):
        """Leaves this many bytes free. Unlike with `break_it`, the disk is not full even for a moment."""
        with open(self.directory / "filler", "wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(self.directory).free - free)

    def mend_it(self):
        (self.directory / "filler").unlink()

    def close(self):
        subprocess.run(["umount", "-l", self.directory], check=False)


@contextlib.contextmanager
def read_only(directory):
    """Like a disk that the kernel has remounted after an error. Needs root."""
    subprocess.run(["mount", "--bind", "-o", "ro", directory, directory], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", directory], check=True)


def without_clusters(region):
    """Creates the region's directories, so that a disk can be mounted in one of them."""
    region.up("--no-demo")
    region.down()
    return region


def cut_power(region, image):
    """Ends a region as a power failure would, even while it starts, and mounts its image again."""
    def processes():
        # An engine's children do not name the directory, and may wait for good for a lock of one that was killed.
        pids = (int(path.name) for path in pathlib.Path("/proc").glob("[0-9]*"))
        return [pid for pid in pids if (str(region.directory) in title(pid) or region.is_cwd_of(pid)) and is_alive(pid)]
    memory = region.shared_memory()
    image.cut_power()
    until("all processes have exited", lambda: not [kill(pid) for pid in processes()])
    for path in memory:
        path.unlink(missing_ok=True)
    image.remount()


@contextlib.contextmanager
def region_on_image(region, file_system):
    """Puts the whole directory of a region that has never run on an image. The region is torn down with the image."""
    image = Image(region.directory.with_suffix(".image"), region.directory, file_system)
    image.create(8192)
    region.directory /= "r"
    try:
        yield image
    finally:
        image.repair()
        region.destroy(keep=True)
        image.remove()


@contextlib.contextmanager
def cache_on_image(region, file_system, *options):
    """Puts the directory of a new region's writer on an image, and yields it. The region is torn down with the image."""
    image = Image(region.directory.with_suffix(".image"), without_clusters(region).directory / "instances/demo-1", file_system)
    image.create(600, *options)
    try:
        yield image.directory
    finally:
        region.destroy(keep=True)
        image.remove()


@contextlib.contextmanager
def instances_on_image(region, megabytes=768):
    """Puts a new region's instances on their own ext4 image, with encryption not yet enabled. The region is torn down
    with the image."""
    if os.geteuid() != 0 or not os.path.exists("/sys/fs/ext4/features/encryption"):
        pytest.skip("needs root to mount a file system, and a kernel with ext4 encryption")
    image = Image(region.directory.with_suffix(".ext4"), without_clusters(region).directory / "instances")
    image.create(megabytes)
    try:
        yield image
    finally:
        region.destroy(keep=True)
        image.remove()
