"""Track who owns etcdtui's debug pods, and delete the ones that earlier runs left behind."""

from __future__ import annotations

from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

from etcdtui.config.operator_process import OperatorProcess, get_current_process
from etcdtui.errors import EtcdTuiError, Forbidden, NotFound
from etcdtui.openshift import debug_pod

if TYPE_CHECKING:
    from collections.abc import Sequence

    from etcdtui.remote.kubernetes.api_client import ApiClient
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

SHORT_COMMAND_TIMEOUT = 10.0  # seconds


def format_pod_owner() -> str:
    """Return the owner to record in a pod: user@machine, process ID and process start time."""
    process = get_current_process()
    return f"{process} {process.pid} {process.started}"


def delete_stale_pods(api: ApiClient) -> list[str]:
    """Delete finished debug pods and those left by earlier runs on this machine. Return their nodes.

    Each run of a CronJob counts as a different machine. A pod in which a job is still running is kept, and
    exits by itself.
    """
    nodes = []
    for namespace in debug_pod.list_candidate_namespaces(api.namespace):
        for pod in list_debug_pods(api, namespace):
            phase = (pod.get("status") or {}).get("phase")
            if phase not in ("Succeeded", "Failed") and not is_left_over(pod):
                continue
            name, node = str(pod["metadata"]["name"]), str(pod["spec"].get("nodeName", ""))
            if phase == "Running" and _has_job(api, pod, namespace):
                continue
            with suppress(Forbidden, NotFound):
                api.delete(f"{debug_pod.build_pods_path(namespace)}/{name}", {"gracePeriodSeconds": 0})
                nodes.append(node)
    return nodes


def _has_job(api: ApiClient, pod: dict[str, Any], namespace: str) -> bool:
    from etcdtui.remote.kubernetes.pod_exec import ExecTarget  # rarely needed, so imported late
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

    name, node = str(pod["metadata"]["name"]), str(pod["spec"].get("nodeName", ""))
    container = ExecTarget(node, namespace, name, debug_pod.CONTAINER)
    busy_check = debug_pod.build_busy_check(debug_pod.parse_jobs_directory(pod))
    return is_job_running(PodRunner(container, lambda: api), busy_check)


def list_debug_pods(api: ApiClient, namespace: str) -> list[dict[str, Any]]:
    """List all debug pods in ``namespace``, including those of other users."""
    with suppress(Forbidden, NotFound):
        return api.get_list(
            debug_pod.build_pods_path(namespace),
            [("labelSelector", f"{debug_pod.MANAGED_BY_LABEL}={debug_pod.MANAGER}")],
        )
    return []


def is_left_over(pod: dict[str, Any]) -> bool:
    """Return whether this user created the pod on this machine, from a process that no longer exists."""
    current = get_current_process()
    pod_annotations = pod["metadata"].get("annotations") or {}
    owner = str(pod_annotations.get(debug_pod.OWNER_ANNOTATION, ""))  # see ``format_pod_owner``
    own_prefix = f"{current} "
    if not owner.startswith(own_prefix):
        return False
    pid, _, started = owner.removeprefix(own_prefix).partition(" ")
    if not pid.isdecimal():
        return False
    # ``is_alive`` is None if it is unknown.
    return OperatorProcess(current.user, current.host, int(pid), started).is_alive is False


def is_job_running(runner: PodRunner, probe_command: Sequence[str]) -> bool:
    """Return whether ``probe_command`` finds a job, or True if that is unknown. Closes ``runner``."""
    with closing(runner):
        for _ in range(2):  # individual requests fail while an etcd member restarts
            with suppress(EtcdTuiError):
                return runner.run(probe_command, timeout=SHORT_COMMAND_TIMEOUT).ok
    return True  # unknown, so leave the pod to exit by itself
