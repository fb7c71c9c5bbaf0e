"""Waits for events in tests, however slow the machine is. Speed is measured by the benchmarks."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

T = TypeVar("T")

GIVE_UP = 120.0  # maximum seconds for an expected event
HANGS = 600  # duration in seconds of something that must not be waited for
SOON = 60.0  # seconds after which code that does not wait must have ended even on the slowest machine


def until(
    true: Callable[[], T],
    told: Callable[[], object] | str = "it did not come true",
    *,
    seconds: float = GIVE_UP,
    pause: float = 0.02,
) -> T:
    """Wait for the first true result of ``true``. ``told``: message of a failure."""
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
