# SPDX-License-Identifier: Apache-2.0
"""Access to a region from another machine: SQL, the AWS API, and refused requests. The machine is a network namespace
linked to this one."""

import contextlib
import json
import os
import re
import socketserver
import subprocess
import sys
import threading

import boto3
import botocore.exceptions
import psycopg
import pytest

from harness.region import BOREALIS, PG_BIN, free_port, until

# Prints the response of PostgreSQL or a proxy to a TLS request, or nothing if the client is disconnected.
ASK_FOR_TLS = """
import socket, sys
host, port, source = sys.argv[1:]
try:
    with socket.create_connection((host, int(port)), 60, (source, 0)) as client:
        client.sendall(bytes([0, 0, 0, 8, 4, 210, 22, 47]))
        print(client.recv(1).decode())
except OSError:
    pass
"""
FORMER = "02:00:00:00:00:01"
ASK_THE_API = """
import boto3, json, os, ssl, time, urllib.error, urllib.request
rds = boto3.client("rds")
while len(found := rds.describe_db_clusters()["DBClusters"]) < 2:
    time.sleep(0.1)  # The control plane has just begun to look; whoever runs this has a time limit.
try:
    trust = ssl.create_default_context(cafile=os.environ["AWS_CA_BUNDLE"])
    metrics = urllib.request.urlopen(os.environ["AWS_ENDPOINT_URL"] + "/metrics", context=trust, timeout=60).status
except urllib.error.HTTPError as error:
    metrics = error.code
print(json.dumps([metrics, {c["DBClusterIdentifier"]: [c["Endpoint"], c["ReaderEndpoint"]] for c in found}]))
"""
ASK_A_VPC_ENDPOINT = """
import boto3, botocore.config, botocore.exceptions, sys, time
ec2 = boto3.client("ec2")
vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
made = ec2.create_vpc_endpoint(VpcId=vpc, ServiceName="com.amazonaws.us-east-1.sts", VpcEndpointType="Interface")["VpcEndpoint"]
while ec2.describe_vpc_endpoints()["VpcEndpoints"][0]["State"] != "available":
    time.sleep(0.1)  # Whoever runs this has a time limit.
once = botocore.config.Config(retries={"total_max_attempts": 1})
sts = boto3.client("sts", endpoint_url="https://" + made["DnsEntries"][0]["DnsName"], config=once)
try:
    print(sts.get_caller_identity()["Account"])
except botocore.exceptions.BotoCoreError:
    print("refused")
ec2.authorize_security_group_ingress(GroupId=made["Groups"][0]["GroupId"], IpProtocol="tcp", FromPort=443, ToPort=443, CidrIp=sys.argv[1])
print(sts.get_caller_identity()["Account"])
"""


class Machine:
    """`lan` holds the first three octets. This machine is .1, and the other is .2 and .3."""

    def __init__(self):
        self.name = f"bt-{os.getpid()}"
        self.lan = f"10.213.{os.getpid() % 250}"
        self.range = f"{self.lan}.224/28"

    def connect(self):
        near, far = f"bt{os.getpid()}a", f"bt{os.getpid()}b"
        there = ["-n", self.name]
        for line in [
            ["link", "add", near, "type", "veth", "peer", "name", far, "netns", self.name],
            ["addr", "add", f"{self.lan}.1/24", "dev", near], ["link", "set", near, "up"],
            [*there, "addr", "add", f"{self.lan}.2/24", "dev", far], [*there, "addr", "add", f"{self.lan}.3/24", "dev", far],
            [*there, "link", "set", far, "up"],
        ]:
            subprocess.run(["ip", *line], check=True, capture_output=True, text=True)

    def run(self, *line, **environment):
        return subprocess.run(
            ["ip", "netns", "exec", self.name, *map(str, line)], capture_output=True, text=True, timeout=120,
            stdin=subprocess.DEVNULL, env={**os.environ, **environment})

    def do(self, *line, **environment):
        result = self.run(*line, **environment)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout.strip()

    def ask_for_tls(self, port, source):
        return self.do(sys.executable, "-c", ASK_FOR_TLS, f"{self.lan}.1", port, f"{self.lan}.{source}")


@pytest.fixture(scope="module")
def machine():
    if os.geteuid() != 0:
        pytest.skip("needs root to create a network namespace")
    machine = Machine()
    made = subprocess.run(["ip", "netns", "add", machine.name], capture_output=True, text=True)
    if made.returncode:
        pytest.skip(f"network namespaces are unavailable: {made.stderr.strip()}")
    try:
        machine.connect()
        yield machine
    finally:
        # This also deletes the link.
        subprocess.run(["ip", "netns", "delete", machine.name], check=True)


