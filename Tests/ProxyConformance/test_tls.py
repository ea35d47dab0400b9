# SPDX-License-Identifier: Apache-2.0
"""TLS from the client to the proxy and from the proxy to the server."""
import os, pathlib, select, shutil, subprocess, tempfile

import psycopg
import pytest

from conftest import USER, Cluster
from proxied import until


@pytest.fixture(scope="module")
def tls_cluster():
    directory = pathlib.Path(tempfile.mkdtemp(prefix="borealis-proxy-"))
    made = Cluster(directory, standby=False, pool=4, tls=True)
    yield made
    made.close()
    shutil.rmtree(directory, ignore_errors=True)


def test_clients_may_use_tls(tls_cluster):
    with tls_cluster.connect(sslmode="require") as c:
        assert c.pgconn.ssl_in_use
        assert c.execute("SELECT length(repeat('x', 5000000))").fetchone()[0] == 5000000
        assert len(c.execute("SELECT repeat('x', 5000000)").fetchone()[0]) == 5000000
    with tls_cluster.connect(sslmode="verify-full", sslrootcert=str(tls_cluster.directory / "cert.pem"), host="localhost",
                             hostaddr="127.0.0.1") as c:
        assert c.execute("SELECT 1").fetchone()[0] == 1
    with tls_cluster.connect(sslmode="disable") as c:
        assert not c.pgconn.ssl_in_use


def test_clients_may_begin_with_the_handshake(tls_cluster):
    with tls_cluster.connect(sslmode="require", sslnegotiation="direct") as c:
        assert c.pgconn.ssl_in_use and c.execute("SELECT 1").fetchone() == (1,)


def test_tls_can_be_required(tls_cluster):
    """This applies to new clients. Existing clients without TLS stay connected."""
    text = tls_cluster.config.read_text()
    clear = tls_cluster.connect(sslmode="disable")
    tls_cluster.reload_proxy(text.replace("tls: {cert", "require_tls: true, tls: {cert"))
    assert until(lambda: "requires TLS" in refusal(tls_cluster, sslmode="disable"), 10)
    with tls_cluster.connect(sslmode="require") as c:
        assert c.execute("SELECT 1").fetchone()[0] == 1
    assert clear.execute("SELECT 1").fetchone()[0] == 1
    tls_cluster.reconfigure(text)
    assert until(lambda: refusal(tls_cluster, sslmode="disable") == "", 10)


def test_sni_and_client_certificates(tls_cluster, tmp_path):
    """The proxy picks its certificate by the requested name, and clients must present their own."""
    def certificate(name):
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-addext",
                        f"subjectAltName=DNS:{name}", "-days", "2", "-keyout", tmp_path / f"{name}.key", "-out",
                        tmp_path / f"{name}.pem"], check=True, stderr=subprocess.DEVNULL)
        (tmp_path / f"{name}.key").chmod(0o600)
        return f"{{certificate: {tmp_path}/{name}.pem, key: {tmp_path}/{name}.key}}"
    text = tls_cluster.config.read_text()
    hosts = f"hosts: {{one.test: {certificate('one.test')}, '*.two.test': {certificate('a.two.test')}}}"
    certificate("client")
    tls_cluster.reload_proxy(text.replace("tls: {cert", f"tls: {{{hosts}, client_ca: {tmp_path}/client.pem, cert"))
    shown = dict(sslmode="verify-full", sslcert=str(tmp_path / "client.pem"), sslkey=str(tmp_path / "client.key"),
                 hostaddr="127.0.0.1")

    def greets(name):
        return refusal(tls_cluster, host=name, sslrootcert=str(tmp_path / f"{name}.pem"), **shown)
    try:
        assert until(lambda: greets("one.test") == "", 10), greets("one.test")
        assert greets("a.two.test") == ""
        own = str(tls_cluster.directory / "cert.pem")
        assert refusal(tls_cluster, host="localhost", sslrootcert=own, **shown) == ""
        assert refusal(tls_cluster, sslmode="require") != ""
        assert "requires TLS" in refusal(tls_cluster, sslmode="disable")
    finally:
        tls_cluster.reconfigure(text)
    assert until(lambda: refusal(tls_cluster, sslmode="require") == "", 10)


