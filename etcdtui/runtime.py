"""The one source of time, waiting, concurrency and random IDs for the engine and the procedures.

The program uses ``THREADED_RUNTIME``. Tests pass a runtime in which time is virtual and a seed decides the
order of events, so code that has a runtime must never sleep, block or start a thread without it.
"""

import os
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import copy_context
from typing import Final, Protocol


class Flag(Protocol):
    """The interface of ``threading.Event``."""

    def set(self) -> None: ...
    def clear(self) -> None: ...
    def is_set(self) -> bool: ...
    def wait(self, timeout: float | None = None) -> bool: ...


class Condition(AbstractContextManager[object], Protocol):
    """The interface of ``threading.Condition``."""

    def wait(self, timeout: float | None = None) -> bool: ...
    def notify_all(self) -> None: ...


class Runtime(Protocol):
    def now(self) -> float:
        """Return the seconds since the epoch."""

    def monotonic(self) -> float:
        """Return seconds that never go backwards. They stand still while this machine sleeps."""

    def sleep(self, seconds: float) -> None: ...

    def start_thread(self, name: str, function: Callable[[], object]) -> None:
        """Call ``function`` concurrently. It never delays the exit of the program."""

    def make_flag(self) -> Flag: ...
    def make_condition(self) -> Condition: ...
    def make_lock(self) -> AbstractContextManager[object]: ...

    def make_token(self, byte_count: int) -> str:
        """Return random bytes in hex."""


class ThreadedRuntime:
    """The clocks and threads of this machine."""

    def now(self) -> float:
        return time.time()

    def monotonic(self) -> float:
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def start_thread(self, name: str, function: Callable[[], object]) -> None:
        threading.Thread(target=function, name=name, daemon=True, context=copy_context()).start()

    def make_flag(self) -> Flag:
        return threading.Event()

    def make_condition(self) -> Condition:
        return threading.Condition()

    def make_lock(self) -> AbstractContextManager[object]:
        return threading.Lock()

    def make_token(self, byte_count: int) -> str:
        return os.urandom(byte_count).hex()


THREADED_RUNTIME: Final[Runtime] = ThreadedRuntime()
