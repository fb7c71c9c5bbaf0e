"""The operator's Lease. An API outage makes the operator exit, and its successor must wait for the Lease.

Source: library-go, ``LeaderElectionDefaulting``, as in cluster-etcd-operator's release-5.0.
"""

import datetime

from etcdtui.lab.object_store import LEASES
from etcdtui.lab.operators.environment import Clock, ObjectStore, apply_fields
from etcdtui.lab.timing import LabDelays

NAMESPACE, LEASE_NAME = "openshift-etcd-operator", "openshift-cluster-etcd-operator-lock"
# This is not scaled like the other delays. It must outlast an election in real etcd, as the real 107 s do.
RENEW_DEADLINE_SECONDS = 3.0


class LeaderElection:
    """Decides whether the operator is active. Before 4.10 its lock was not a Lease (``uses_lease`` False)."""

    def __init__(
        self,
        objects: ObjectStore,
        pace: LabDelays,
        clock: Clock,
        wall_clock: Clock,
        *,
        uses_lease: bool = True,
    ) -> None:
        self._objects = objects
        self._pace = pace
        self._clock = clock
        self._wall_clock = wall_clock
        self._uses_lease = uses_lease
        self._outage_started: float | None = None
        self._lease_lost = False
        self._idle_until = 0.0
        self._next_renewal = 0.0
        self._transitions = 0

    def note_outage(self) -> None:
        """Record that the API is not responding. If that lasts too long, the operator loses its Lease."""
        now = self._clock()
        if self._outage_started is None:
            self._outage_started = now
        elif now - self._outage_started >= RENEW_DEADLINE_SECONDS:
            self._lease_lost = True

    def renew(self) -> bool:
        """Renew the Lease if it is due, and return whether the operator is the leader.

        Call this while the API is responding. Raises LabApiError and OSError.
        """
        now = self._clock()
        if self._lease_lost:
            # The operator has exited, and its successor must wait before it can take over.
            self._lease_lost = False
            self._outage_started = None
            self._idle_until = now + self._pace.takeover
            self._transitions += 1
        if now < self._idle_until:
            return False
        if now >= self._next_renewal:
            if self._uses_lease:
                apply_fields(self._objects, LEASES, LEASE_NAME, NAMESPACE, spec=self._build_lease_spec())
            self._next_renewal = now + self._pace.renew
        self._outage_started = None
        return True

    def _build_lease_spec(self) -> dict[str, object]:
        renewed_at = datetime.datetime.fromtimestamp(self._wall_clock(), datetime.UTC)
        return {
            "holderIdentity": f"etcd-operator-{self._transitions}",
            "leaseDurationSeconds": 137,
            "leaseTransitions": self._transitions,
            "renewTime": renewed_at.strftime("%Y-%m-%dT%H:%M:%S.%fZ"),
        }