def test_a_pool_may_end_before_its_last_connection(tls_cluster):
    """With TLS, a connection to a server is closed a moment after its pool has let go of it."""
    text = tls_cluster.config.read_text()
    encrypt(tls_cluster)
    tls_cluster.config.write_text(text.replace("    targets:", "    target_tls: require\n    targets:").replace(
        "max_connections: 4", "max_connections: 4, connection_age_seconds: 1"))
    try:
        tls_cluster.restart_proxy()
        with tls_cluster.connect() as c:
            assert c.execute("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").fetchone()[0]
        assert until(lambda: not tls_cluster.show("pools"), 10)
        assert not until(lambda: tls_cluster.proxy.poll() is not None, 1), "the proxy has ended"
        with tls_cluster.connect() as c:
            assert c.execute("SELECT 1").fetchone()[0] == 1
    finally:
        tls_cluster.config.write_text(text)
        tls_cluster.restart_proxy()


def test_tls_to_the_server_can_be_enabled_later(tls_cluster):
    """This applies to new connections, and no client is disconnected."""
    text = tls_cluster.config.read_text()
    encrypt(tls_cluster)
    with tls_cluster.connect() as stays:
        def is_encrypted():
            return stays.execute("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").fetchone()[0]
        assert not is_encrypted()
        young = text.replace("max_connections: 4", "max_connections: 4, connection_age_seconds: 1")
        tls_cluster.reload_proxy(young.replace("    targets:", "    target_tls: require\n    targets:"))
        try:
            assert until(is_encrypted, 20)
        finally:
            tls_cluster.reload_proxy(young)
        assert until(lambda: not is_encrypted(), 20)
    tls_cluster.reconfigure(text)


def test_a_target_must_present_a_certificate_from_its_authority(tls_cluster, tmp_path):
    """Names are only checked with verify-full. The certificate names localhost but no address."""
    text, log = tls_cluster.config.read_text(), tls_cluster.directory / "proxy.log"
    encrypt(tls_cluster)
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=other", "-days", "2",
                    "-keyout", tmp_path / "other.key", "-out", tmp_path / "other.pem"], check=True,
                   stderr=subprocess.DEVNULL)

    def believe(authority, mode="require", host="127.0.0.1"):
        tls_cluster.config.write_text(text.replace(
            "    targets:", f"    target_tls: {mode}\n    target_ca: {authority}\n    targets:").replace(
            "      - {host: 127.0.0.1", f"      - {{host: {host}"))
    try:
        believe(tls_cluster.directory / "cert.pem")
        tls_cluster.restart_proxy()
        with tls_cluster.connect() as c:
            assert c.execute("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()").fetchone()[0]
        believe(tls_cluster.directory / "cert.pem", "verify-full", "localhost")
        tls_cluster.restart_proxy()
        believe(tls_cluster.directory / "cert.pem", "verify-full")
        with pytest.raises(psycopg.OperationalError):
            tls_cluster.restart_proxy(patience=0, connect_timeout=2)
        assert until(lambda: "failedToValidateHostname" in log.read_text(), 10)
        believe(tmp_path / "other.pem")
        with pytest.raises(psycopg.OperationalError):
            tls_cluster.restart_proxy(patience=0, connect_timeout=2)
        assert until(lambda: "CERTIFICATE_VERIFY_FAILED" in log.read_text(), 10)
        assert refusal(tls_cluster, connect_timeout=2) != ""
    finally:
        tls_cluster.config.write_text(text)
        tls_cluster.restart_proxy()


def encrypt(cluster):
    """Enables TLS on the server, with the proxy's certificate."""
    data = cluster.primary.data
    for own, name in ("cert.pem", "server.crt"), ("key.pem", "server.key"):
        shutil.copy(cluster.directory / own, data / name)
        (data / name).chmod(0o600)
        if os.getuid() == 0:
            shutil.chown(data / name, USER)
    with cluster.primary.connect() as c:
        c.execute("ALTER SYSTEM SET ssl = on")
        c.execute("SELECT pg_reload_conf()")


def refusal(cluster, **how):
    """The error that a client receives, or nothing if it logs in."""
    try:
        with cluster.connect(**how) as c:
            c.execute("SELECT 1")
        return ""
    except psycopg.OperationalError as error:
        return str(error)


def test_the_rest_of_a_lost_transaction_is_not_run(tls_cluster):
    """A client that is not waiting for a response does not notice the TLS shutdown."""
    with tls_cluster.servers[0].connect() as server:
        c = tls_cluster.connect(sslmode="require")
        c.execute("CREATE TABLE halves (x int)")
        c.execute("BEGIN")
        pid = c.execute("SELECT pg_backend_pid()").fetchone()[0]
        server.execute("SELECT pg_terminate_backend(%s)", [pid])
        assert until(lambda: select.select([c.pgconn.socket], [], [], 0)[0], 10), "the proxy has given it up"
        c.pgconn.send_query(b"INSERT INTO halves VALUES (2)")
    with tls_cluster.connect() as other:
        assert not until(lambda: other.execute("SELECT count(*) FROM halves").fetchone()[0], 0.5)
