"""Retry of API calls during an outage, which every rollout of the API server causes."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from etcdtui.errors import Cancelled, DatabaseFull, Unreachable
from etcdtui.procedures.engine.procedure import Reporter

PAUSE = 2.0  # seconds between two attempts

T = TypeVar("T")


def patiently(report: Reporter, call: Callable[[], T], awaited: str = "the API") -> T:
    """Retry ``call`` while ``awaited`` does not answer, and report that once. Raises Cancelled.

    A ``call`` that changes something reads the present state first, which ends an outage, and then calls
    ``report.before_change``.
    """
    reported = False
    while True:
        try:
            return call()
        except DatabaseFull:
            raise  # that does not pass by itself
        except Unreachable as exc:
            report.waited()
            if not reported:
                report.say(f"{exc.message} Waiting for {awaited}; nothing is lost by that.")
                reported = True
        if report.cancelled.wait(PAUSE):
            raise Cancelled(f"Stopped while {awaited} did not answer.")
    raise AssertionError("unreachable")
