"""A fake terminal and a run starter for tests that run a procedure from the command line."""

from __future__ import annotations

import io
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event
from etcdtui.procedures.engine.handle import RunHandle
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from tests.procedures import QUICK, FakeJobs, FakeWorld


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def begin(path: Path, shut_hosts=lambda: None) -> Callable[[Procedure, Callable[[Event], None]], RunHandle]:
    def begun(plan: Procedure, emit: Callable[[Event], None]) -> RunHandle:
        engine = Engine(plan, FakeWorld(), Journal(path), emit, jobs=FakeJobs(), intervals=QUICK)
        return RunHandle(engine, SimpleNamespace(delete_debug_pods=shut_hosts))

    return begun
