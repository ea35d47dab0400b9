# SPDX-License-Identifier: Apache-2.0
"""Programs that Debian 12 lacks, from conda-forge."""

import subprocess


def install(package, prefix):
    """Installs a package with micromamba, readable by every account. Returns the directory of its programs."""
    line = ["micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--channel", "conda-forge", package]
    subprocess.run(line, check=True, timeout=900, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, umask=0o022)
    return f"{prefix}/bin"
