# SPDX-License-Identifier: Apache-2.0
"""Random faults that may strike at any moment, whichever clusters, instances and nodes the region has by then."""

import concurrent.futures
import contextlib
import glob
import signal
import time

from .cluster import instances
from .image import cut_power
from .lan import broken_link, set_link
from .region import is_alive, kill, until


class Nemesis:
    """Each fault takes the region's status and returns a description of what it did."""

    # Seconds until the faults are healed. The longest allow for an automatic failover.
    DURATIONS = [0, 0, 0, 0, 1, 2, 5, 8]

    def __init__(self, region, rng):
        self.region, self.rng = region, rng
        self.frozen = []
        self.faults = [
            self.kill_process, self.kill_storage, self.kill_engine, self.kill_supervisor, self.freeze_process,
            self.lose_node, self.lose_zone, self.lose_writer, self.slow_disk, self.corrupt, self.stop_process,
            self.stop_during_recovery]

    def strike(self):
        return self.rng.choice(self.faults)(until("the supervisor answers", self.region.status))

    def heal(self):
        self._thaw()
        self.region.heal()

    def kill_process(self, status):
        return self._signal(self._one(self._processes(status)), signal.SIGKILL)

    def stop_process(self, status):
        """A clean shutdown, after which the supervisor restarts the process."""
        return self._signal(self._one(self._processes(status)), signal.SIGTERM)

    def stop_during_recovery(self, status):
        crash = self._inject("crash-writer", "--cluster", "demo")
        time.sleep(self.rng.random())
        hosts = [p for p in self._processes(status) if p[0] == "storage" or p[0].startswith("instance")]
        return f"{crash}, then {self._signal(hosts, signal.SIGTERM)}"

    def kill_storage(self, status):
        return self._signal([p for p in self._processes(status) if p[0].startswith("storage")], signal.SIGKILL)

    def kill_engine(self, status):
        engines = [(f"the engine of {i['id']}", i["pid"]) for c in status["clusters"] for i in instances(c) if i["pid"]]
        return self._signal(self._one(engines), signal.SIGKILL)

    def kill_supervisor(self, _):
        pid = self.region.supervisor()
        kill(pid)
        # The lock is held until the last thread is gone.
        until("the supervisor has exited", lambda: not is_alive(pid) and len(glob.glob(f"/proc/{pid}/task/*")) <= 1)
        self.frozen.clear()
        self.region.up()
        return "SIGKILL to the supervisor"

    def freeze_process(self, status):
        victims = self._one(self._processes(status))
        self.frozen += [pid for _, pid in victims]
        return self._signal(victims, signal.SIGSTOP)

    def lose_node(self, status):
        return self._inject("kill-node", self.rng.choice(status["nodes"])["id"])

    def lose_zone(self, _):
        return self._inject(self.rng.choice(["kill-az", "partition"]), self.rng.choice("abc"))

    def lose_writer(self, _):
        return self._inject(self.rng.choice(["crash-writer", "freeze-writer", "partition-writer"]), "--cluster", "demo")

    def slow_disk(self, _):
        return self._inject("slow-disk", self.rng.choice("abc"), "--ms", "200")

    def corrupt(self, status):
        """Always in one zone, so that damage which has not been noticed yet cannot add up to a loss."""
        return self._inject("corrupt", self.rng.choice([n["id"] for n in status["nodes"] if n["az"] == "a"]), "--blocks", "20")

    def _thaw(self):
        while self.frozen:
            kill(self.frozen.pop(), signal.SIGCONT)

    def _inject(self, *arguments):
        """An earlier fault may have removed the target, so the command may fail."""
        result = self.region.command("fault", *arguments, check=False)
        return f"fault {' '.join(arguments)} {result.stderr.strip()}"

    def _one(self, candidates):
        return self.rng.sample(candidates, min(1, len(candidates)))

    @staticmethod
    def _processes(status):
        return [(p["role"], p["pid"]) for p in status["processes"] if p["pid"] and p["role"] != "supervisor"]

    @staticmethod
    def _signal(victims, number):
        for _, pid in victims:
            kill(pid, number)
        return f"{number.name} to {', '.join(name for name, _ in victims) or 'nothing'}"


class PowerNemesis(Nemesis):
    """Also cuts the power of the image that the region is on."""

    def __init__(self, region, image, rng):
        super().__init__(region, rng)
        self.image = image
        self.faults += [self.cut_power] * 6

    def cut_power(self, _):
        cut_power(self.region, self.image)
        self.frozen.clear()
        self.region.up()
        return "power cut"


class MachineNemesis(Nemesis):
    """Also kills, freezes and disconnects the machines of `lan`. `region` follows the supervisor through takeovers."""

    DURATIONS = [0, 2, 4, 5, 6, 8, 12]

    def __init__(self, machines, rng):
        super().__init__(machines.region, rng)
        self.machines = machines
        self.faults.remove(self.kill_supervisor)
        self.faults += [self.kill_machine, self.freeze_machine, self.unplug_machine, self.break_link] * 4
        self.lost = set()
        self.links = contextlib.ExitStack()

    def strike(self):
        """Without a supervisor there is no status, and only machines can be struck."""
        if any(self.machines.by_zone[zone] is self.region for zone in self.lost):
            return self.kill_machine(None)
        return super().strike()

    def heal(self):
        self._thaw()
        self.links.close()
        for zone in self.lost:
            set_link(zone, "up")
        down = [machine for machine in self.machines.by_zone.values() if not machine.supervisor()]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda machine: machine.command("host", "--detach"), down))
        self.lost.clear()
        self.region = self.machines.agreed_supervisor()
        self.region.heal()

    def kill_machine(self, _):
        zone = self._lose_machine()
        self.machines.kill(zone)
        return f"SIGKILL to machine {zone}"

    def freeze_machine(self, _):
        zone = self._lose_machine()
        self.frozen += self.machines.freeze(zone)
        return f"SIGSTOP to machine {zone}"

    def unplug_machine(self, _):
        zone = self._lose_machine()
        set_link(zone, "down")
        return f"machine {zone} is unplugged"

    def break_link(self, _):
        zones = self.rng.sample("abc", 2)
        self.links.close()
        self.links.enter_context(broken_link(*zones))
        return f"the link between {' and '.join(zones)} is broken"

    def _lose_machine(self):
        zone = self.rng.choice(sorted(set("abc") - self.lost))
        self.lost.add(zone)
        return zone
