"""Watch cache of the API server: lists etcd once, follows its changes, and passes them to clients.

It behaves like kube-apiserver's (staging/src/k8s.io/apiserver/pkg/storage/cacher): a watch from before the
list fails as expired. A watch from a future revision is accepted, waits, and only gets later changes.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus

from etcdtui.lab.api import configmaps
from etcdtui.lab.api import etcd_watch as etcdwatch
from etcdtui.lab.api.etcd_watch import Change
from etcdtui.lab.members import Monitor
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import ApiRefusal, retry_later
from etcdtui.lab.paths import Node

KEPT = 2000  # clients that need older events must list again
_SILENCE = 0.5  # seconds between checks of the queried member
_AGAIN = 0.2  # seconds before another member is tried


@dataclass(frozen=True, slots=True)
class Event:
    """A change of one object, as sent to a watch."""

    type: str
    object: Document
    revision: int


class WatchCache:
    """A thread-safe cache of objects and recent events. Once it is closed, clients have to start over."""

    def __init__(self, objects: Mapping[bytes, Document], revision: int, kept: int = KEPT) -> None:
        self._objects = dict(objects)
        self._events: deque[Event] = deque()
        self._kept = kept
        self._since = revision  # every change after this revision is cached
        self._changed = threading.Condition()
        self.revision = revision  # revision of the list or of the last event
        self.over = False

    def apply(self, changes: Iterable[Change]) -> None:
        """Add changes from etcd. They must arrive in order, and in whole revisions."""
        with self._changed:
            for change in filter(lambda one: configmaps.known(one.key), changes):
                self._events.append(self._event(change))
                self.revision = change.revision
            while len(self._events) > self._kept:
                self._since = self._events.popleft().revision
            self._changed.notify_all()

    def _event(self, change: Change) -> Event:
        before = self._objects.pop(change.key, None)
        if change.value is not None:
            found = configmaps.made(change.key, change.value, change.revision)
            self._objects[change.key] = found
            return Event("MODIFIED" if before else "ADDED", found, change.revision)
        # A deletion event carries the object's last state and the revision of the deletion.
        gone = before or configmaps.made(change.key, b"", change.revision)
        meta = {**gone["metadata"], "resourceVersion": str(change.revision)}
        return Event("DELETED", {**gone, "metadata": meta}, change.revision)

    def end(self) -> None:
        """Close the cache, which ends all watches."""
        with self._changed:
            self.over = True
            self._changed.notify_all()

    def listed(self) -> tuple[list[Document], int]:
        """Return all objects and the revision of the cache."""
        with self._changed:
            return [self._objects[key] for key in sorted(self._objects)], self.revision

    def after(self, seen: int, patience: float) -> list[Event]:
        """Return the events after a revision, waiting at most ``timeout`` seconds for one.

        Raises ApiRefusal if those events are no longer cached.
        """
        deadline = time.monotonic() + patience
        with self._changed:
            while True:
                if seen < self._since:
                    text = f"too old resource version: {seen} ({self._since})"
                    raise ApiRefusal(HTTPStatus.GONE, "Expired", text)
                found = [event for event in self._events if event.revision > seen]
                left = deadline - time.monotonic()
                if found or self.over or left <= 0:
                    return found
                self._changed.wait(left)


class Follower:
    """Keeps a cache up to date with one etcd watch, and starts over if changes were missed."""

    def __init__(self, monitor: Monitor, nodes: Callable[[], Sequence[Node]]) -> None:
        self._monitor, self._nodes = monitor, nodes
        self._cache: WatchCache | None = None
        self._changed = threading.Condition()
        self._stopping = threading.Event()
        self._turn = 0
        threading.Thread(target=self._work, name="watch-cache", daemon=True).start()

    def close(self) -> None:
        """End all watches and stop following etcd."""
        with self._changed:
            self._stopping.set()
            if self._cache is not None:
                self._cache.end()
            self._changed.notify_all()

    def cache(self, patience: float) -> WatchCache:
        """Return the current cache. Raises ApiRefusal if etcd has not been listed within ``timeout``."""
        with self._changed:
            self._changed.wait_for(lambda: self._cache is not None or self._stopping.is_set(), patience)
            if self._cache is None or self._stopping.is_set():
                raise retry_later("storage is (re)initializing")
            return self._cache

    def _work(self) -> None:
        while not self._stopping.is_set():
            well = [node for node in self._nodes() if self._monitor.healthy(node.name)]
            if well:
                self._turn += 1
                # After an error another member is tried, or the same one a moment later.
                with contextlib.suppress(OSError):
                    self._follow(well[self._turn % len(well)])
            self._stopping.wait(_AGAIN)

    def _follow(self, node: Node) -> None:
        """Watch etcd on this node until the watch ends or the member becomes unhealthy. Raises OSError."""
        cache = self._cache or self._listed(node)
        span = (configmaps.PREFIX, configmaps.RANGE_END)
        for told in etcdwatch.watch(node, *span, cache.revision + 1, _SILENCE):
            if self._stopping.is_set() or not self._monitor.healthy(node.name):
                return
            if told is None:
                continue
            if told.cancelled:
                with self._changed:
                    self._cache = None
                cache.end()
                return
            cache.apply(told.changes)

    def _listed(self, node: Node) -> WatchCache:
        answer = configmaps.ask(self._monitor, node)
        cache = WatchCache(configmaps.held(answer), int(answer["header"]["revision"]))
        with self._changed:
            self._cache = cache
            if self._stopping.is_set():
                cache.end()
            self._changed.notify_all()
        return cache
