"""The base class of the polling threads."""

import logging
import threading
import time
from abc import ABC, abstractmethod

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.cluster_state import ClusterState

MIN_PAUSE_SECONDS = 0.05  # between two scheduled polls, even if the first one overran its period

log = logging.getLogger(__name__)


class Watcher(ABC):
    """A thread that polls one source. ``period`` is the time in seconds between the starts of two polls."""

    period = 1.0
    # Whether polls start at multiples of the period. Brief polls cost much less together than one at a time.
    is_aligned = False

    def __init__(self, name: str, state: ClusterState, subject: str = "") -> None:
        self.name = name
        self._subject = subject or f"the {name}"
        self.state = state
        self.closed = threading.Event()
        self.poll_was_requested = False  # True if the current poll was requested, not scheduled
        self._poll_requested = threading.Event()
        # Ensures that a request comes either before or after the start of a poll, never during it.
        self._poll_start_lock = threading.RLock()
        self._thread = threading.Thread(target=self._poll_loop, name=name, daemon=True)

    def __str__(self) -> str:
        """Name the source for a user who is waiting for its poll."""
        return self._subject

    def start(self) -> None:
        self.state.register_source(self)
        self._thread.start()

    def request_poll(self) -> float:
        """Request an immediate poll. It starts after the monotonic time that is returned."""
        with self._poll_start_lock:
            self._poll_requested.set()
            return time.monotonic()

    def close(self) -> None:
        """Stop polling. Calls in progress are interrupted by ``release``."""
        self.closed.set()
        self._poll_requested.set()
        self.release()

    def read_view(self) -> ClusterView:
        """Return the view from which a poll decides what is due. A requested poll gets a new one."""
        return self.state.view() if self.poll_was_requested else self.state.get_shared_view()

    def prepare_poll(self) -> None:  # noqa: B027 - most requests have no details
        """Take over the details of the requests so far. No request can arrive meanwhile."""

    @abstractmethod
    def poll(self) -> None:
        """Query the source once. An EtcdTuiError is passed to ``record_error``."""

    @abstractmethod
    def record_error(self, error: EtcdTuiError) -> None:
        """Record the error instead of a value."""

    def release(self) -> None:  # noqa: B027 - most watchers hold nothing
        """Close whatever a blocked poll is waiting for. This is called from another thread."""

    def _poll_loop(self) -> None:
        next_poll_at = time.monotonic()
        while not self.closed.is_set():
            with self._poll_start_lock:
                self.poll_was_requested = self._poll_requested.is_set()
                self._poll_requested.clear()
                self.prepare_poll()
                started_at = time.monotonic()
            error = self._try_poll()
            if error is not None and not self.closed.is_set():
                log.info("%s: %s", self.name, error)
                self._record_error_safely(error)
            self.state.record_poll_finished(self, started_at)
            if self.is_aligned:
                next_poll_at = started_at - started_at % self.period
            next_poll_at = max(next_poll_at + self.period, time.monotonic() + MIN_PAUSE_SECONDS)
            self._poll_requested.wait(max(0.0, next_poll_at - time.monotonic()))
            if self._poll_requested.is_set():
                next_poll_at = time.monotonic()
        self.state.unregister_source(self)
        self.release()

    def _try_poll(self) -> EtcdTuiError | None:
        """Poll once, and return the error, if any. Not even a bug in etcdtui stops a watcher."""
        try:
            self.poll()
        except EtcdTuiError as error:
            return error
        except Exception as error:
            log.exception("watcher %s", self.name)
            return EtcdTuiError(f"{self.name}: bug in etcdtui: {error!r}.")
        return None

    def _record_error_safely(self, error: EtcdTuiError) -> None:
        try:
            self.record_error(error)
        except Exception:
            log.exception("watcher %s cannot record %s", self.name, error)
