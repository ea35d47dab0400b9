# SPDX-License-Identifier: Apache-2.0
"""Samples the VDL and the end of the log, together with what a bank's clients have been told."""

import threading


class Sampler(threading.Thread):
    def __init__(self, region, bank):
        super().__init__(daemon=True)
        self.region = region
        self.bank = bank
        self.samples = []
        self.stopping = threading.Event()

    def take(self):
        before = self.bank.mark()
        cluster = self.region.cluster()
        after = self.bank.mark()
        if cluster and cluster["vdl"] is not None and cluster.get("driver"):
            self.samples.append((cluster["vdl"], cluster["driver"]["end"], before, after))

    def run(self):
        while not self.stopping.wait(0.15):
            self.take()

    def stop(self):
        self.stopping.set()
        self.join(120)

    def around(self, lsn):
        """The marks that bound what a mount at the LSN holds."""
        before = [s for s in self.samples if s[0] <= lsn][-1][2]
        after = next(s for s in self.samples if s[1] >= lsn)[3]
        return before, after
