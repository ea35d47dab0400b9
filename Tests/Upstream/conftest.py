# SPDX-License-Identifier: Apache-2.0
"""Downloads the suites from Debian, in the versions of the installed engines. Nothing is installed."""
import pathlib
import re
import subprocess
import tempfile

import pytest


class Packages:
    """A private apt state, which knows source packages too."""

    def __init__(self, directory):
        self.directory = directory
        (directory / "lists/partial").mkdir(parents=True)
        for path in pathlib.Path("/etc/apt").glob("**/*"):
            if path.suffix in (".list", ".sources"):
                text = re.sub(r"(?m)^Types: deb$", "Types: deb deb-src", path.read_text())
                (directory / path.name).write_text(re.sub(r"(?m)^deb (.*)", r"deb \1\ndeb-src \1", text))
        # An unrelated repository may be unreachable. A missing package is reported when it is needed.
        self.apt("update", check=False)

    def apt(self, *arguments, check=True):
        places = {"Etc::sourcelist": "/dev/null", "Etc::sourceparts": self.directory, "Cache": self.directory,
                  "State::lists": self.directory / "lists"}
        options = [f"-oDir::{name}={path}" for name, path in places.items()]
        result = subprocess.run(["apt-get", *options, *arguments], cwd=self.directory, capture_output=True, text=True)
        assert not (check and result.returncode), f"{result.stderr}If Debian has dropped this version, upgrade it here."

    @staticmethod
    def version(installed):
        return subprocess.check_output(["dpkg-query", "-Wf", "${Version}", installed], text=True)

    def unpack(self, name, matching=None):
        """Unpacks a binary package, and returns the `usr` directory that all of them share."""
        self.apt("download", f"{name}={self.version(matching)}" if matching else name)
        subprocess.run(["dpkg", "-x", *self.directory.glob(f"{name}_*.deb"), self.directory], check=True)
        return self.directory / "usr"

    def source(self, name):
        """Unpacks the upstream source of an installed package, and returns its directory."""
        self.apt("source", "--download-only", f"{name}={self.version(name)}")
        (target := self.directory / name).mkdir()
        subprocess.run(["tar", "xf", *self.directory.glob(f"{name}_*.orig.tar.bz2"), "--strip-components=1"],
                       cwd=target, check=True)
        return target


def public_directory():
    """The engines read and write the suites' files under their own accounts."""
    with tempfile.TemporaryDirectory(prefix="bu-") as name:
        pathlib.Path(name).chmod(0o755)
        yield pathlib.Path(name)


@pytest.fixture(scope="session")
def packages():
    for directory in public_directory():
        yield Packages(directory)


@pytest.fixture
def directory():
    yield from public_directory()
