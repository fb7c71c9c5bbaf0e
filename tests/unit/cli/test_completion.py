"""``etcdtui completion``, tried in bash."""

import subprocess

import pytest

from etcdtui.cli.main import main
from tests.support.waiting import WAIT_TIMEOUT

COMPLETION_SCRIPT = """
eval "$(cat)"
COMP_WORDS=(etcdtui "$@"); COMP_CWORD=$#
_shtab_etcdtui; echo "${COMPREPLY[@]}"
"""


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("ba", "backup backups"),
        ("backup --sec", "--second-node"),
        ("status --log", "--log-file"),
        ("help sche", "schedule"),
        ("lab up --rel", "--release"),
    ],
)
def test_bash_completes_commands_options_and_help_topics(typed, offered, capsys):
    assert main(["completion", "bash"]) == 0
    argv = ["bash", "-c", COMPLETION_SCRIPT, "bash", *typed.split()]
    script = capsys.readouterr().out
    completed = subprocess.run(
        argv, input=script, capture_output=True, text=True, timeout=WAIT_TIMEOUT, check=True
    )
    assert completed.stdout.strip() == offered


def test_zsh_completion_script_is_generated(capsys):
    assert main(["completion", "zsh"]) == 0
    script = capsys.readouterr().out
    assert script.startswith("#compdef etcdtui") and "--second-node" in script
