"""Lists and watches of objects in etcd, with the semantics of resourceVersion."""

import contextlib
import threading
import time
from collections.abc import Callable, Iterator
from http import HTTPStatus

from etcdtui.lab.api import configmaps
from etcdtui.lab.api.configmaps import KIND, VERSION, ConfigMapQuery
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.watch_cache import WatchCache, WatchCacheUpdater
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import (
    LabApiError,
    make_bad_request_error,
    make_not_found_error,
    make_retry_later_error,
)

MAX_WATCHES = 100
REVISION_WAIT_TIMEOUT = 3.0  # seconds that a list waits for a future revision
_CLIENT_CHECK_INTERVAL = 1.0  # seconds between checks whether the client is still connected
_DEFAULT_WATCH_SECONDS = 1800.0
_RETRY_INTERVAL = 0.1

ObjectFilter = Callable[["Document"], bool]


class WatchManager:
    """Serves the lists and watches of an API server, and keeps a cache while that server is running."""

    def __init__(self, objects: LabObjects) -> None:
        self._objects = objects
        self._slots = threading.Semaphore(MAX_WATCHES)
        self._updater: WatchCacheUpdater | None = None

    def start(self) -> None:
        """Start listing and watching etcd. This ends any existing watches."""
        self.stop()
        self._updater = WatchCacheUpdater(self._objects.monitor, lambda: self._objects.layout.nodes)

    def stop(self) -> None:
        """End all watches."""
        updater, self._updater = self._updater, None
        if updater is not None:
            updater.close()

    def get_cache(self) -> WatchCache:
        """Return the current cache. Raises LabApiError."""
        updater = self._updater
        if updater is None:
            raise make_retry_later_error("apiserver is shutting down")
        return updater.wait_for_cache(REVISION_WAIT_TIMEOUT)

    def find_cache(self) -> WatchCache | None:
        """Return the current cache without waiting for one. It is a new object whenever etcd was listed."""
        updater = self._updater
        with contextlib.suppress(LabApiError):
            return updater.wait_for_cache(0.0) if updater else None
        return None

    @contextlib.contextmanager
    def reserve_slot(self) -> Iterator[None]:
        """Reserve capacity for one more watch. Raises LabApiError if there is none."""
        if not self._slots.acquire(blocking=False):
            raise make_retry_later_error("Too many requests, please try again later.")
        try:
            yield
        finally:
            self._slots.release()

    def get_configmap(self, configmap_query: ConfigMapQuery) -> Document:
        """Return the current object from etcd. Raises LabApiError."""
        items, _ = self._read_from_etcd(configmap_query)
        if not items:
            raise make_not_found_error("configmaps", configmap_query.name)
        return {"kind": KIND, "apiVersion": VERSION, **items[0]}

    def list_configmaps(
        self, scope: ConfigMapQuery, query: dict[str, str], matches: ObjectFilter
    ) -> Document:
        """Return a list that is at least as recent as the query's ``resourceVersion``.

        Without one, it is as recent as etcd's revision. Raises LabApiError.
        """
        if query.get("resourceVersionMatch") == "Exact":
            raise make_bad_request_error(
                "resourceVersionMatch: Forbidden: this lab cannot list at an exact revision"
            )
        min_revision = _parse_int_parameter(query, "resourceVersion")
        if min_revision is None:
            items, revision = self._wait_for_revision(scope, 0)  # any revision will do
            if "cached-lists" in self._objects.layout.release.features:
                items, revision = self._wait_for_cache(scope, items, revision)
        else:
            items, revision = self.get_cache().list_objects()
            if revision < min_revision:
                items, revision = self._wait_for_revision(scope, min_revision)
        return {
            "kind": f"{KIND}List",
            "apiVersion": VERSION,
            "metadata": {"resourceVersion": str(revision)},
            "items": [item for item in items if matches(item)],
        }

    def _wait_for_cache(
        self, scope: ConfigMapQuery, stored_items: list[Document], revision: int
    ) -> tuple[list[Document], int]:
        """Return the cached objects once the cache has reached etcd's revision, even if they are stale."""
        deadline = time.monotonic() + REVISION_WAIT_TIMEOUT
        while True:
            all_items, cached_revision = self.get_cache().list_objects()
            items = list(filter(scope.matches, all_items))
            # This cache hears only of ConfigMaps, so it may be up to date at a lower revision.
            if cached_revision >= revision or items == stored_items or time.monotonic() >= deadline:
                return items, max(revision, cached_revision)
            time.sleep(_RETRY_INTERVAL)

    def _wait_for_revision(self, scope: ConfigMapQuery, min_revision: int) -> tuple[list[Document], int]:
        """Read from etcd until it has reached ``min_revision``. Return the ConfigMaps and their revision."""
        deadline = time.monotonic() + REVISION_WAIT_TIMEOUT
        while True:
            items, revision = self._read_from_etcd(scope)
            if revision >= min_revision:
                return items, revision
            if time.monotonic() >= deadline:
                text = f"Timeout: Too large resource version: {min_revision}, current: {revision}"
                cause = {"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}
                details: Document = {"causes": [cause], "retryAfterSeconds": 1}
                raise LabApiError(HTTPStatus.GATEWAY_TIMEOUT, "Timeout", text, details)
            time.sleep(_RETRY_INTERVAL)

    def _read_from_etcd(self, scope: ConfigMapQuery) -> tuple[list[Document], int]:
        """Return the ConfigMaps in ``scope``, and the revision. Any healthy member may answer."""
        monitor = self._objects.monitor
        monitor.wait_for_quorum(REVISION_WAIT_TIMEOUT)
        error: OSError | str = "request timed out"
        for node in self._objects.layout.nodes:
            if monitor.is_healthy(node.name):
                try:
                    items, revision = configmaps.fetch_configmaps(monitor, node, scope)
                    return list(items.values()), revision
                except OSError as exc:
                    error = exc
        raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", f"etcdserver: {error}")


def start_watch(cache: WatchCache, query: dict[str, str], matches: ObjectFilter) -> Iterator[Document | None]:
    """Return the events of a watch in order, until it times out or the cache is closed.

    The iterator also yields None at regular intervals, even without events. An invalid query raises
    LabApiError immediately. Other errors are sent as events, as in the real server.
    """
    if "sendInitialEvents" in query:
        reason = "sendInitialEvents is forbidden for watch unless the WatchList feature gate is enabled"
        text = f"ListOptions.meta.k8s.io is invalid: sendInitialEvents: Forbidden: {reason}"
        raise LabApiError(HTTPStatus.UNPROCESSABLE_ENTITY, "Invalid", text)
    start_revision = _parse_int_parameter(query, "resourceVersion") or 0
    timeout = _parse_int_parameter(query, "timeoutSeconds") or _DEFAULT_WATCH_SECONDS
    return _stream_events(cache, start_revision, time.monotonic() + timeout, matches)


def _stream_events(
    cache: WatchCache, last_revision: int, deadline: float, matches: ObjectFilter
) -> Iterator[Document | None]:
    """Yield the matching events after ``last_revision``, and None after each wait for more.

    If ``last_revision`` is 0, start with an ADDED event for each existing object.
    """
    if not last_revision:
        items, last_revision = cache.list_objects()
        yield from (_build_event("ADDED", item) for item in items if matches(item))
    while not cache.is_closed and (remaining := deadline - time.monotonic()) > 0:
        try:
            events = cache.wait_for_events(last_revision, min(remaining, _CLIENT_CHECK_INTERVAL))
        except LabApiError as exc:
            yield {"type": "ERROR", "object": exc.to_document()}
            return
        yield from (_build_event(event.type, event.object) for event in events if matches(event.object))
        if events:
            last_revision = events[-1].revision
        yield None


def _build_event(event_type: str, item: Document) -> Document:
    return {"type": event_type, "object": {"kind": KIND, "apiVersion": VERSION, **item}}


def is_watch_request(query: dict[str, str]) -> bool:
    """Return whether a query requests a watch instead of a list."""
    return query.get("watch", "0").lower() not in ("0", "false")


def _parse_int_parameter(query: dict[str, str], name: str) -> int | None:
    value = query.get(name, "")
    if not value:
        return None
    if not (value.isascii() and value.isdigit()):
        raise make_bad_request_error(f"{name}: Invalid value: {value!r}: must be a number")
    return int(value)
