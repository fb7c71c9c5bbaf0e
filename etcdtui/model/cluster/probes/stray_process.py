"""Which members may run outside their pod, and must be probed to find out."""

from __future__ import annotations

from etcdtui.model.cluster.member_state import MemberHealth

MAX_START_TIME_ERROR_SECONDS = 30.0  # between the start times of a container and of its process


def may_run_outside_pod(row: MemberHealth) -> bool:
    """Return whether the process that answers is older than the pod's etcd container.

    A pod whose etcd waits for its ports can be Ready, because its probes reach whatever holds them.
    """
    metrics = row.endpoint.metrics.value if row.endpoint else None
    if metrics is None or not metrics.started or row.pod is None:
        return False
    return row.pod.etcd_started_at - metrics.started > MAX_START_TIME_ERROR_SECONDS
