# SPDX-License-Identifier: Apache-2.0
"""What the clusters of both engines have in common: a directory, servers, and a proxy over them."""
import contextlib, functools, itertools, os, pathlib, signal, socket, subprocess, tempfile, threading, time
import urllib.request, weakref

ROOT = pathlib.Path(__file__).resolve().parents[2]
BOREALIS = os.environ.get("BOREALIS", str(ROOT / ".build/release/borealis"))

# Above the ports that regions use, and below Linux's ephemeral range, where an outgoing connection could take a port
# before we listen on it.
PORTS = itertools.islice(itertools.cycle(range(30000, 32768)), os.getpid() * 397 % 2768, None)


# The current test's connections to a proxy. See `close_clients` in conftest.py.
CLIENTS = weakref.WeakSet()


def tracked(client):
    CLIENTS.add(client)
    return client


def free_port():
    for port in PORTS:
        with socket.socket() as s, contextlib.suppress(OSError):
            s.bind(("127.0.0.1", port))
            return port


def until(condition, seconds, pause=0.05):
    """Polls `condition` and returns its first truthy result, or its last result on timeout."""
    deadline = time.time() + seconds
    while True:
        # Read the clock first, so that a stall is followed by another attempt.
        is_late = time.time() > deadline
        found = condition()
        if found or is_late:
            return found
        time.sleep(pause)


@contextlib.contextmanager
def once(condition, action):
    """Runs `action` on another thread as soon as `condition` holds, and waits for it at the end of the block."""
    thread = threading.Thread(target=lambda: until(condition, 20) and action(), daemon=True)
    thread.start()
    yield
    thread.join(30)
    assert not thread.is_alive(), "the action got no answer"


@functools.cache
def template(make):
    """A directory in which `make` has filled `data`."""
    directory = tempfile.TemporaryDirectory(prefix="borealis-proxy-")
    os.chmod(directory.name, 0o777)
    make(pathlib.Path(directory.name) / "data")
    return directory


def install(make, data):
    """Creates a server's data directory. `make` takes seconds, so it runs once and its result is copied."""
    subprocess.run(["cp", "-a", "--sparse=always", f"{template(make).name}/data", data], check=True)


class Proxied:
    """The servers in `self.servers` and a proxy in front of them. Each engine's subclass defines the users.

    `lost` is the exception that a driver raises when it cannot connect.
    """

    lost = OSError

    def prepare(self, directory, tls=False):
        self.directory = directory
        os.chmod(directory, 0o777)
        self.port, self.reader_port, self.split_port, self.metrics_port = (free_port() for _ in range(4))
        self.certificate, self.proxy, self.servers = "", None, []
        if tls:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-days",
                            "2", "-keyout", directory / "key.pem", "-out", directory / "cert.pem"], check=True,
                           stderr=subprocess.DEVNULL)
            self.certificate = f", tls: {{certificate: {directory}/cert.pem, key: {directory}/key.pem}}"

    def configure(self, engine, admin, users, pool, more=""):
        """Writes the proxy's configuration. `users` and `more` are YAML lines; `pool` goes inside the pool's braces."""
        targets = "".join(f"      - {{host: 127.0.0.1, port: {s.port}}}\n" for s in self.servers)
        self.config = self.directory / "proxy.yaml"
        self.config.write_text(f"""
name: test
threads: {os.environ.get("BOREALIS_PROXY_THREADS", "1")}
metrics: {{host: 127.0.0.1, port: {self.metrics_port}}}
admin_users: [{admin}]
groups:
  - engine: {engine}
    targets:
{targets}
    listeners:
      - {{name: rw, port: {self.port}{self.certificate}}}
      - {{name: ro, port: {self.reader_port}, role: READ_ONLY}}
      - {{name: split, port: {self.split_port}, read_write_split: true}}
    users:
{users}
{more}
    pool: {{{pool}}}
""")

    def spawn(self, config, log):
        with open(self.directory / log, "a") as out:
            return subprocess.Popen([BOREALIS, "proxy", "--config", str(config)], stdin=subprocess.DEVNULL, stdout=out,
                                    stderr=subprocess.STDOUT)

    def start_proxy(self, patience=20, **kw):
        """Returns once a client can log in, or raises its error after the port has been open for `patience` seconds."""
        self.proxy = self.spawn(self.config, "proxy.log")
        limit = time.time() + 20
        deadline = time.time() + patience
        while True:
            try:
                return self.connect(**kw).close()
            except self.lost as error:
                assert self.proxy.poll() is None, (self.directory / "proxy.log").read_text()
                if time.time() > (limit if self.refused(error) else deadline):
                    raise
                time.sleep(0.1)

    def refused(self, error):
        """Whether `error` means that nobody listens yet."""
        return False

    def restart_proxy(self, patience=20, **kw):
        self.stop_proxy()
        self.start_proxy(patience, **kw)

    def reload_proxy(self, text):
        """Makes the running proxy reload with `text` as its configuration."""
        # Replace the file atomically, because an earlier reload may still be pending.
        new = self.config.with_name("proxy.new")
        new.write_text(text)
        new.replace(self.config)
        self.proxy.send_signal(signal.SIGHUP)

    def reconfigure(self, text):
        """Reloads a valid configuration and waits until it takes effect."""
        def times():
            return (self.directory / "proxy.log").read_text().count("configuration reloaded")
        before = times()
        self.reload_proxy(text)
        assert until(lambda: times() > before, 10)

    def has_waiting_client(self):
        return any(client["state"] == "waiting" for client in self.show("clients"))

    def none_borrowed(self):
        """Waits until every backend is back in its pool."""
        return until(lambda: all(pool["borrowed"] == "0" for pool in self.show("pools")), 20)

    def stop_proxy(self):
        if self.proxy:
            self.proxy.terminate()
            self.proxy.wait(10)

    def metrics(self):
        """Values by name and labels, as `('Targets', '{ProxyName="test"}')`."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics_port}/metrics", timeout=10) as answer:
            lines = [line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if not line.startswith("#")]
        return {tuple(series.replace("{", " {", 1).split(" ", 1)): float(value) for series, value in lines}

    def metric(self, name, **labels):
        """The value of the series with exactly these labels besides the proxy's name, or 0 if there is none."""
        labels = ",".join(f'{key}="{value}"' for key, value in dict(ProxyName="test", **labels).items())
        return self.metrics().get((name, "{" + labels + "}"), 0)

    def no_pins(self):
        """A pin is released shortly after the client's response, when the audit completes on another event loop."""
        return until(lambda: not self.pins(), 20)

    def close(self):
        self.stop_proxy()
        for server in self.servers:
            try:
                server.kill()
            except subprocess.SubprocessError:
                pass
