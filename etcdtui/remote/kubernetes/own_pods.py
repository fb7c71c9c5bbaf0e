"""Track who owns etcdtui's debug pods, and delete the ones that earlier runs left behind."""

from __future__ import annotations

from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

from etcdtui.config.operator_process import Who, myself
from etcdtui.errors import EtcdTuiError, Forbidden, NotFound
from etcdtui.openshift import debug_pod as pods

if TYPE_CHECKING:
    from collections.abc import Sequence

    from etcdtui.remote.kubernetes.api import Api
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

SHORT = 10.0  # seconds


def owner() -> str:
    """Return the owner to record in a pod: user@machine, process ID and process start time."""
    me = myself()
    return f"{me} {me.pid} {me.started}"


def sweep(api: Api) -> list[str]:
    """Delete finished debug pods and those left by earlier runs on this machine. Return their nodes.

    Each run of a CronJob counts as a different machine. A pod in which a job is still running is kept, and
    exits by itself.
    """
    gone = []
    for namespace in pods.namespaces(api.namespace):
        for pod in ours(api, namespace):
            phase = (pod.get("status") or {}).get("phase")
            if phase not in ("Succeeded", "Failed") and not left_over(pod):
                continue
            name, node = str(pod["metadata"]["name"]), str(pod["spec"].get("nodeName", ""))
            if phase == "Running" and _has_job(api, pod, namespace):
                continue
            with suppress(Forbidden, NotFound):
                api.delete(f"{pods.pods(namespace)}/{name}", {"gracePeriodSeconds": 0})
                gone.append(node)
    return gone


def _has_job(api: Api, pod: dict[str, Any], namespace: str) -> bool:
    from etcdtui.remote.kubernetes.exec import Container  # rarely needed, so imported late
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

    name, node = str(pod["metadata"]["name"]), str(pod["spec"].get("nodeName", ""))
    container = Container(node, namespace, name, pods.CONTAINER)
    return busy(PodRunner(container, lambda: api), pods.is_busy(pods.jobs_of(pod)))


def ours(api: Api, namespace: str) -> list[dict[str, Any]]:
    """List all debug pods in ``namespace``, including those of other users."""
    with suppress(Forbidden, NotFound):
        return api.get_list(pods.pods(namespace), [("labelSelector", f"{pods.LABEL}={pods.MANAGER}")])
    return []


def left_over(pod: dict[str, Any]) -> bool:
    """Return whether this user created the pod on this machine, from a process that no longer exists."""
    me, told = myself(), str((pod["metadata"].get("annotations") or {}).get(pods.OWNER, ""))
    who, _, process = told.partition(f"{me} ")
    pid, _, started = process.partition(" ")
    return not who and pid.isdecimal() and Who(me.user, me.host, int(pid), started).alive is False


def busy(runner: PodRunner, words: Sequence[str]) -> bool:
    """Return whether ``probe_command`` finds a job, or True if that is unknown. Closes ``runner``."""
    with closing(runner):
        for _ in range(2):  # individual requests fail while an etcd member restarts
            with suppress(EtcdTuiError):
                return runner.run(words, timeout=SHORT).ok
    return True  # unknown, so leave the pod to exit by itself
