# SPDX-License-Identifier: Apache-2.0
"""Control plane state in etcd: stored keys, leader election, and the behavior of a second control plane."""

import base64
import http.server
import json
import pathlib
import signal
import socket
import subprocess
import tempfile
import threading
import urllib.request

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from conftest import ONCE, running
from harness.region import BOREALIS, Failed, free_port, kill, until
from test_resources import refused


def call(etcd, path, **request):
    data = json.dumps(request).encode()
    url = f"http://{etcd.removeprefix('etcd://')}/v3/{path}"
    with urllib.request.urlopen(urllib.request.Request(url, data=data), timeout=10) as answer:
        return json.load(answer)


def b64(text):
    return base64.b64encode(text.encode()).decode()


def keys(etcd, prefix):
    end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    answer = call(etcd, "kv/range", key=b64(prefix), range_end=b64(end), keys_only=True)
    return [base64.b64decode(pair["key"]).decode() for pair in answer.get("kvs", [])]


def test_resources_are_stored_in_etcd(etcd, etcd_api):
    name = etcd_api.name("sg")
    etcd_api.rds.create_db_subnet_group(
        DBSubnetGroupName=name, DBSubnetGroupDescription="d", SubnetIds=["subnet-1", "subnet-2"])
    assert f"/borealis/one/doc/subnetGroup/{name}" in keys(etcd, "/borealis/one/doc/")
    assert not (etcd_api.region.directory / "control.sqlite").exists()
    etcd_api.rds.delete_db_subnet_group(DBSubnetGroupName=name)
    assert f"/borealis/one/doc/subnetGroup/{name}" not in keys(etcd, "/borealis/one/doc/")


