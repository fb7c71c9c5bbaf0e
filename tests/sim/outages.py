"""Records when a cluster loses quorum or its API."""

from dataclasses import dataclass
from enum import StrEnum


class Service(StrEnum):
    QUORUM = "quorum"
    API = "the API"  # which is also down whenever quorum is


@dataclass
class Interruption:
    service: Service
    started_at: float
    ended_at: float | None = None


class OutageRecorder:
    """Add ``observe`` to the cluster's observers, or use ``record_outages``."""

    def __init__(self, cluster):
        self._cluster = cluster
        self.interruptions = []
        self._open = {}  # by service
        self.observe()

    def observe(self):
        """Return the services that have been lost since the last call."""
        cluster, lost = self._cluster, []
        for service, is_up in ((Service.QUORUM, cluster.state is not None), (Service.API, cluster.api.is_up)):
            if is_up and service in self._open:
                self._open.pop(service).ended_at = cluster.now
            elif not is_up and service not in self._open:
                self._open[service] = Interruption(service, cluster.now)
                self.interruptions.append(self._open[service])
                lost.append(service)
        return lost

    def list_seconds(self, service=Service.API, since=0.0):
        """Return the length of each interruption, as far as it lies between ``since`` and now."""
        now = self._cluster.now
        spans = (
            (item.started_at, item.ended_at or now) for item in self.interruptions if item.service is service
        )
        return [end - max(start, since) for start, end in spans if end >= since]


def record_outages(cluster):
    recorder = OutageRecorder(cluster)
    cluster.observers.append(recorder.observe)
    return recorder
