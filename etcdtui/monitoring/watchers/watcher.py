"""The base class of the polling threads."""

from __future__ import annotations

import logging
import threading
import time
from abc import ABC, abstractmethod

from etcdtui.errors import EtcdTuiError
from etcdtui.monitoring.cluster_state import ClusterState

log = logging.getLogger(__name__)


class Watcher(ABC):
    """A thread that polls one source. ``period`` is the time in seconds between the starts of two polls."""

    period = 1.0

    def __init__(self, name: str, state: ClusterState) -> None:
        self.name = name
        self.state = state
        self.closed = threading.Event()
        self.poked = False  # whether the current poll was requested or scheduled
        self._poked = threading.Event()
        # Ensures that a request comes either before or after the start of a poll, never during it.
        self._starting = threading.Lock()
        self._thread = threading.Thread(target=self._loop, name=name, daemon=True)

    def start(self) -> None:
        self.state.source_here(self)
        self._thread.start()

    def poke(self) -> float:
        """Request an immediate poll. It starts after the monotonic time that is returned."""
        with self._starting:
            self._poked.set()
            return time.monotonic()

    def close(self) -> None:
        """Stop polling. Calls in progress are interrupted by ``release``."""
        self.closed.set()
        self._poked.set()
        self.release()

    @abstractmethod
    def round(self) -> None:
        """Query the source once. An EtcdTuiError is passed to ``record_error``."""

    @abstractmethod
    def failed(self, error: EtcdTuiError) -> None:
        """Record the error instead of a value."""

    def release(self) -> None:  # noqa: B027 - most watchers hold nothing
        """Close whatever a blocked poll is waiting for. This is called from another thread."""

    def _loop(self) -> None:
        due = time.monotonic()
        while not self.closed.is_set():
            with self._starting:
                self.poked = self._poked.is_set()
                self._poked.clear()
                began = time.monotonic()
            error = self._attempt()
            if error is not None and not self.closed.is_set():
                log.info("%s: %s", self.name, error)
                self._record(error)
            self.state.round_done(self, began)
            due = max(due + self.period, time.monotonic() + 0.05)
            self._poked.wait(max(0.0, due - time.monotonic()))
            if self._poked.is_set():
                due = time.monotonic()
        self.state.source_gone(self)
        self.release()

    def _attempt(self) -> EtcdTuiError | None:
        """Poll once, and return the error, if any. Not even a bug in etcdtui stops a watcher."""
        try:
            self.round()
        except EtcdTuiError as error:
            return error
        except Exception as error:
            log.exception("watcher %s", self.name)
            return EtcdTuiError(f"{self.name}: bug in etcdtui: {error!r}.")
        return None

    def _record(self, error: EtcdTuiError) -> None:
        try:
            self.failed(error)
        except Exception:
            log.exception("watcher %s cannot record %s", self.name, error)
