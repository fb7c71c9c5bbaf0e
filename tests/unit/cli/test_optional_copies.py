"""The answer of a backup in a terminal, and Ctrl-C during the copies that follow it."""

import io
import signal
from unittest.mock import Mock, call

import pytest

from etcdtui.cli.runs.headless import Console
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.states import StepState, UserChoice
from tests.support.backups.backup_requests import plan_backup_request


@pytest.mark.parametrize(
    ("is_terminal", "expected"),
    [
        (True, [call.answer(UserAnswer(UserChoice.NO, step="second node")), call.cancel()]),
        (False, [call.cancel(), call.leave()]),
    ],
)
def test_first_interrupt_skips_an_optional_copy_only_in_a_terminal(is_terminal, expected, monkeypatch):
    monkeypatch.setenv("TERM", "xterm")
    out, engine = io.StringIO(), Mock()
    out.isatty = lambda: is_terminal
    console = Console(plan_backup_request(BackupRequest()), out=out, engine=engine)
    console(StepChanged("answer", StepState.DONE, "One member can go down now."))
    console(StepChanged("second node", StepState.RUNNING))
    assert "One member can go down now." in out.getvalue()
    with console.handle_signals():
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)
    assert engine.mock_calls == expected
