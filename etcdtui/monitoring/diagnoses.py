"""Probes of all unhealthy members, which give a view its diagnoses. A healthy cluster is not probed."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.member_state import MemberState, member_rows
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.readiness import hosts_read, is_confirmed
from etcdtui.monitoring.watchers.watcher import Watcher

LONGEST = 30.0  # seconds; a probe ends by itself before that
AGAIN = 20.0  # seconds between the probes of a member whose state stays the same
SOONEST = 3.0  # and of one that has no probe, because its state has changed


class Examinable(Protocol):
    def view(self) -> ClusterView: ...
    def examine(self, member_id: int, hear: Callable[[Probe], None], /) -> Probe: ...


def diagnose_members(cluster: Examinable, timeout: float = LONGEST) -> ClusterView:
    """The view with new probes, made in parallel. One that takes longer than ``timeout`` is left out."""
    probes: dict[int, Probe] = {}

    def probe(member_id: int) -> None:
        probes[member_id] = cluster.examine(member_id, lambda part: None)

    unhealthy = _list_unhealthy(cluster.view())
    threads = [threading.Thread(target=probe, args=(one,), name="probe", daemon=True) for one in unhealthy]
    for thread in threads:
        thread.start()
    end = time.monotonic() + timeout
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    return replace(cluster.view(), probes=dict(probes))


def _list_unhealthy(view: ClusterView) -> dict[int, bool]:
    """Whether each of them responds, by ID."""
    fine = (MemberState.LEARNER, MemberState.UNKNOWN)
    return {row.member.id: row.current for row in member_rows(view) if not row.well and row.state not in fine}


class DiagnosisWatcher(Watcher):
    """Keeps a probe of each unhealthy member in the state. A round does not wait for its probes."""

    def __init__(self, state: ClusterState, cluster: Examinable) -> None:
        super().__init__("diagnosis", state)
        self._cluster = cluster
        self._responds: dict[int, bool] = {}
        self._due: dict[int, float] = {}  # monotonic; infinite while a probe runs
        self._changed: dict[int, float] = {}

    def round(self) -> None:
        view, now = self.state.view(), time.monotonic()
        before, self._responds = self._responds, _list_unhealthy(view)
        for member_id, _ in before.items() ^ self._responds.items():
            self._changed[member_id] = now
            self.state.set_probe(member_id, None)  # it explains a state that is over
        if not (hosts_read(view) and is_confirmed(view)):
            return
        for member_id in self._responds:
            early = 0.0 if member_id in view.probes else AGAIN - SOONEST
            if now >= self._due.get(member_id, now) - early:
                self._due[member_id] = float("inf")
                threading.Thread(target=self._probe, args=(member_id,), name="probe", daemon=True).start()

    def failed(self, error: EtcdTuiError) -> None:
        """Nothing can fail: a probe keeps its own errors."""

    def _probe(self, member_id: int) -> None:
        began = time.monotonic()
        try:
            probe = self._cluster.examine(member_id, lambda part: None)
            if self._changed[member_id] <= began:
                self.state.set_probe(member_id, probe)
        finally:
            self._due[member_id] = time.monotonic() + AGAIN
