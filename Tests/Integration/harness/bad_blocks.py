# SPDX-License-Identifier: Apache-2.0
"""A disk image with blocks that cannot be read. A FUSE server, as in fuse(4), stands between it and the loop device."""

import contextlib
import errno
import os
import struct
import subprocess
import threading

import pytest

from .image import Image

FORGET, GETATTR, OPEN, READ, WRITE, RELEASE, FSYNC, FLUSH, INIT, INTERRUPT = 2, 3, 14, 15, 16, 18, 20, 25, 26, 36
DIRECT_IO, LARGEST_WRITE, BLOCK = 1, 128 << 10, 4096


class WornImage(Image):
    """Its mounts fail to read the blocks whose offsets are in `bad`, until they are written again.

    Close all files on it before this process exits, which would wait for its own server thread.
    """

    def __init__(self, path, directory):
        super().__init__(path, directory)
        self.bad = set()

    def mount(self):
        self.file = os.open(self.path, os.O_RDWR)
        try:
            device = os.open("/dev/fuse", os.O_RDWR)
            options = f"fd={device},rootmode=100600,user_id=0,group_id=0"
            subprocess.run(["mount", "-ic", "-t", "fuse", "-o", options, "worn", self.path], pass_fds=[device], check=True)
        except (OSError, subprocess.CalledProcessError):
            pytest.skip("needs FUSE")
        threading.Thread(target=self._serve, args=[device], daemon=True).start()
        super().mount()

    def remove(self):
        for path in (self.directory, self.path):
            subprocess.run(["umount", "-l", path], check=False)
        self.path.unlink()

    def _serve(self, device):
        with contextlib.suppress(OSError):  # once it is unmounted
            while request := os.read(device, 2 * LARGEST_WRITE):
                _, operation, number = struct.unpack_from("IIQ", request)
                if operation not in (FORGET, INTERRUPT):
                    error, body = self._answer(operation, request[40:])
                    os.write(device, struct.pack("IiQ", 16 + len(body), -error, number) + body)
        os.close(device)
        os.close(self.file)

    def _answer(self, operation, arguments):
        """An error number and the body of the reply."""
        if operation == INIT:
            return 0, struct.pack("IIIIHHI", 7, 22, 0, 0, 0, 0, LARGEST_WRITE)
        if operation == GETATTR:
            return 0, struct.pack("16xQQ44xII20x", 1, os.fstat(self.file).st_size, 0o100600, 1)
        if operation == OPEN:
            return 0, struct.pack("QI4x", 0, DIRECT_IO)
        if operation in (READ, WRITE):
            offset, size = struct.unpack_from("8xQI", arguments)
            touched = {block for block in self.bad if offset - BLOCK < block < offset + size}
            if operation == READ:
                return (errno.EIO, b"") if touched else (0, os.pread(self.file, size, offset))
            self.bad -= touched
            return 0, struct.pack("I4x", os.pwrite(self.file, arguments[40:], offset))
        return (0 if operation in (RELEASE, FSYNC, FLUSH) else errno.ENOSYS), b""
