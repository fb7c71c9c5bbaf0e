"""Every common login shell passes a command's arguments, input and exit code on unchanged."""

import shutil
import subprocess
from pathlib import Path

import pytest

from etcdtui import shell
from etcdtui.remote.ssh.login_shell import format_command

SHELLS = {"sh": (), "bash": ("--norc",), "zsh": ("-f",), "tcsh": ("-f",), "fish": ("--no-config",)}
ONE_LINE = [
    "",
    "it's",
    "a!b !! !$",
    "\\",
    "\\\\'",
    "$HOME `id` (id)",
    "=ls",
    "%self",
    "~",
    "{a,b} *",
    "é\t\r#",
]
SCRIPTS = [path.read_text() for path in sorted(Path(shell.__file__).parent.glob("probe/*.sh"))]


@pytest.mark.parametrize("name", SHELLS)
@pytest.mark.parametrize("args", [ONE_LINE, [*ONE_LINE, "\n", "a\\\n\nb\n", *SCRIPTS]], ids=["line", "lines"])
def test_login_shell_runs_exactly_the_given_command(name, args, tmp_path, monkeypatch):
    if not shutil.which(name):
        pytest.skip(f"no {name} on this machine")
    monkeypatch.setenv("HOME", str(tmp_path))
    command = format_command(["sh", "-c", 'printf "%s\\0" "$@"; cat; exit 7', "sh", *args])
    result = subprocess.run([name, *SHELLS[name], "-c", command], input=b"input", capture_output=True)
    assert (result.returncode, result.stdout.decode().split("\0")) == (7, [*args, "input"]), result.stderr
