"""Pods of openshift-etcd, built on request from the state of the kubelets."""

from __future__ import annotations

from etcdtui.lab import paths as places
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.hosts.kubelet import ContainerState
from etcdtui.lab.metadata import Document, condition

_NAMESPACE = "openshift-etcd"


def pods(lab: LabObjects) -> list[Document]:
    """Return the etcd pods, along with similar pods that clients must ignore."""
    found: list[Document] = []
    if lab.hosted:
        return found
    rollout = lab.operator.read_rollout("etcds")
    current, targets = rollout.current, dict([rollout.target] if rollout.target else [])
    for host in lab.cluster_hosts():
        name = host.node.name
        etcd = _etcd_pod(lab, host)
        if etcd is not None:
            found.append(etcd)
            found.append(_guard_pod(lab, host))
        for revision in sorted({current.get(name, 0)} - {0}):
            found.append(_finished_pod(lab, host, f"installer-{revision}", "installer"))
            found.append(_finished_pod(lab, host, f"revision-pruner-{revision}", "pruner"))
        if name in targets:
            found.append(_finished_pod(lab, host, f"installer-{targets[name]}", "installer", runs=True))
    return found


def _etcd_pod(lab: LabObjects, host: Host) -> Document | None:
    node, kubelet = host.node, host.kubelet
    pod = kubelet.pods().get("etcd")
    if pod is None or not host.registered:
        return None
    silent = host.silent(0)
    # For an unreachable node the API keeps the last status from its kubelet.
    healthy = silent or lab.monitor.healthy(node.name)
    statuses = [
        _container_status(state, kubelet.previous(state), healthy) for state in kubelet.containers("etcd")
    ]
    ready = not silent and all(status["ready"] for status in statuses)
    labels = {**pod.labels, "tier": "control-plane"}
    return {
        "metadata": lab.maker.meta("pod", f"etcd-{node.name}", _NAMESPACE, labels),
        "spec": {
            "nodeName": node.name,
            "hostNetwork": True,
            "containers": [
                {"name": c.name, "image": c.image, "command": list(c.command)} for c in pod.containers
            ],
        },
        "status": {
            "phase": "Running",
            "hostIP": places.LOOPBACK,
            "podIP": places.LOOPBACK,
            "startTime": lab.maker.born,
            "conditions": [
                condition("Ready", ready, "" if ready else "ContainersNotReady", "", lab.maker.born)
            ],
            "containerStatuses": statuses,
        },
    }


def _container_status(state: ContainerState, before: ContainerState | None, healthy: bool) -> Document:
    running = state.state == "running"
    # etcd's readiness probe queries etcd itself, as does the readyz container.
    ready = running and (healthy or state.name not in ("etcd", "etcd-readyz"))
    status: Document = {
        "name": state.name,
        "image": state.image,
        "containerID": f"cri-o://{state.id}",
        "restartCount": state.restarts,
        "ready": ready,
        "started": running,
        "lastState": {"terminated": _ended(before)} if before else {},
    }
    if running:
        status["state"] = {"running": {"startedAt": state.started_at}}
    elif state.waiting:
        message = f"back-off restarting failed container={state.name} pod={state.pod}"
        status["state"] = {"waiting": {"reason": state.waiting, "message": message}}
        status["lastState"] = {"terminated": _ended(state)}
    else:
        status["state"] = {"terminated": _ended(state)}
    return status


def _ended(state: ContainerState) -> Document:
    ended: Document = {
        "containerID": f"cri-o://{state.id}",
        "exitCode": state.exit_code or 0,
        "reason": "Error" if state.exit_code else "Completed",
        "startedAt": state.started_at,
        "finishedAt": state.finished_at,
    }
    # Like real pods, which use the end of the log if a failed container has no message.
    if state.exit_code and state.message:
        ended["message"] = state.message
    return ended


def _guard_pod(lab: LabObjects, host: Host) -> Document:
    name = host.node.name
    healthy = not host.silent(0) and lab.monitor.healthy(name)
    born = lab.maker.born
    static = "guard-pods" in lab.plan.era.has
    app = "guard" if static else "etcd-quorum-guard"
    # Pods of a Deployment have random suffixes.
    called = f"etcd-guard-{name}" if static else f"{app}-5d8f9b6c7f-{lab.maker.uid('guard', name)[:5]}"
    status = {"name": "guard", "ready": healthy, "restartCount": 0, "state": {"running": {"startedAt": born}}}
    labels = {"app": app, "k8s-app": app}
    return {
        "metadata": lab.maker.meta("pod", called, _NAMESPACE, labels),
        "spec": {"nodeName": name, "containers": [{"name": "guard", "image": "localhost/guard:lab"}]},
        "status": {
            "phase": "Running",
            "conditions": [condition("Ready", healthy, "", "", born)],
            "containerStatuses": [status],
        },
    }


def _finished_pod(
    lab: LabObjects, host: Host, prefix: str, container: str, *, runs: bool = False
) -> Document:
    born = lab.maker.born
    ended = {"exitCode": 0, "reason": "Completed", "startedAt": born, "finishedAt": born}
    state = {"running": {"startedAt": born}} if runs else {"terminated": ended}
    name = f"{prefix}-{host.node.name}"
    return {
        "metadata": lab.maker.meta("pod", name, _NAMESPACE, {"app": container}),
        "spec": {
            "nodeName": host.node.name,
            "containers": [{"name": container, "image": "localhost/operator:lab"}],
        },
        "status": {
            "phase": "Running" if runs else "Succeeded",
            "conditions": [condition("Ready", runs, "" if runs else "PodCompleted", "", born)],
            "containerStatuses": [{"name": container, "ready": runs, "restartCount": 0, "state": state}],
        },
    }
