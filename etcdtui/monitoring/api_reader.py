"""Keeps a reading of each part of the Kubernetes API, so that one that is slow or fails hides no other."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from etcdtui.errors import EtcdTuiError, InternalError, TimedOut
from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.problems import make_problem
from etcdtui.openshift.api_parts import Get, GetList, PartReadings, can_read_part, combine_parts, read_part

log = logging.getLogger(__name__)


class ApiReadings:
    """The readings of all parts. It is thread-safe, and ``clock`` returns epoch seconds."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._readings: dict[ApiPart, Reading[Any]] = {}

    def read(self, part: ApiPart, get_list: GetList, get: Get) -> EtcdTuiError | None:
        """Read one part, and return its error, if any."""
        if not can_read_part(part, self._readings):
            return None
        try:
            value = _read_or_explain(part, get_list, get, self._readings)
        except EtcdTuiError as error:
            problem = make_problem(error)
            self._update(part, lambda last: last.with_problem(problem, self._clock()))
            return error
        self._update(part, lambda last: last.with_value(value, self._clock()))
        return None

    def forget_problems(self) -> None:
        """Call this when the whole API has failed. Once it is back, a part without an answer is only late."""
        with self._lock:
            self._readings = {
                part: replace(last, problem=None, failing_since=None) for part, last in self._readings.items()
            }

    def clear(self) -> None:
        with self._lock:
            self._readings = {}

    def _update(self, part: ApiPart, update: Callable[[Reading[Any]], Reading[Any]]) -> None:
        with self._lock:
            self._readings = {**self._readings, part: update(self._readings.get(part, Reading()))}

    def combine(self, *, authenticated: bool = True) -> PlatformFacts:
        return combine_parts(self._readings, self._clock(), authenticated=authenticated)


def _read_or_explain(part: ApiPart, get_list: GetList, get: Get, readings: PartReadings) -> Any:
    """Any failure must become the part's problem, or the part would seem late for ever."""
    try:
        return read_part(part, get_list, get, readings)
    except EtcdTuiError:
        raise
    except TimeoutError as error:
        raise TimedOut(f"Timed out while reading {part.subject}.") from error
    except Exception as defect:
        log.exception("reading %s failed", part.subject)
        raise InternalError(f"reading {part.subject}", defect) from defect
