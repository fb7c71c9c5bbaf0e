"""Runs calls in parallel. Each call ends as a ``Value``, a ``Failure`` or a ``Timeout``.

The calls run in daemon threads, because an executor would wait for a dead connection when the program exits.
A call that misses its deadline is abandoned, not stopped.

Use this module for all calls that run side by side. It logs an unexpected exception and reports it as a bug,
so that a fault of ours never looks like a host that did not answer.
"""

import logging
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass
from functools import partial

from etcdtui.errors import EtcdTuiError, InternalError, TimedOut
from etcdtui.runtime import THREADED_RUNTIME, Runtime

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Value[T]:
    """The call returned ``value``."""

    value: T


@dataclass(frozen=True, slots=True)
class Failure:
    """The call raised ``error``. An unexpected exception is logged, and arrives here as an InternalError."""

    error: EtcdTuiError


@dataclass(frozen=True, slots=True)
class Timeout:
    """The call was still running at its deadline."""


type Finished[T] = Value[T] | Failure
type Outcome[T] = Value[T] | Failure | Timeout


class BackgroundCall[T]:
    """Starts ``function`` at once in its own thread.

    ``activity`` describes the call for the log and for errors, as in "probing a member".

    ``timeout`` is in seconds and counts from the start. ``on_finished`` is called in the same thread before
    ``wait`` sees the result, and is still called if the function finishes after its deadline.
    """

    def __init__(
        self,
        activity: str,
        function: Callable[[], T],
        timeout: float | None = None,
        on_finished: Callable[[Finished[T]], None] | None = None,
        runtime: Runtime = THREADED_RUNTIME,
    ) -> None:
        self._runtime = runtime
        self._deadline = None if timeout is None else runtime.monotonic() + timeout
        self._outcome: Outcome[T] = Timeout()
        self._finished = runtime.make_flag()

        def run() -> None:
            outcome = _call_and_catch(activity, function)
            if on_finished is not None:
                _call_and_catch(activity, partial(on_finished, outcome))
            self._outcome = outcome
            self._finished.set()

        runtime.start_thread(activity, run)

    @property
    def is_running(self) -> bool:
        return not self._finished.is_set()

    def wait(self) -> Outcome[T]:
        """Block until the call has finished or its deadline has passed, and return its outcome."""
        if self._deadline is None:
            self._finished.wait()
        else:
            self._finished.wait(max(0.0, self._deadline - self._runtime.monotonic()))
        return self._outcome

    def wait_at_most(self, seconds: float) -> Outcome[T]:
        """Return the outcome after at most this long, whatever the call's own deadline."""
        self._finished.wait(max(0.0, seconds))
        return self._outcome


def call_for_each[K: Hashable, T](
    activity: str,
    function: Callable[[K], T],
    keys: Iterable[K],
    timeout: float | None = None,
    runtime: Runtime = THREADED_RUNTIME,
) -> dict[K, Outcome[T]]:
    """Call ``function`` with every key in parallel, and return the outcomes in the order of the keys.

    This blocks for at most ``timeout`` seconds in total.
    """
    calls = {key: BackgroundCall(activity, partial(function, key), timeout, runtime=runtime) for key in keys}
    return {key: call.wait() for key, call in calls.items()}


def _call_and_catch[T](activity: str, function: Callable[[], T]) -> Finished[T]:
    try:
        return Value(function())
    except EtcdTuiError as error:
        log.info("%s failed: %s", activity, error.message)  # Some callers never look at the outcome.
        return Failure(error)
    except TimeoutError:  # The operating system gave up on a socket or a network share, which is not a bug.
        return Failure(TimedOut(f"Timed out while {activity}."))
    except BaseException as defect:  # Even SystemExit must not leave the caller waiting.
        log.exception("%s failed", activity)
        return Failure(InternalError(activity, defect))
