"""Waits for events in tests, however slow the machine is. Speed is measured by the benchmarks."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

T = TypeVar("T")

GIVE_UP = 120.0  # seconds to wait for an expected event
HANGS = 600  # how long a simulated hang lasts
SOON = 60.0  # code that does not hang finishes within this time even on the slowest machine


def until(
    true: Callable[[], T],
    told: Callable[[], object] | str = "the condition never became true",
    *,
    seconds: float = GIVE_UP,
    pause: float = 0.02,
) -> T:
    """Poll ``condition`` and return its first truthy result. Fail with ``message`` after the timeout."""
    end = time.monotonic() + seconds
    while not (found := true()):
        assert time.monotonic() < end, told if isinstance(told, str) else told()
        time.sleep(pause)
    return found


@contextmanager
def soon() -> Iterator[None]:
    """Check that the block does not wait for something that hangs."""
    began = time.monotonic()
    yield
    assert time.monotonic() - began < SOON
