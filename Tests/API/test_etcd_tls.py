# SPDX-License-Identifier: Apache-2.0
"""Control plane state in an etcd that requires TLS and client certificates."""

import json
import ssl
import urllib.request

import pytest
from botocore.exceptions import EndpointConnectionError

from authority import Authority
from conftest import ONCE, etcd_server, running
from harness.region import Region, until


class Secure:
    def __init__(self, directory):
        directory.mkdir(exist_ok=True)
        self.authority = Authority(directory)
        self.server, self.client = self.authority.sign("etcd"), self.authority.sign("control")
        self.stranger = Authority(directory, "stranger")
        self.context = ssl.create_default_context(cafile=self.authority.file)
        self.context.load_cert_chain(*self.client)

    def serve(self):
        certificate, key = self.server
        return etcd_server("https", [
            "--cert-file", str(certificate), "--key-file", str(key), "--client-cert-auth",
            "--trusted-ca-file", str(self.authority.file)], self.context)

    def options(self, authority=None, client=None):
        certificate, key = client or self.client
        return [
            "--state-ca", str(authority or self.authority.file), "--state-cert", str(certificate), "--state-key", str(key)]


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    return Secure(tmp_path_factory.mktemp("tls"))


@pytest.fixture(scope="module")
def address(secure):
    with secure.serve() as address:
        yield address


def test_a_region_stores_its_state_over_tls(secure, address):
    with running("--no-demo", "--state", f"https://{address}/one", *secure.options()) as api:
        name = api.name("sg")
        api.rds.create_db_subnet_group(
            DBSubnetGroupName=name, DBSubnetGroupDescription="d", SubnetIds=["subnet-1", "subnet-2"])
        request = urllib.request.Request(f"https://{address}/v3/kv/range", data=json.dumps({
            "key": "L2JvcmVhbGlz", "range_end": "L2JvcmVhbGl0", "count_only": True}).encode())
        with urllib.request.urlopen(request, timeout=10, context=secure.context) as answer:
            assert int(json.load(answer)["count"]) >= 2
        assert not (api.region.directory / "control.sqlite").exists()
        # The store's location and the TLS files are remembered.
        api.region.down()
        api.region.arguments = api.region.arguments[:-8]
        assert "--state" not in api.region.arguments
        api.region.up()
        api.wait_answers()
        assert api.rds.describe_db_subnet_groups(DBSubnetGroupName=name)["DBSubnetGroups"]


@pytest.mark.long("certificate")
@pytest.mark.parametrize("wrong", ["authority", "certificate"])
def test_untrusted_peers_are_refused(secure, address, wrong):
    """A server that another authority has signed, and a client that etcd does not know."""
    options, cause = secure.options(authority=secure.stranger.file), "CERTIFICATE_VERIFY_FAILED"
    if wrong == "certificate":
        options, cause = secure.options(client=secure.stranger.sign("control")), "_ALERT_"
    with running("--no-demo", "--state", f"https://{address}/{wrong}", *options, starts=False) as api:
        def reason():
            found = next(p for p in api.region.status()["processes"] if p["role"] == "control")
            return cause in (found.get("reason") or "") and found["reason"]
        assert "etcd at" in until("the control plane reports the reason", reason, 60)
        with pytest.raises(EndpointConnectionError):
            api.client("rds", ONCE).describe_db_clusters()


def test_unsuitable_tls_files_are_refused(secure, address, tmp_path):
    region = Region(tmp_path / "r")
    place = ["up", "--state", f"https://{address}", "--state-cert", str(secure.client[0])]
    assert "must be used together" in region.command(*place, check=False).stderr
