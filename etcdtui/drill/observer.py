"""Wraps the cluster that the user interface sees, in order to record the user's diagnoses."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from etcdtui.drill.facts import Examined
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.diagnosis.report import examine
from etcdtui.monitoring import Cluster


class ObservedCluster:
    """Delegates everything to the cluster, and passes each finished diagnosis to ``on_diagnosis``."""

    def __init__(self, cluster: Cluster, hear: Callable[[Examined], None]) -> None:
        self._cluster, self._hear = cluster, hear
        self._lock = threading.Lock()

    def examine(self, member_id: int, hear: Callable[[Probe], None], /) -> Probe:
        probe = self._cluster.examine(member_id, hear)
        seen = examine(self._cluster.view(), member_id, probe)
        with self._lock:
            self._hear(Examined(self._cluster.now(), seen.name, seen.cause))
        return probe

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)
