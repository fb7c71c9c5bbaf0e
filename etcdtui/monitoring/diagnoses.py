"""Probes unhealthy members and profiles a slow cluster, so that views contain diagnoses."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.measurements.slowness import is_slow_cluster
from etcdtui.model.cluster.member_state import MemberState, member_rows
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.readiness import hosts_read
from etcdtui.monitoring.watchers.watcher import Watcher

LONGEST = 30.0  # seconds; a probe times out by itself before this
# An etcd that is shutting down looks hung, so the first probe waits a little after a failure.
SOONEST = 3.0
AGAIN = 20.0  # the most seconds between two probes of a member
# The most seconds to wait after a profile that found nothing: with strong signs of slowness, and with mild
# signs, which a large cluster always shows.
IN_VAIN, BUSY = 120.0, 3600.0


class Examinable(Protocol):
    def view(self) -> ClusterView: ...
    def examine(self, member_id: int, hear: Callable[[Probe], None], /) -> Probe: ...


def diagnose_members(cluster: Examinable, timeout: float = LONGEST, also: Iterable[int] = ()) -> ClusterView:
    """Probe the unhealthy members and ``extra_ids`` in parallel, and return the view with the results.

    A probe that takes longer than ``timeout`` is left out.
    """
    probes: dict[int, Probe] = {}

    def probe(member_id: int) -> None:
        probes[member_id] = cluster.examine(member_id, lambda part: None)

    wanted = {*_list_unhealthy(cluster.view()), *also}
    threads = [threading.Thread(target=probe, args=(one,), name="probe", daemon=True) for one in wanted]
    for thread in threads:
        thread.start()
    end = time.monotonic() + timeout
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    return replace(cluster.view(), probes=dict(probes))


def _list_unhealthy(view: ClusterView) -> dict[int, bool]:
    """Return a mapping from each unhealthy member's ID to whether the member responds."""
    fine = (MemberState.LEARNER, MemberState.UNKNOWN)
    return {row.member.id: row.current for row in member_rows(view) if not row.well and row.state not in fine}


class DiagnosisWatcher(Watcher):
    """Keeps a current probe of each unhealthy member in the state. A poll does not wait for its probes."""

    def __init__(self, state: ClusterState, cluster: Examinable) -> None:
        super().__init__("diagnosis", state)
        self._cluster = cluster
        self._responds: dict[int, bool] = {}
        self._changed: dict[int, float] = {}  # monotonic
        self._due: dict[int, float] = {}
        self._probing: dict[int, threading.Thread] = {}

    def round(self) -> None:
        view, now = self.state.view(), time.monotonic()
        before, self._responds = self._responds, _list_unhealthy(view)
        for member_id, _ in before.items() ^ self._responds.items():
            self._changed[member_id], self._due[member_id] = now, now + SOONEST
            self.state.set_probe(member_id, None)  # it explains an earlier state
        self._probing = {one: thread for one, thread in self._probing.items() if thread.is_alive()}
        for member_id in self._responds.keys() - self._probing.keys():
            if now >= self._due[member_id] and hosts_read(view):
                # A new failure may still be changing, so the interval grows with its age.
                self._due[member_id] = now + min(AGAIN, now - self._changed[member_id])
                thread = threading.Thread(
                    target=self._probe, args=(member_id, now), name="probe", daemon=True
                )
                self._probing[member_id] = thread
                thread.start()

    def failed(self, error: EtcdTuiError) -> None:
        """Do nothing, because a probe records its own errors."""

    def _probe(self, member_id: int, began: float) -> None:
        probe = self._cluster.examine(member_id, lambda part: None)
        if self._changed[member_id] <= began:
            self.state.set_probe(member_id, probe)


class ProfileWatcher(Watcher):
    """Keeps a current profile in the state while there are signs of slowness."""

    def __init__(self, state: ClusterState, profile: Callable[[], None]) -> None:
        super().__init__("profile", state)
        self._profile = profile
        self._ended = -math.inf  # monotonic
        self._pause = AGAIN
        self._found = False
        self._running = threading.Lock()

    def round(self) -> None:
        waited = time.monotonic() - self._ended
        if waited < AGAIN:
            return
        view = self.state.view()
        if not self._found and not is_slow_cluster(view, mildly=True):
            self._pause = AGAIN
            return
        due = waited >= self._pause or (waited >= IN_VAIN and is_slow_cluster(view))
        if due and hosts_read(view) and self._running.acquire(blocking=False):
            # Use a separate thread, because a refresh waits for the poll of every watcher.
            threading.Thread(target=self._take, name="profile", daemon=True).start()

    def failed(self, error: EtcdTuiError) -> None:
        """Do nothing, because a profile records its own errors."""

    def _take(self) -> None:
        from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks  # keeps startup fast
        from etcdtui.model.diagnosis.causes import Sure

        try:
            self._profile()
        finally:
            found = find_bottlenecks(self.state.view()).values()
            self._found = any(one.sure is not Sure.UNSURE for one in found)
            self._pause = AGAIN if self._found else min(BUSY, 3 * self._pause)
            self._ended = time.monotonic()
            self._running.release()
