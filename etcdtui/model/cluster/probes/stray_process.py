"""Which members may run outside their pod, and must be probed to find out."""

from etcdtui.model.cluster.member_state import MemberHealth

MAX_START_TIME_ERROR_SECONDS = 30.0  # between the start times of a container and of its process


def may_run_outside_pod(row: MemberHealth) -> bool:
    """Return whether the process that answers is older than the pod's etcd container, or hides its age.

    A pod whose etcd waits for its ports can be Ready, because its probes reach whatever holds them. Pods that
    were not read are named as such, and a plan probes every voter in any case.
    """
    if row.endpoint is None or row.pod is None:
        return False
    metrics = row.endpoint.metrics.value
    if metrics is None or not metrics.started:
        return row.endpoint.metrics.problem is not None
    return row.pod.etcd_started_at - metrics.started > MAX_START_TIME_ERROR_SECONDS
