# SPDX-License-Identifier: Apache-2.0
"""A cluster's instances, and steps that wait until a cluster reaches a state."""

import json
import time

from .region import until


def instances(cluster):
    """The cluster's instances, writer first."""
    return ([cluster["writer"]] if cluster["writer"] else []) + cluster["readers"]


def wait_all(region, count):
    """Every instance accepts connections, one of them as the writer, and no failover is under way."""
    def ready(status):
        cluster = status["clusters"][0]
        return (cluster["status"] == "available" and cluster["writer"] and len(instances(cluster)) == count
                and all(i["state"] == "available" for i in instances(cluster))
                and cluster.get("failover", {"isComplete": True})["isComplete"])
    return region.wait(f"{count} instances are available", ready)["clusters"][0]


def drop_cache(region, count):
    region.command("volume", "detach-cache")
    return wait_all(region, count)


def wait_writer_other_than(region, old):
    """Waits until the failover is complete and another instance is the writer."""
    def done(status):
        cluster = status["clusters"][0]
        return cluster["writer"] and cluster["writer"]["id"] != old and cluster["failover"]["isComplete"]
    return region.wait("another instance is the writer", done)["clusters"][0]


def wait_members(region, name, nodes):
    """Waits until these nodes agree that they alone are the members of a cluster's groups, and returns the groups."""
    members = nodes.split()

    def segments():
        status = region.status()
        volume = next(cluster["volume"] for cluster in status["clusters"] if cluster["id"] == name)
        return [segment for node in status["nodes"] if node["state"] == "up" and node["id"] in members
                for segment in node["detail"]["segments"] if segment["volume"] == volume]
    until(f"{name} is on {nodes}", lambda: {str(s["sets"]) for s in segments()} == {str([members])}, context=segments)
    return {segment["group"] for segment in segments()}


def fail_over(region, committer, act):
    """Disrupts the writer under commit load and waits for another instance to replace it.

    Returns the cluster's previous state, the seconds from the event to the first new commit, and the seconds without
    commits.
    """
    before = wait_all(region, len(instances(region.cluster())))
    committer.wait(50)
    moment = time.monotonic()
    act(before)
    wait_writer_other_than(region, before["writer"]["id"])
    return (before, *committer.gap_after(moment))


def remove(region, name):
    def is_gone():
        region.perform("removeInstance", instance=f"{name}-1")
        return region.perform("removeCluster", cluster=name)
    until(f"{name} is gone", is_gone)


def verify(region, name):
    def is_sound():
        result = region.command("volume", "verify", "--cluster", name, "--json", check=False)
        return result.returncode == 0 and json.loads(result.stdout.splitlines()[-1])["isSound"]
    until(f"all copies of {name} are intact", is_sound, 120, 1)


def ensure_readers(region, count):
    """Adds the readers that an earlier test of the module would have added, so that this one can run alone."""
    for _ in range(len(region.cluster()["readers"]), count):
        region.command("instance", "add")
