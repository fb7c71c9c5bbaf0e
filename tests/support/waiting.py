"""Waits for events in tests, however slow the machine is. Speed is measured by the benchmarks."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest


WAIT_TIMEOUT = 120.0  # seconds to wait for an expected event
PROCEDURE_TIMEOUT = 3 * WAIT_TIMEOUT  # for work that takes up to a minute on an idle machine
PROBE_INTERVAL = 1.0  # seconds between two tries of a condition that probes a lab's hosts
HANG_SECONDS = 600  # how long a simulated hang lasts
NO_HANG_SECONDS = 60.0  # code that does not hang finishes within this time even on the slowest machine


def poll_until[T](
    condition: Callable[[], T],
    message: Callable[[], object] | str = "the condition never became true",
    *,
    timeout: float = WAIT_TIMEOUT,
    interval: float = 0.02,
) -> T:
    """Poll ``condition`` and return its first truthy result. Fail with ``message`` after the timeout."""
    deadline = time.monotonic() + timeout
    while not (result := condition()):
        assert time.monotonic() < deadline, message if isinstance(message, str) else message()
        time.sleep(interval)
    return result


def make_processes_wait_for(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let the start of a process return only once it has written a line, so that no timeout comes first."""

    class Popen(subprocess.Popen):
        def __init__(self, *args, **options):
            super().__init__(*args, **options)
            poll_until(lambda: path.exists() and path.read_text().endswith("\n"))

    monkeypatch.setattr(subprocess, "Popen", Popen)


@contextmanager
def assert_does_not_hang() -> Iterator[None]:
    """Check that the block does not wait for something that hangs."""
    started = time.monotonic()
    yield
    assert time.monotonic() - started < NO_HANG_SECONDS
