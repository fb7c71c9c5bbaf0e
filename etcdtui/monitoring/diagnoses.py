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
from etcdtui.monitoring.readiness import hosts_read
from etcdtui.monitoring.watchers.watcher import Watcher

LONGEST = 30.0  # seconds; a probe ends by itself before that
SOONEST = 3.0  # seconds after a failure until its first probe: an etcd that is ending looks as if it hangs
AGAIN = 20.0  # longest pause between the probes of a member, seconds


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
        self._changed: dict[int, float] = {}  # monotonic
        self._due: dict[int, float] = {}
        self._probing: dict[int, threading.Thread] = {}

    def round(self) -> None:
        view, now = self.state.view(), time.monotonic()
        before, self._responds = self._responds, _list_unhealthy(view)
        for member_id, _ in before.items() ^ self._responds.items():
            self._changed[member_id], self._due[member_id] = now, now + SOONEST
            self.state.set_probe(member_id, None)  # it explains a state that is over
        self._probing = {one: thread for one, thread in self._probing.items() if thread.is_alive()}
        for member_id in self._responds.keys() - self._probing.keys():
            if now >= self._due[member_id] and hosts_read(view):
                # A new failure still changes: the pauses grow with its age.
                self._due[member_id] = now + min(AGAIN, now - self._changed[member_id])
                thread = threading.Thread(
                    target=self._probe, args=(member_id, now), name="probe", daemon=True
                )
                self._probing[member_id] = thread
                thread.start()

    def failed(self, error: EtcdTuiError) -> None:
        """Nothing can fail: a probe keeps its own errors."""

    def _probe(self, member_id: int, began: float) -> None:
        probe = self._cluster.examine(member_id, lambda part: None)
        if self._changed[member_id] <= began:
            self.state.set_probe(member_id, probe)
