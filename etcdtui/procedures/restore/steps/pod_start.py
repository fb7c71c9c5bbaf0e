"""Waits for the restored etcd, and says so if the kubelet has not started its pod yet.

The kubelet first tries to delete the old mirror pod, through API servers that hang without etcd.
"""

from __future__ import annotations

from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.json_values import parse_timestamp
from etcdtui.procedures.engine.procedure import Check, Goal, StepContext
from etcdtui.procedures.host_query import query_host_state
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.script_output import advise_undo
from etcdtui.procedures.restore.surveying.host_state import HOST_QUERY_TIMEOUT
from etcdtui.shell import load_script

ETCD_START_TIMEOUT = 300.0  # seconds
USUAL_START_SECONDS = 180.0  # most of it is the kubelet's wait
RESTART_KUBELET_COMMAND = "sudo systemctl restart kubelet"


def make_etcd_start_goal(decision: RestoreTargets, check_etcd: Check) -> Goal:
    """Return the goal that ``check_etcd`` passes on the recovery host."""
    node = decision.recovery
    waiting = CheckResult(
        False,
        f"The kubelet on {node.host} has not started the restore pod yet. It can wait minutes for the API, "
        f"which is down. To end that wait, run on {node.host}: {RESTART_KUBELET_COMMAND}",
    )

    def check(context: StepContext) -> CheckResult:
        try:
            result = check_etcd(context)
        except Unreachable:  # without a container, the host may have no etcdctl
            if _is_pod_unstarted(context, node):
                return waiting
            raise
        return waiting if not result.allowed and _is_pod_unstarted(context, node) else result

    return Goal(
        check,
        ETCD_START_TIMEOUT,
        usual_seconds=USUAL_START_SECONDS,
        alternatives=f"Keep waiting, or read etcd's log on {node.host} once it has a container "
        f"(sudo crictl ps -a {ETCD_POD_FILTER}, sudo crictl logs ID). {advise_undo(decision)}",
    )


def _is_pod_unstarted(context: StepContext, node: ControlPlaneNode) -> bool:
    """Return whether the host has shown that no etcd container has started since it got its manifest."""
    script = ("sh", "-c", load_script("restore/pod_start"), "etcdtui-pod-start")
    argv = (*node.layout.sudo, *script, node.get_manifest_path("etcd"))
    values = group_by_keyword(query_host_state(context, node.host, argv, timeout=HOST_QUERY_TIMEOUT) or ())
    match values.get("written"), values.get("started"):
        case [_], None:
            return True
        case [written], [started] if written.isdecimal():
            started_at = parse_timestamp(started)
            return started_at is not None and started_at < int(written)
    return False
