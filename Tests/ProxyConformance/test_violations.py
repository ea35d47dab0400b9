# SPDX-License-Identifier: Apache-2.0
"""A server that violates the protocol costs its client the connection, and nobody else anything."""
import concurrent.futures, contextlib, select, socket, socketserver, threading

import pymysql
import pytest

from proxied import free_port, until
from test_mysql_drivers import one

MARK = "garbled"


@contextlib.contextmanager
def garbling(cluster, garbage):
    """Puts a relay before the server, which answers a request that contains `MARK` with `garbage`."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            proxy = self.request
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", cluster.primary.port)) as server:
                while data := (source := select.select([proxy, server], [], [])[0][0]).recv(65536):
                    if source is server:
                        proxy.sendall(data)
                    elif MARK.encode() in data:
                        proxy.sendall(garbage)
                    else:
                        server.sendall(data)

    port, text = free_port(), cluster.config.read_text()
    relays = socketserver.ThreadingTCPServer(("127.0.0.1", port), Relay)
    relays.daemon_threads = True
    threading.Thread(target=relays.serve_forever, daemon=True).start()
    try:
        relayed = f"port: {port}}}\n    target_tls: disable\n"
        cluster.config.write_text(text.replace(f"port: {cluster.primary.port}}}\n", relayed))
        cluster.restart_proxy()
        yield
    finally:
        cluster.config.write_text(text)
        cluster.restart_proxy()
        relays.shutdown()
        relays.server_close()


@pytest.mark.parametrize("engine, garbage", [
    pytest.param("cluster", b"I\0\0\0\4" + b"Z\0\0\0\1", id="postgres: a response, then a length below four"),
    pytest.param("maria", b"\1\0\0\1\1" + b"\0\0\0\2" * 3, id="mysql: a column count, then empty packets")])
def test_the_client_of_a_garbled_backend_is_disconnected(request, engine, garbage):
    cluster = request.getfixturevalue(engine)
    with concurrent.futures.ThreadPoolExecutor() as thread, garbling(cluster, garbage):
        bystander, client = cluster.connect(), cluster.connect()
        with pytest.raises(cluster.lost):
            thread.submit(one, client, f"SELECT '{MARK}'").result(30)
        with pytest.raises((cluster.lost, pymysql.err.InterfaceError)):
            one(client, "SELECT 1")
        assert one(bystander, "SELECT 1") == 1
        assert until(lambda: "backend violated the protocol" in (cluster.directory / "proxy.log").read_text(), 10)
