"""Opening a cluster for a command."""

import io
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from etcdtui.cli import session
from tests.support.clusters.run_starter import FakeTerminal

ERASE_LINE = "\r\x1b[K"


@pytest.mark.parametrize(
    ("make_stream", "shown", "erased"),
    [(FakeTerminal, f"{ERASE_LINE}Waiting for prod to answer…", ERASE_LINE), (io.StringIO, "", "")],
)
def test_wait_for_the_sources_is_shown_only_on_a_terminal_and_then_erased(
    monkeypatch, make_stream, shown, erased
):
    stream, during_wait = make_stream(), []
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(sys, "stderr", stream)
    monkeypatch.setattr(session, "make_cluster", Mock())
    monkeypatch.setattr("etcdtui.procedures.service.Operations", Mock())
    monkeypatch.setattr(
        "etcdtui.monitoring.first_view.wait_before_deciding", lambda _: during_wait.append(stream.getvalue())
    )
    with session.open_cluster(SimpleNamespace(name="prod")):
        assert (during_wait, stream.getvalue()) == ([shown], shown + erased)
