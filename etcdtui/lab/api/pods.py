"""Pods of openshift-etcd, built on request from the state of the kubelets."""

from etcdtui.lab import paths
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.hosts.kubelet import ContainerState
from etcdtui.lab.metadata import Document, build_condition

_NAMESPACE = "openshift-etcd"


def list_etcd_pods(lab: LabObjects) -> list[Document]:
    """Return the etcd pods, along with the guard, installer and pruner pods that clients must ignore."""
    documents: list[Document] = []
    if lab.is_hosted:
        return documents
    rollout = lab.operator.read_rollout("etcds")
    target_revisions = dict([rollout.target]) if rollout.target else {}  # by node name
    for host in lab.list_cluster_hosts():
        name = host.node.name
        etcd = _build_etcd_pod(lab, host)
        if etcd is not None:
            documents.append(etcd)
            documents.append(_build_guard_pod(lab, host))
        revision = rollout.current.get(name, 0)
        if revision:
            documents.append(_build_one_shot_pod(lab, host, f"installer-{revision}", "installer"))
            documents.append(_build_one_shot_pod(lab, host, f"revision-pruner-{revision}", "pruner"))
        if name in target_revisions:
            prefix = f"installer-{target_revisions[name]}"
            documents.append(_build_one_shot_pod(lab, host, prefix, "installer", running=True))
    return documents


def _build_etcd_pod(lab: LabObjects, host: LabHost) -> Document | None:
    """Build the etcd pod of a host. Return None if the host has none or is not registered."""
    node, kubelet = host.node, host.kubelet
    pod = kubelet.get_pods().get("etcd")
    if pod is None or not host.registered:
        return None
    unreachable = host.is_unreachable_for(0)
    # For an unreachable node the API keeps the last status from its kubelet.
    healthy = unreachable or lab.monitor.is_healthy(node.name)
    statuses = [
        _build_container_status(state, kubelet.get_previous_container(state), healthy)
        for state in kubelet.list_containers("etcd")
    ]
    ready = not unreachable and all(status["ready"] for status in statuses)
    labels = {**pod.labels, "tier": "control-plane"}
    return {
        "metadata": lab.metadata_factory.make_metadata("pod", f"etcd-{node.name}", _NAMESPACE, labels),
        "spec": {
            "nodeName": node.name,
            "hostNetwork": True,
            "containers": [
                {"name": container.name, "image": container.image, "command": list(container.command)}
                for container in pod.containers
            ],
        },
        "status": {
            "phase": "Running",
            "hostIP": paths.LOOPBACK,
            "podIP": paths.LOOPBACK,
            "startTime": lab.metadata_factory.created_at,
            "conditions": [
                build_condition(
                    "Ready", ready, "" if ready else "ContainersNotReady", "", lab.metadata_factory.created_at
                )
            ],
            "containerStatuses": statuses,
        },
    }


def _build_container_status(
    state: ContainerState, previous: ContainerState | None, healthy: bool
) -> Document:
    """Build an entry of a pod's containerStatuses. ``healthy`` says whether etcd on that host is healthy."""
    running = state.state == "running"
    # etcd's readiness probe queries etcd itself, as does the readyz container.
    depends_on_etcd = state.name in ("etcd", "etcd-readyz")
    ready = running and (healthy or not depends_on_etcd)
    status: Document = {
        "name": state.name,
        "image": state.image,
        "containerID": f"cri-o://{state.id}",
        "restartCount": state.restarts,
        "ready": ready,
        "started": running,
        "lastState": {"terminated": _build_terminated_state(previous)} if previous else {},
    }
    if running:
        status["state"] = {"running": {"startedAt": state.started_at}}
    elif state.waiting:
        message = f"back-off restarting failed container={state.name} pod={state.pod}"
        status["state"] = {"waiting": {"reason": state.waiting, "message": message}}
        status["lastState"] = {"terminated": _build_terminated_state(state)}
    else:
        status["state"] = {"terminated": _build_terminated_state(state)}
    return status


def _build_terminated_state(state: ContainerState) -> Document:
    terminated: Document = {
        "containerID": f"cri-o://{state.id}",
        "exitCode": state.exit_code or 0,
        "reason": "Error" if state.exit_code else "Completed",
        "startedAt": state.started_at,
        "finishedAt": state.finished_at,
    }
    # Like real pods, which use the end of the log if a failed container has no message.
    if state.exit_code and state.message:
        terminated["message"] = state.message
    return terminated


def _build_guard_pod(lab: LabObjects, host: LabHost) -> Document:
    """Build the quorum guard pod of a host. It is Ready while etcd on that host is healthy."""
    name = host.node.name
    healthy = not host.is_unreachable_for(0) and lab.monitor.is_healthy(name)
    created_at = lab.metadata_factory.created_at
    if "guard-pods" in lab.layout.release.features:
        app = "guard"
        pod_name = f"etcd-guard-{name}"
    else:
        # Older releases use a Deployment, whose pods have random suffixes.
        app = "etcd-quorum-guard"
        suffix = lab.metadata_factory.make_uid("guard", name)[:5]
        pod_name = f"{app}-5d8f9b6c7f-{suffix}"
    status = {
        "name": "guard",
        "ready": healthy,
        "restartCount": 0,
        "state": {"running": {"startedAt": created_at}},
    }
    labels = {"app": app, "k8s-app": app}
    return {
        "metadata": lab.metadata_factory.make_metadata("pod", pod_name, _NAMESPACE, labels),
        "spec": {"nodeName": name, "containers": [{"name": "guard", "image": "localhost/guard:lab"}]},
        "status": {
            "phase": "Running",
            "conditions": [build_condition("Ready", healthy, "", "", created_at)],
            "containerStatuses": [status],
        },
    }


def _build_one_shot_pod(
    lab: LabObjects, host: LabHost, prefix: str, container: str, *, running: bool = False
) -> Document:
    """Build an installer or pruner pod, which has completed unless ``running`` is set."""
    created_at = lab.metadata_factory.created_at
    terminated = {"exitCode": 0, "reason": "Completed", "startedAt": created_at, "finishedAt": created_at}
    state = {"running": {"startedAt": created_at}} if running else {"terminated": terminated}
    name = f"{prefix}-{host.node.name}"
    return {
        "metadata": lab.metadata_factory.make_metadata("pod", name, _NAMESPACE, {"app": container}),
        "spec": {
            "nodeName": host.node.name,
            "containers": [{"name": container, "image": "localhost/operator:lab"}],
        },
        "status": {
            "phase": "Running" if running else "Succeeded",
            "conditions": [
                build_condition("Ready", running, "" if running else "PodCompleted", "", created_at)
            ],
            "containerStatuses": [{"name": container, "ready": running, "restartCount": 0, "state": state}],
        },
    }
