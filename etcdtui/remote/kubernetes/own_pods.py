"""Debug pods that this program made: whose they are, and deletion of those that earlier runs left."""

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

SHORT = 10.0  # seconds for a short command in the pod


def owner() -> str:
    """The owner recorded in a pod: user@machine, process ID, and the start of that process."""
    me = myself()
    return f"{me} {me.pid} {me.started}"


def sweep(api: Api) -> list[str]:
    """Delete debug pods left by earlier runs on this machine, and all that have ended; returns their nodes.

    Each run of a CronJob is another machine. A pod in which a job still runs stays: it ends by itself.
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
    from etcdtui.remote.kubernetes.exec import Container  # mostly there is no pod to ask
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

    name, node = str(pod["metadata"]["name"]), str(pod["spec"].get("nodeName", ""))
    container = Container(node, namespace, name, pods.CONTAINER)
    return busy(PodRunner(container, lambda: api), pods.is_busy(pods.jobs_of(pod)))


def ours(api: Api, namespace: str) -> list[dict[str, Any]]:
    """All debug pods in ``namespace``, also those of other users."""
    with suppress(Forbidden, NotFound):
        return api.get_list(pods.pods(namespace), [("labelSelector", f"{pods.LABEL}={pods.MANAGER}")])
    return []


def left_over(pod: dict[str, Any]) -> bool:
    """Whether this user made it on this machine, in a process that is gone."""
    me, told = myself(), str((pod["metadata"].get("annotations") or {}).get(pods.OWNER, ""))
    who, _, process = told.partition(f"{me} ")
    pid, _, started = process.partition(" ")
    return not who and pid.isdecimal() and Who(me.user, me.host, int(pid), started).alive is False


def busy(runner: PodRunner, words: Sequence[str]) -> bool:
    """Whether the command ``words`` finds a job; True if that is unknown. Closes ``runner``."""
    with closing(runner):
        for _ in range(2):  # single requests fail while a member of etcd restarts
            with suppress(EtcdTuiError):
                return runner.run(words, timeout=SHORT).ok
    return True  # unknown: it ends by itself
