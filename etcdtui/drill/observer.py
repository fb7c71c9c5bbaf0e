"""Wraps the cluster that the user interface sees, in order to record the user's diagnoses."""

import threading
from collections.abc import Callable
from typing import Any

from etcdtui.drill.facts import RecordedDiagnosis
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.monitoring import Cluster


class ObservedCluster:
    """Delegates everything to the cluster, and passes each finished diagnosis to ``on_diagnosis``."""

    def __init__(self, cluster: Cluster, on_diagnosis: Callable[[RecordedDiagnosis], None]) -> None:
        self._cluster, self._on_diagnosis = cluster, on_diagnosis
        self._lock = threading.Lock()

    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None], /
    ) -> MemberProbeResult:
        probe = self._cluster.probe_member(member_id, on_progress)
        diagnosis = assess_cluster(self._cluster.view()).diagnose(member_id, probe)
        with self._lock:
            self._on_diagnosis(RecordedDiagnosis(self._cluster.now(), diagnosis.name, diagnosis.cause))
        return probe

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)
