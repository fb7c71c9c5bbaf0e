"""When restarts of etcd count as a loop, and which members must be probed to find out.

Whatever the exit code, a loop takes 3 restarts of the pod and a last run of up to half an hour, and ends
once etcd has clearly outlived that run. Rollouts and reboots do not count. For a member that does not vote,
the last run must be under 2 minutes, unless the kubelet's journal blames a probe for two of the restarts.
"""

from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown

CLEAN_EXIT_CODES = (0, 143)  # etcd obeyed SIGTERM
MIN_LOOP_RESTARTS = 3  # A rollout makes a new pod, which counts from 0.
MAX_LOOP_RUN_SECONDS = 1800.0  # A longer run is not part of any loop.
RECENT_KILLS_SECONDS = 1800.0


def may_be_in_restart_loop(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether etcd has started recently, unless it is known to have had few restarts."""
    pod = None if isinstance(view.platform.pods, Unknown) else row.pod
    if pod is not None and pod.etcd_exits < MIN_LOOP_RESTARTS and row.member.id not in view.looping_ids:
        return False
    if pod is not None and view.now - pod.ready_changed_at < MAX_LOOP_RUN_SECONDS:
        return True
    metrics = row.endpoint.metrics.value if row.endpoint else None
    if metrics is None or not metrics.started:
        return False
    facts = row.host.facts.value if row.host else None
    host_now = view.now + ((facts.clock_offset if facts else None) or 0.0)
    return host_now - metrics.started < MAX_LOOP_RUN_SECONDS
