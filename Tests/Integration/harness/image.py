# SPDX-License-Identifier: Apache-2.0
"""A file system image, whose raw bytes can be read like a stolen disk."""

import contextlib
import mmap
import os
import subprocess

import pytest


class Image:
    def __init__(self, path, directory):
        self.path, self.directory = path, directory

    def has(self, text):
        """Whether the data appears anywhere in the image after a sync."""
        os.sync()
        with open(self.path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as content:
            return content.find(text.encode()) >= 0

    def create(self, megabytes):
        """Makes an empty ext4 file system and mounts it."""
        if os.geteuid() != 0:
            pytest.skip("needs root to mount a file system")
        self.directory.mkdir(parents=True, exist_ok=True)
        subprocess.run(["mkfs.ext4", "-q", "-b", "4096", self.path, f"{megabytes}M"], capture_output=True, check=True)
        self.mount()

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


@contextlib.contextmanager
def instances_on_image(region, megabytes=768):
    """Puts a new region's instances on their own ext4 image, with encryption not yet enabled. The region is torn down
    with the image."""
    if os.geteuid() != 0 or not os.path.exists("/sys/fs/ext4/features/encryption"):
        pytest.skip("needs root to mount a file system, and a kernel with ext4 encryption")
    region.up("--no-demo")
    region.down()
    image = Image(region.directory.with_suffix(".ext4"), region.directory / "instances")
    image.create(megabytes)
    try:
        yield image
    finally:
        region.destroy(keep=True)
        image.remove()
