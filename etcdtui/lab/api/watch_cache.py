"""Watch cache of the API server: lists etcd once, follows its changes, and passes them to clients.

It behaves like kube-apiserver's (staging/src/k8s.io/apiserver/pkg/storage/cacher): a watch from before the
list fails as expired. A watch from a future revision is accepted, waits, and only gets later changes.
"""

import contextlib
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus

from etcdtui.lab.api import configmaps, etcd_watch
from etcdtui.lab.api.etcd_watch import KeyChange
from etcdtui.lab.members import LabMemberMonitor
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import LabApiError, make_retry_later_error
from etcdtui.lab.paths import LabNode

MAX_CACHED_EVENTS = 2000  # clients that need older events must list again
_MEMBER_CHECK_INTERVAL = 0.5  # seconds between checks of the queried member
_RETRY_INTERVAL = 0.2  # seconds before another member is tried


@dataclass(frozen=True, slots=True)
class CachedWatchEvent:
    """A change of one object, as sent to a watch."""

    type: str
    object: Document
    revision: int


class WatchCache:
    """A thread-safe cache of objects and recent events. Once it is closed, clients have to start over."""

    def __init__(
        self, objects: Mapping[bytes, Document], revision: int, max_events: int = MAX_CACHED_EVENTS
    ) -> None:
        self._objects = dict(objects)
        self._events: deque[CachedWatchEvent] = deque()
        self._max_events = max_events
        self._oldest_revision = revision  # every change after this revision is cached
        self._changed = threading.Condition()
        self.revision = revision  # revision of the list or of the last event
        self.is_closed = False

    def apply_changes(self, changes: Iterable[KeyChange]) -> None:
        """Add changes from etcd. They must arrive in order, and in whole revisions."""
        with self._changed:
            for change in changes:
                if not configmaps.is_configmap_key(change.key):
                    continue
                self._events.append(self._apply_change(change))
                self.revision = change.revision
            while len(self._events) > self._max_events:
                self._oldest_revision = self._events.popleft().revision
            self._changed.notify_all()

    def _apply_change(self, change: KeyChange) -> CachedWatchEvent:
        """Update the cached object, and return the event to send to watches."""
        previous = self._objects.pop(change.key, None)
        if change.value is not None:
            current = configmaps.build_configmap(change.key, change.value, change.revision)
            self._objects[change.key] = current
            return CachedWatchEvent("MODIFIED" if previous else "ADDED", current, change.revision)
        # A deletion event carries the object's last state and the revision of the deletion.
        deleted = previous or configmaps.build_configmap(change.key, b"", change.revision)
        meta = {**deleted["metadata"], "resourceVersion": str(change.revision)}
        return CachedWatchEvent("DELETED", {**deleted, "metadata": meta}, change.revision)

    def close(self) -> None:
        """Close the cache, which ends all watches."""
        with self._changed:
            self.is_closed = True
            self._changed.notify_all()

    def list_objects(self) -> tuple[list[Document], int]:
        """Return all objects and the revision of the cache."""
        with self._changed:
            return [self._objects[key] for key in sorted(self._objects)], self.revision

    def wait_for_events(self, after_revision: int, timeout: float) -> list[CachedWatchEvent]:
        """Return the events after a revision, waiting at most ``timeout`` seconds for one.

        Raises LabApiError if those events are no longer cached.
        """
        deadline = time.monotonic() + timeout
        with self._changed:
            while True:
                if after_revision < self._oldest_revision:
                    text = f"too old resource version: {after_revision} ({self._oldest_revision})"
                    raise LabApiError(HTTPStatus.GONE, "Expired", text)
                events = [event for event in self._events if event.revision > after_revision]
                remaining = deadline - time.monotonic()
                if events or self.is_closed or remaining <= 0:
                    return events
                self._changed.wait(remaining)


class WatchCacheUpdater:
    """Keeps a cache up to date with one etcd watch, and starts over if changes were missed."""

    def __init__(self, monitor: LabMemberMonitor, get_nodes: Callable[[], Sequence[LabNode]]) -> None:
        self._monitor, self._get_nodes = monitor, get_nodes
        self._cache: WatchCache | None = None
        self._changed = threading.Condition()
        self._stopping = threading.Event()
        self._attempts = 0
        threading.Thread(target=self._update_loop, name="watch-cache", daemon=True).start()

    def close(self) -> None:
        """End all watches and stop following etcd."""
        with self._changed:
            self._stopping.set()
            if self._cache is not None:
                self._cache.close()
            self._changed.notify_all()

    def wait_for_cache(self, timeout: float) -> WatchCache:
        """Return the current cache. Raises LabApiError if etcd has not been listed within ``timeout``."""
        with self._changed:
            self._changed.wait_for(lambda: self._cache is not None or self._stopping.is_set(), timeout)
            if self._cache is None or self._stopping.is_set():
                raise make_retry_later_error("storage is (re)initializing")
            return self._cache

    def _update_loop(self) -> None:
        while not self._stopping.is_set():
            healthy_nodes = [node for node in self._get_nodes() if self._monitor.is_healthy(node.name)]
            if healthy_nodes:
                self._attempts += 1
                # After an error another member is tried, or the same one a moment later.
                with contextlib.suppress(OSError):
                    self._watch_member(healthy_nodes[self._attempts % len(healthy_nodes)])
            self._stopping.wait(_RETRY_INTERVAL)

    def _watch_member(self, node: LabNode) -> None:
        """Watch etcd on this node until the watch ends or the member becomes unhealthy. Raises OSError."""
        cache = self._cache or self._create_cache(node)
        key_range = (configmaps.PREFIX, configmaps.RANGE_END)
        for response in etcd_watch.watch_range(node, *key_range, cache.revision + 1, _MEMBER_CHECK_INTERVAL):
            if self._stopping.is_set() or not self._monitor.is_healthy(node.name):
                return
            if response is None:
                continue
            if response.cancel_reason:
                # Changes may have been missed, so the next attempt lists etcd again.
                with self._changed:
                    self._cache = None
                cache.close()
                return
            cache.apply_changes(response.changes)

    def _create_cache(self, node: LabNode) -> WatchCache:
        cache = WatchCache(*configmaps.fetch_configmaps(self._monitor, node, configmaps.ALL_CONFIGMAPS))
        with self._changed:
            self._cache = cache
            if self._stopping.is_set():
                cache.close()
            self._changed.notify_all()
        return cache
