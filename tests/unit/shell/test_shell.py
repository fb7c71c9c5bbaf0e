"""The scripts that run on hosts are valid in every shell, and pass shellcheck."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

import etcdtui.shell
from etcdtui.shell import load_script

FOLDER = Path(etcdtui.shell.__file__).parent
FILES = sorted(FOLDER.rglob("*.sh"))
INCLUDED = {
    (file.parent / name).resolve()
    for file in FILES
    for name in re.findall(r"^\. (\S+)$", file.read_text("utf-8"), re.MULTILINE)
}
WHOLE = [file for file in FILES if file not in INCLUDED]


@pytest.mark.parametrize("shell", ["dash", "bash", "busybox sh"])
def test_a_shell_takes_it(shell):
    words = shell.split()
    if not shutil.which(words[0]):
        pytest.skip(f"no {words[0]} on this machine")
    for file in WHOLE:
        text = load_script(str(file.relative_to(FOLDER).with_suffix("")))
        assert text.strip() and not re.search(r"^\. \.", text, re.MULTILINE), "includes are inlined"
        told = subprocess.run([*words, "-n"], input=text, text=True, capture_output=True)
        assert (told.returncode, told.stderr) == (0, ""), file


@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
def test_shellcheck_has_nothing_to_say():
    told = subprocess.run(
        ["shellcheck", "-x", "-P", "SCRIPTDIR", "-S", "warning", "-f", "gcc", *WHOLE],
        text=True,
        capture_output=True,
    )
    assert told.stdout + told.stderr == ""
