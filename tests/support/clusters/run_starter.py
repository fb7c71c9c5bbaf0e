"""A fake terminal and a run starter for tests that run a procedure from the command line."""

import io
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event
from etcdtui.procedures.engine.handle import RunHandle
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from tests.support.procedures.fakes import FAST_INTERVALS, FakeContext, FakeJobs


class FakeTerminal(io.StringIO):
    def isatty(self) -> bool:
        return True


def make_run_starter(
    path: Path, delete_debug_pods=lambda: None
) -> Callable[[Procedure, Callable[[Event], None]], RunHandle]:
    def start_run(plan: Procedure, emit: Callable[[Event], None]) -> RunHandle:
        engine = Engine(plan, FakeContext(), Journal(path), emit, jobs=FakeJobs(), intervals=FAST_INTERVALS)
        return RunHandle(
            engine, SimpleNamespace(runtime=FakeContext.runtime, delete_debug_pods=delete_debug_pods)
        )

    return start_run
