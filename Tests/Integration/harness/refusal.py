# SPDX-License-Identifier: Apache-2.0
"""What every error message of a command must look like."""


def refuse(region, *arguments, says, environment=None, command="up"):
    """The command fails with one line that names the trouble and a remedy in brackets."""
    before = region.supervisor()
    result = region.command(command, *arguments, check=False, environment=environment)
    assert result.returncode != 0, result.stdout
    lines = result.stderr.strip().splitlines()
    errors = [line for line in lines if line.startswith("borealis: error: ")]
    assert len(errors) == 1 and lines[-1] == errors[0], result.stderr
    assert len(lines) == 1, result.stderr
    for text in [says] if isinstance(says, str) else says:
        assert text in errors[0], errors[0]
    assert "(" in errors[0] and errors[0].rstrip().endswith(")"), f"no remedy: {errors[0]}"
    assert region.supervisor() == before
    return errors[0]
