"""Keeps a reading of each part of the Kubernetes API, so that one that is slow or fails hides no other."""

import logging
import math
import threading
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from etcdtui.errors import EtcdTuiError, InternalError, NotFound, TimedOut
from etcdtui.model.cluster.api_needs import ApiNeeds
from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.absent_kinds import AbsentKinds
from etcdtui.monitoring.problems import make_problem
from etcdtui.openshift.api_parts import Get, can_read_part, combine_parts, read_part
from etcdtui.openshift.node_lists import GetList

CSR_SAMPLE_INTERVAL = 300.0  # seconds, after a sample without a pending request

Request = tuple[str, Sequence[tuple[str, str]] | None]  # a path, with its query if it is for a list

log = logging.getLogger(__name__)


class ApiReadings:
    """The readings of all parts. It is thread-safe, and ``clock`` returns epoch seconds."""

    def __init__(self, clock: Callable[[], float]) -> None:
        self._clock = clock
        self._lock = threading.Lock()
        self._readings: dict[ApiPart, Reading[Any]] = {}
        self._absent_kinds = AbsentKinds(clock)
        self._csrs_read_at = 0.0

    def read(
        self, part: ApiPart, get_list: GetList, get: Get, needs: ApiNeeds | None = None
    ) -> EtcdTuiError | None:
        """Read one part, and return its error, if any."""
        if not can_read_part(part, self._readings):
            return None
        if self._can_keep_sample(part, needs):
            self._update(part, lambda last: replace(last, read_at=last.read_at and self._clock()))
            return None
        get_list = partial(self._absent_kinds.get_list, get_list)
        try:
            value = _read_or_explain(part, partial(read_part, part, get_list, get, self._readings, needs))
        except EtcdTuiError as error:
            problem = make_problem(error)
            self._update(part, lambda last: last.with_problem(problem, self._clock()))
            return error
        self._update(part, lambda last: last.with_value(value, self._clock()))
        if part is ApiPart.CSR_NODES:
            self._csrs_read_at = self._clock()
        return None

    def _can_keep_sample(self, part: ApiPart, needs: ApiNeeds | None) -> bool:
        """An empty sample claims nothing, so it cannot become outdated."""
        last = self._readings.get(part, Reading())
        if part is not ApiPart.CSR_NODES or needs is None or needs.all_csrs or last.problem or not last.value:
            return False
        is_recent = 0 <= self._clock() - self._csrs_read_at < CSR_SAMPLE_INTERVAL
        return is_recent and last.value.is_sample and not last.value.items

    def list_first_requests(self, parts: Iterable[ApiPart], needs: ApiNeeds | None = None) -> list[Request]:
        """Return the requests for these parts that do not depend on the answer to another."""
        requests: list[Request] = []

        def record_list(path: str, query: Sequence[tuple[str, str]] = ()) -> Iterable[Any]:
            if self._absent_kinds.is_absent(path):
                raise NotFound(path)
            requests.append((path, query))
            return ()

        def record_object(path: str) -> Any:
            requests.append((path, None))
            raise NotFound(path)

        needs = needs and replace(needs, node_names=frozenset())  # most are found by their role
        for part in parts:
            if part is not ApiPart.REVISION_VOTERS and not self._can_keep_sample(part, needs):
                read_part(part, record_list, record_object, self._readings, needs)
        return requests

    @property
    def has_many_csrs(self) -> bool:
        requests = self._readings.get(ApiPart.CSR_NODES, Reading()).value
        return requests is not None and bool(requests.is_list_long)

    def expire_caches(self) -> None:
        """Make the next reading of each part ask the API."""
        self._csrs_read_at = -math.inf
        self._absent_kinds.clear()

    def forget_problems(self) -> None:
        """Call this when the whole API has failed. Once it is back, a part without an answer is only late."""
        self.expire_caches()
        with self._lock:
            self._readings = {
                part: replace(last, problem=None, failing_since=None) for part, last in self._readings.items()
            }

    def clear(self) -> None:
        self._absent_kinds.clear()
        with self._lock:
            self._readings = {}

    def _update(self, part: ApiPart, update: Callable[[Reading[Any]], Reading[Any]]) -> None:
        with self._lock:
            self._readings = {**self._readings, part: update(self._readings.get(part, Reading()))}

    def combine(self, *, authenticated: bool = True) -> PlatformFacts:
        return combine_parts(self._readings, self._clock(), authenticated=authenticated)


def _read_or_explain(part: ApiPart, read: Callable[[], Any]) -> Any:
    """Any failure must become the part's problem, or the part would seem late for ever."""
    try:
        return read()
    except EtcdTuiError:
        raise
    except TimeoutError as error:
        raise TimedOut(f"Timed out while reading {part.subject}.") from error
    except Exception as defect:
        log.exception("reading %s failed", part.subject)
        raise InternalError(f"reading {part.subject}", defect) from defect
