"""The scripts that run on hosts are valid in every shell, and pass shellcheck."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

import etcdtui.shell
from etcdtui.shell import load_script

SCRIPTS_DIRECTORY = Path(etcdtui.shell.__file__).parent
FILES = sorted(SCRIPTS_DIRECTORY.rglob("*.sh"))
INCLUDED = {
    (file.parent / name).resolve()
    for file in FILES
    for name in re.findall(r"^\. (\S+)$", file.read_text("utf-8"), re.MULTILINE)
}
TOP_LEVEL_SCRIPTS = [file for file in FILES if file not in INCLUDED]


@pytest.mark.parametrize("shell", ["dash", "bash", "busybox sh"])
def test_every_script_passes_the_syntax_check_of_each_shell(shell):
    argv = shell.split()
    if not shutil.which(argv[0]):
        pytest.skip(f"no {argv[0]} on this machine")
    for file in TOP_LEVEL_SCRIPTS:
        text = load_script(str(file.relative_to(SCRIPTS_DIRECTORY).with_suffix("")))
        assert text.strip() and not re.search(r"^\. \.", text, re.MULTILINE), "includes are inlined"
        completed = subprocess.run([*argv, "-n"], input=text, text=True, capture_output=True)
        assert (completed.returncode, completed.stderr) == (0, ""), file


@pytest.mark.tier("ci")
@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
def test_shellcheck_reports_no_warnings():
    completed = subprocess.run(
        ["shellcheck", "-x", "-P", "SCRIPTDIR", "-S", "warning", "-f", "gcc", *TOP_LEVEL_SCRIPTS],
        text=True,
        capture_output=True,
    )
    assert completed.stdout + completed.stderr == ""