@pytest.mark.long
def test_an_unresponsive_member_blocks_nothing(etcd):
    """Reloading a name that begins with an accent does not block anything either."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        members = etcd.replace("//", f"//127.0.0.1:{silent.getsockname()[1]},")
        with running("--no-demo", "--state", f"{members}/silent") as api:
            name = "\N{COMBINING ACUTE ACCENT}x"
            api.client("cloudwatch").put_metric_alarm(
                AlarmName=name, Namespace="AWS/RDS", MetricName="CPUUtilization", Statistic="Average", Period=60,
                EvaluationPeriods=1, Threshold=1, ComparisonOperator="GreaterThanThreshold")
            api.kill_control_plane()
            api.wait_answers()
            first = api.region.process("control")
            with pytest.raises(AssertionError):
                until("the lease expires", lambda: api.region.process("control") != first, 15)
            assert [alarm["AlarmName"] for alarm in api.client("cloudwatch").describe_alarms()["MetricAlarms"]] == [name]


@pytest.mark.long
def test_lost_access_keys_are_not_replaced_silently(etcd):
    with running("--no-demo", "--state", f"{etcd}/lost") as api:
        api.wait_answers()
        path = api.region.directory / "keys/access.json"
        path.rename(path.with_suffix(".away"))
        kill(api.region.process("control"))
        until("the reason is given", lambda: any(
            "access.json is missing" in (process.get("reason") or "") for process in api.region.status()["processes"]))
        assert not path.exists()
        path.with_suffix(".away").rename(path)
        api.wait_answers()


@pytest.mark.long
def test_another_regions_state_is_refused(etcd, etcd_api):
    with running("--no-demo", "--state", f"{etcd}/one", starts=False) as other:
        until("the reason is given", lambda: any(
            "belong to another region" in (process.get("reason") or "")
            for process in other.region.status()["processes"]))


@pytest.mark.long
def test_a_leader_notices_that_etcd_has_lost_commits(etcd):
    """As after a snapshot is restored, the leader's key is unchanged, but the latest commit is not the leader's."""
    with running("--no-demo", "--state", f"{etcd}/restored") as api:
        api.wait_answers()
        iam, first = api.client("iam", ONCE), api.region.process("control")
        iam.create_user(UserName="ada")
        call(etcd, "kv/put", key=b64("/borealis/restored/owner"), ignore_value=True)
        with pytest.raises((BotoCoreError, ClientError)):
            iam.create_user(UserName="bob")
        until("the control plane restarts", lambda: api.region.process("control") not in (first, None))
        api.wait_answers()
        assert [user["UserName"] for user in iam.list_users()["Users"]] == ["ada"]


def test_the_state_store_cannot_be_changed(etcd_api):
    with pytest.raises(Failed) as error:
        etcd_api.region.command("up", "--state", "sqlite", "--data", etcd_api.region.directory)
    assert "already running" in error.value.line


def second(etcd_api, directory, **changes):
    """Runs a second control plane for the same region, as another machine would."""
    region = etcd_api.region.directory
    settings = json.loads((region / "run/control.json").read_text())
    keys = pathlib.Path(directory) / "access.json"
    keys.write_text((region / "keys/access.json").read_text())
    settings |= {
        "port": free_port(), "lock": f"{directory}/lock", "failureFile": f"{directory}/error", "accessKeys": str(keys),
        **changes}
    path = pathlib.Path(directory) / "control.json"
    path.write_text(json.dumps(settings))
    process = subprocess.Popen(
        [BOREALIS, "control", "--config", str(path)], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
        stderr=open(f"{directory}/log", "wb"))
    return process, settings["port"], pathlib.Path(directory) / "log"


@pytest.mark.long
def test_the_control_plane_of_a_successor_displaces_a_running_leader(etcd_api, tmp_path):
    etcd_api.wait_answers()
    first = etcd_api.region.process("control")
    process, port, _ = second(etcd_api, tmp_path, term=2)
    try:
        until("the former leader exits", lambda: etcd_api.region.process("control") != first, 60)
        log = etcd_api.region.directory / "logs/control.log"
        until("it stands by", lambda: "term 2 at" in log.read_text(), 60)
        etcd_api.client("rds", endpoint_url=f"http://127.0.0.1:{port}").describe_db_clusters()
    finally:
        process.terminate()
        process.wait(30)
    etcd_api.wait_answers()


def test_one_leads_and_the_other_takes_over(etcd, etcd_api):
    with tempfile.TemporaryDirectory(prefix="bt-") as directory:
        process, port, log = second(etcd_api, directory)
        try:
            until(
                "the second control plane waits", lambda: "another control plane is the leader" in log.read_text(), 60)
            name = etcd_api.name("sg")
            etcd_api.rds.create_db_subnet_group(
                DBSubnetGroupName=name, DBSubnetGroupDescription="d", SubnetIds=["subnet-1", "subnet-2"])
            iam = etcd_api.client("iam")
            iam.create_user(UserName="ada")
            key = iam.create_access_key(UserName="ada")["AccessKey"]
            settings = {
                "aws_access_key_id": key["AccessKeyId"], "aws_secret_access_key": key["SecretAccessKey"]}
            session = etcd_api.client("sts", **settings).get_session_token()["Credentials"]
            # The leader loses its leadership: its next write is refused, and it exits. It is frozen until the other one
            # leads, because it could otherwise restart and win again.
            first = etcd_api.region.process("control")
            kill(first, signal.SIGSTOP)
            call(etcd, "kv/deleterange", key=b64("/borealis/one/leader"))
            other = etcd_api.client("rds", ONCE, endpoint_url=f"http://127.0.0.1:{port}")

            def leads():
                try:
                    return other.describe_db_subnet_groups(DBSubnetGroupName=name)["DBSubnetGroups"]
                except Exception:
                    return None
            try:
                until("the second control plane leads with the same state", leads, 60)
            finally:
                kill(first, signal.SIGCONT)
            temporary = {
                "aws_access_key_id": session["AccessKeyId"], "aws_secret_access_key": session["SecretAccessKey"],
                "aws_session_token": session["SessionToken"]}
            for credentials in (settings, temporary):
                sts = etcd_api.client("sts", ONCE, endpoint_url=f"http://127.0.0.1:{port}", **credentials)
                assert sts.get_caller_identity()["Arn"].endswith(":user/ada")
            try:
                etcd_api.once.delete_db_subnet_group(DBSubnetGroupName=name)
            except Exception:
                pass
            until("the first control plane has exited", lambda: etcd_api.region.process("control") != first, 60)
            assert other.describe_db_subnet_groups(DBSubnetGroupName=name)["DBSubnetGroups"]
            other.delete_db_subnet_group(DBSubnetGroupName=name)
        finally:
            process.terminate()
            process.wait(30)
    # A clean shutdown hands leadership back immediately.
    etcd_api.wait_answers()
    refused(etcd_api.rds.describe_db_subnet_groups, "DBSubnetGroupNotFoundFault", DBSubnetGroupName=name)


class Cut:
    """A relay to etcd that can drop the response to the next write, or report that etcd is full."""

    def __init__(self, target):
        self.target, self.armed, self.lost = target, None, threading.Event()
        cut, self.full = self, None

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["content-length"]))
                if cut.full == "refusing" and self.path == "/v3/kv/txn":
                    return self.send_error(429)
                with urllib.request.urlopen(urllib.request.Request(f"http://{cut.target}{self.path}", data=body)) as answer:
                    status, text = answer.status, answer.read()
                if cut.armed and self.path == "/v3/kv/txn" and cut.armed in body:
                    cut.armed = None
                    cut.lost.set()
                    self.close_connection = True
                    return
                self.send_response(429 if cut.full and self.path == "/v3/kv/txn" else status)
                self.send_header("content-length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()


@pytest.fixture
def cut(etcd):
    cut = Cut(etcd.removeprefix("etcd://"))
    yield cut
    cut.server.shutdown()
    cut.server.server_close()


def test_a_change_whose_answer_is_lost(cut):
    """etcd applied the change but the response was lost. The control plane rereads the state instead of trusting its
    own copy."""
    with running("--no-demo", "--state", f"etcd://127.0.0.1:{cut.server.server_port}/two") as api:
        name, old = api.name("sg"), api.region.process("control")
        wish = {"DBSubnetGroupName": name, "DBSubnetGroupDescription": "d", "SubnetIds": ["subnet-1", "subnet-2"]}
        cut.armed = b64(f"/borealis/two/doc/subnetGroup/{name}").encode()
        with pytest.raises((ClientError, BotoCoreError)):
            api.client("rds", ONCE).create_db_subnet_group(**wish)
        assert cut.lost.is_set()
        until("the control plane has restarted", lambda: api.region.process("control") not in (None, old), 60)
        api.wait_answers()
        assert api.rds.describe_db_subnet_groups(DBSubnetGroupName=name)["DBSubnetGroups"]
        refused(api.rds.create_db_subnet_group, "DBSubnetGroupAlreadyExists", **wish)


def test_a_full_etcd_may_still_apply_a_change(cut):
    with running("--no-demo", "--state", f"etcd://127.0.0.1:{cut.server.server_port}/full") as api:
        rds, wish = api.client("rds", ONCE), {"DBSubnetGroupDescription": "d", "SubnetIds": ["subnet-1", "subnet-2"]}
        cut.full = "applying"
        rds.create_db_subnet_group(DBSubnetGroupName="applied", **wish)
        cut.full = "refusing"
        refused(rds.create_db_subnet_group, "InternalFailure", DBSubnetGroupName="refused", **wish)
        names = {group["DBSubnetGroupName"] for group in rds.describe_db_subnet_groups()["DBSubnetGroups"]}
        assert names - {"default"} == {"applied"}


@pytest.mark.long
def test_a_partitioned_leader_exits_with_its_lease(cut):
    """Trying all members would take 150 s."""
    members = ",".join([f"127.0.0.1:{cut.server.server_port}"] * 30)
    with running("--no-demo", "--state", f"etcd://{members}/partitioned") as api:
        old = api.region.process("control")
        # It still listens, but does not answer.
        cut.server.shutdown()
        until("the leader exits", lambda: api.region.process("control") != old, 40)


@pytest.mark.long
def test_a_large_change_whose_answer_is_lost(cut, etcd):
    """In the middle of a batch: nothing else is written before the next leader has carried out the rest."""
    with running("--no-demo", "--state", f"etcd://127.0.0.1:{cut.server.server_port}/three") as api:
        events = [f"{number:020}" for number in range(150)]
        for event in events:
            record = {
                "id": event, "sourceType": "db-cluster", "source": "c", "sourceARN": "a", "event": "RDS-EVENT-0170",
                "categories": [], "message": "m", "date": 1}
            call(etcd, "kv/put", key=b64(f"/borealis/three/doc/event/{event}"), value=b64(json.dumps(record)))
        # The events have expired, so loading them deletes them all at once, which exceeds one etcd transaction.
        cut.armed = b64(f"/borealis/three/doc/event/{events[77]}").encode()
        kill(api.region.process("control"))
        until("the response is lost", cut.lost.is_set, 60)
        log = api.region.directory / "logs/control.log"
        until("the control plane steps down", lambda: "is no longer the leader" in log.read_text(), 60)
        api.wait_answers()
        until("the events are gone", lambda: not keys(etcd, "/borealis/three/doc/event/"), 60)
        assert keys(etcd, "/borealis/three/batch/") == []


def test_a_large_change_is_all_or_nothing(etcd, etcd_api):
    """With more documents than fit in one etcd transaction, the next leader completes a stored batch."""
    first = etcd_api.region.process("control")
    record = {"id": "", "description": "d", "subnets": [{"id": "subnet-1", "zone": "us-east-1a"}], "tags": []}
    changes = []
    for number in range(90):
        value = base64.b64encode(json.dumps({**record, "id": f"batch-{number}"}).encode()).decode()
        changes.append({"put": {"_0": {"kind": "subnetGroup", "id": f"batch-{number}"}, "_1": value}})
    call(etcd, "kv/put", key=b64("/borealis/one/batch/000"), value=b64(json.dumps(changes)))
    kill(first)
    until("the control plane has restarted", lambda: etcd_api.region.process("control") not in (None, first), 60)
    etcd_api.wait_answers()
    pages = etcd_api.rds.get_paginator("describe_db_subnet_groups").paginate()
    found = [g["DBSubnetGroupName"] for page in pages for g in page["DBSubnetGroups"]]
    assert sum(name.startswith("batch-") for name in found) == 90
    assert keys(etcd, "/borealis/one/batch/") == []
    for name in found:
        if name.startswith("batch-"):
            etcd_api.rds.delete_db_subnet_group(DBSubnetGroupName=name)
