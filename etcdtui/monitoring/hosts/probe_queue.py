"""Runs the scripts that diagnose a host one at a time, because that host may already be overloaded.

For the same reason, each script runs one ``crictl`` at a time.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from enum import IntEnum, auto
from typing import Any

from etcdtui.errors import TimedOut


class ProbeKind(IntEnum):
    """What is read from the host, with the deciding evidence first."""

    MEMBER = auto()
    SLOW_LOG = auto()
    API_SERVER = auto()
    EVIDENCE = auto()


class ProbeQueue:
    """The queue of one host.

    Callers that are waiting for the same kind share one read. Nobody joins a read that has already started,
    so a result is never older than its request.
    """

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._waiting: list[tuple[ProbeKind, Future[Any]]] = []
        self._is_busy = False

    def run[T](self, kind: ProbeKind, read: Callable[[], T], timeout: float) -> T:
        """Return the result of ``read``. Raises its errors, or TimedOut if it cannot start in time."""
        result: Future[T] = Future()

        def may_continue() -> bool:
            is_claimed = (kind, result) not in self._waiting
            return is_claimed or (not self._is_busy and all(kind <= other for other, _ in self._waiting))

        with self._changed:
            self._waiting.append((kind, result))
            if not self._changed.wait_for(may_continue, timeout):
                self._waiting.remove((kind, result))
                raise TimedOut("The host is still busy with an earlier check.")
            shared = self._claim(kind) if (kind, result) in self._waiting else []
        if shared:
            self._read_for_all(read, shared)
        return result.result()

    def _claim(self, kind: ProbeKind) -> list[Future[Any]]:
        claimed = [result for waiting_kind, result in self._waiting if waiting_kind is kind]
        self._waiting = [entry for entry in self._waiting if entry[0] is not kind]
        self._is_busy = True
        return claimed

    def _read_for_all[T](self, read: Callable[[], T], results: list[Future[T]]) -> None:
        try:
            value = read()
        except Exception as error:  # each caller raises it
            for result in results:
                result.set_exception(error)
        else:
            for result in results:
                result.set_result(value)
        finally:
            with self._changed:
                self._is_busy = False
                self._changed.notify_all()
