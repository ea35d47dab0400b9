# SPDX-License-Identifier: Apache-2.0
"""Account and shutdown handling shared by the stock servers of both engines."""

import os
import subprocess

START_SECONDS_MAX = 120


def as_account(account):
    """Popen arguments that run a server as `account` if the benchmark runs as root."""
    return {"user": account, "group": account, "extra_groups": []} if os.getuid() == 0 else {}


class ServerProcess:
    """A server process. `process` is None while it is stopped."""

    process = None

    def end(self, signal):
        """Requests a clean shutdown, and kills the server if that times out."""
        if self.process is None:
            return
        if self.process.poll() is None:
            self.process.send_signal(signal)
            try:
                self.process.wait(120)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        self.process = None