@pytest.fixture(scope="module")
def region(machine, make_region):
    region = make_region(arguments=[
        "--engine", "both", "--mariadb-port", free_port(), "--api-port", free_port(), "--network", machine.range])
    # Another machine has had the addresses until now.
    far = f"bt{os.getpid()}b"
    for number in range(224, 240):
        line = ["replace", f"{machine.lan}.{number}", "lladdr", FORMER, "dev", far, "nud", "reachable"]
        machine.do("ip", "neigh", *line)
    region.up()
    return region


def test_other_machines_learn_who_owns_the_addresses(region, machine):
    address = endpoint(region, "demo-pg")["networkHost"]
    until("the neighbor entry is updated", lambda: FORMER not in machine.do("ip", "neigh", "show", address), 30)


def endpoint(region, cluster, kind="writer"):
    [found] = [e for c in region.status()["clusters"] if c["id"] == cluster for e in c["endpoints"] if e["kind"] == kind]
    return found


def test_the_advertised_address_works_from_every_machine(region, machine):
    said = region.command("status").stdout
    hosts = set()
    for cluster in ["demo-pg", "demo-my"]:
        for kind in ["writer", "reader"]:
            found = endpoint(region, cluster, kind)
            assert found["host"].startswith("127.") and f"@{found['host']}:" in found["url"]
            assert found["networkHost"] in said and found["url"] not in said
            hosts.add(found["networkHost"])
    assert len(hosts) == 4 and hosts <= {f"{machine.lan}.{n}" for n in range(224, 240)}
    assert region.status()["network"] == {"range": machine.range, "troubles": []}


def test_postgresql_demands_tls_of_another_machine(region, machine):
    found = endpoint(region, "demo-pg")
    authority = region.directory / "tls/authority.pem"
    question = "SELECT ssl, client_addr FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE pid = pg_backend_pid()"
    line = [f"{PG_BIN}/psql", "-XAt", "-c", question]
    secure = f"{found['networkURL']}?sslmode=verify-full&sslrootcert={authority}"
    assert machine.do(*line, secure) == f"t|{machine.lan}.2"
    refused = machine.run(*line, f"{found['networkURL']}?sslmode=disable")
    assert refused.returncode != 0 and "no encryption" in refused.stderr, refused
    # Local scripts still work unchanged.
    with psycopg.connect(found["url"], sslmode="disable", connect_timeout=60) as connection:
        assert connection.execute("SELECT 1").fetchone() == (1,)


def test_mariadb_serves_another_machine(region, machine):
    found = endpoint(region, "demo-my")
    user, password = re.match(r"mysql://(.*):(.*)@", found["networkURL"]).groups()
    line = ["mariadb", "--no-defaults", "-h", found["networkHost"], "-P", found["port"], "-u", user, f"-p{password}", "-BN", "-e"]
    assert machine.do(*line, "SELECT SUBSTRING_INDEX(USER(), '@', -1)") == f"{machine.lan}.2"
    secure = [f"--ssl-ca={region.directory / 'tls/authority.pem'}", "--ssl-verify-server-cert"]
    assert "TLS" in machine.do(*line, "SHOW STATUS LIKE 'Ssl_version'", *secure)


def test_the_api_is_reached_with_what_the_program_prints(region, machine, tmp_path):
    policy = tmp_path / "policy.json"
    policy.write_text(json.dumps({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"Bool": {"aws:SecureTransport": "true"}}}}))
    key = json.loads(region.command("access-key", "create", "far", "--policy", policy, "--json").stdout)
    script = f"""
        eval "$({BOREALIS} env --network --data {region.directory})"
        export AWS_ACCESS_KEY_ID={key["accessKeyId"]} AWS_SECRET_ACCESS_KEY={key["secretAccessKey"]}
        exec {sys.executable} -c "$PROGRAM"
        """
    metrics, found = json.loads(machine.do("sh", "-c", script, HOME=str(tmp_path), PROGRAM=ASK_THE_API))
    assert found == {
        cluster: [endpoint(region, cluster, kind)["networkHost"] for kind in ["writer", "reader"]]
        for cluster in ["demo-pg", "demo-my"]}
    assert metrics != 200, "nobody signs for them"
    # The same key over loopback, where there is no TLS.
    here = json.loads(region.command("env", "--json").stdout)
    client = boto3.client(
        "rds", endpoint_url=here["AWS_ENDPOINT_URL"], region_name=here["AWS_REGION"],
        aws_access_key_id=key["accessKeyId"], aws_secret_access_key=key["secretAccessKey"])
    with pytest.raises(botocore.exceptions.ClientError, match="AccessDenied"):
        client.describe_db_clusters()


def test_a_vpc_endpoint_serves_tls_to_clients_that_its_group_admits(region, machine, tmp_path):
    script = f"""
        eval "$({BOREALIS} env --network --data {region.directory})"
        exec {sys.executable} -c "$PROGRAM" {machine.lan}.2/32
        """
    before, after = machine.do("sh", "-c", script, HOME=str(tmp_path), PROGRAM=ASK_A_VPC_ENDPOINT).split()
    assert before == "refused" and after.isdigit()


@contextlib.contextmanager
def running(*line, log):
    """Runs a `borealis` process directly."""
    with open(log, "wb") as output:
        process = subprocess.Popen([BOREALIS, *map(str, line)], stdout=output, stderr=output, stdin=subprocess.DEVNULL)
    try:
        yield
    finally:
        process.terminate()
        process.wait(60)


def check_who_may_connect(machine, port, log):
    """Checks that only the address ending in .3 may connect."""
    until("the endpoint is listening", lambda: machine.ask_for_tls(port, 3), 60, context=log.read_text)
    assert machine.ask_for_tls(port, 2) == ""
    assert machine.ask_for_tls(port, 3) != ""


def test_an_endpoint_rejects_disallowed_clients(region, machine, tmp_path):
    """Runs a second endpoints process, with this test as its supervisor, that routes to the region's engine."""
    [cluster] = [c for c in region.ask({"command": "endpoints"})["topology"]["clusters"] if c["id"] == "demo-pg"]
    [writer] = [e for e in cluster["endpoints"] if e["kind"] == "writer"]
    port = free_port()
    place = {"host": f"{machine.lan}.1", "port": port, "networkHost": None, "allowed": [f"{machine.lan}.3/32"]}
    answer = {"ok": True, "topology": {"clusters": [{**cluster, "endpoints": [{**writer, **place}]}]}}
    reports = []

    class Supervisor(socketserver.StreamRequestHandler):
        def handle(self):
            reports.append(json.loads(self.rfile.readline())["endpoints"])
            self.wfile.write(json.dumps(answer).encode() + b"\n")

    # The test's own directory would make the socket path too long.
    path = region.directory.parent / "far.sock"
    configuration, log = tmp_path / "endpoint.json", tmp_path / "log"
    configuration.write_text(json.dumps(
        {"threads": 1, "regionSocket": str(path), "lock": str(tmp_path / "lock"), "logLevel": "info"}))
    with socketserver.ThreadingUnixStreamServer(str(path), Supervisor) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            with running("endpoint", "--config", configuration, log=log):
                check_who_may_connect(machine, port, log)
                until("the refusal is counted", lambda: [e["refused"] for e in reports[-1]["endpoints"]] == [1], 60)
        finally:
            server.shutdown()


def test_a_proxy_rejects_disallowed_clients(region, machine, tmp_path):
    found = endpoint(region, "demo-pg")
    port = free_port()
    configuration, log = tmp_path / "proxy.json", tmp_path / "log"
    configuration.write_text(json.dumps({"groups": [{
        "targets": [{"host": found["host"], "port": found["port"]}], "users": [{"name": "app", "password": "secret"}],
        "listeners": [{"host": f"{machine.lan}.1", "port": port, "allowed": [f"{machine.lan}.3"]}]}]}))
    with running("proxy", "--config", configuration, log=log):
        check_who_may_connect(machine, port, log)


def test_the_addresses_are_released(region, machine):
    """The last test here: it stops the region."""
    def routes():
        return subprocess.run(["ip", "route", "show", "table", "local"], capture_output=True, text=True, check=True).stdout
    assert f"local {machine.range} dev lo" in routes()
    region.down()
    assert machine.range not in routes()
    for text, says in [
        ("everybody", "is not an address range"), (f"{machine.lan}.0/24", f"contains this machine's own address {machine.lan}.1"),
        (f"{machine.lan}.230/28", f"write {machine.range}"), (f"{machine.lan}.9", "is not an address of this machine"),
        ("127.0.0.1", "loopback"), ("2001:db8::/64", "is not IPv4"),
    ]:
        refused = region.command("up", "--detach", "--network", text, check=False)
        assert refused.returncode != 0 and says in refused.stderr, refused
    assert region.supervisor() is None
