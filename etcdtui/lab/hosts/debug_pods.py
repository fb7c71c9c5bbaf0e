"""Pods that clients create on the hosts, as `oc debug node/…` does. Each has one container with a process.

A host's ``/`` is a local directory, so ``chroot /host`` is simulated. The command after it gets the
environment of a root login, with control plane paths replaced by local ones.
"""

import secrets
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from etcdtui.child_processes import processes
from etcdtui.lab import paths
from etcdtui.lab.hosts.containers import ContainerCommand
from etcdtui.lab.hosts.fleet import LabHost, PowerState
from etcdtui.lab.hosts.pod import translate_mount_paths
from etcdtui.lab.metadata import Document, build_condition, format_now

POD_ENV_VAR = "LAB_POD"  # set for every process in a pod
_HOST_MOUNT = "/host"
_HOST_DIRECTORIES = (
    "/etc/kubernetes",
    "/home",
    "/usr/local/bin",
    "/var/home",
    "/var/lib",
    "/var/log",
    "/var/tmp",
)
"""The host directories that commands may use."""


@dataclass(slots=True)
class LabDebugPod:
    """A pod and its process. ``process`` is None if the host was off when the pod was created."""

    document: Document
    host: LabHost
    process: subprocess.Popen[bytes] | None
    active_deadline_seconds: float | None
    started_at: float = field(default_factory=time.monotonic)
    failure_reason: str = ""

    @property
    def uid(self) -> str:
        return str(self.document["metadata"]["uid"])

    @property
    def is_running(self) -> bool:
        return not self.failure_reason and self.process is not None and self.process.poll() is None

    @property
    def phase(self) -> str:
        if self.process is None:
            return "Pending"
        if self.is_running:
            return "Running"
        succeeded = self.process.poll() == 0 and not self.failure_reason
        return "Succeeded" if succeeded else "Failed"


class DebugPodRegistry:
    """A thread-safe registry of the pods that clients created, by namespace and name."""

    def __init__(self) -> None:
        self.security_levels: dict[str, str] = {}  # by namespace; the default is "privileged"
        self.denied_permissions: set[str] = set()  # of the token's user, such as "create pods"
        self._lock = threading.Lock()
        self._pods: dict[tuple[str, str], LabDebugPod] = {}

    def add(self, namespace: str, document: Document, host: LabHost) -> None:
        """Run the pod's container on the host, unless its kubelet is down."""
        spec = document["spec"]
        container = spec["containers"][0]  # the lab's pods have exactly one
        entrypoint = container.get("command") or ["sleep", "infinity"]
        args = container.get("args") or []
        argv = [*entrypoint, *args]
        process = None
        if host.power is PowerState.ON and host.serving:
            command = _translate_command(host, document["metadata"]["uid"], argv)
            log = host.node.local_path(f"/var/log/pods/{namespace}_{document['metadata']['name']}/0.log")
            process = processes.start_process(
                list(command.argv), env=command.environment, log=log, cwd=command.cwd
            )
        deadline_seconds = spec.get("activeDeadlineSeconds")
        with self._lock:
            self._pods[namespace, document["metadata"]["name"]] = LabDebugPod(
                document, host, process, deadline_seconds
            )

    def find(self, namespace: str, name: str) -> LabDebugPod | None:
        with self._lock:
            pod = self._pods.get((namespace, name))
        if pod is not None:
            _fail_if_lost_or_expired(pod)
        return pod

    def remove(self, namespace: str, name: str) -> None:
        """Delete the pod with all its processes."""
        with self._lock:
            pod = self._pods.pop((namespace, name), None)
        if pod is not None:
            _kill_pod(pod)

    def list_pods(self, namespace: str) -> list[Document]:
        """Return the pods of a namespace in the API's format."""
        with self._lock:
            pods = [pod for (pod_namespace, _), pod in self._pods.items() if pod_namespace == namespace]
        return [_build_pod_document(pod) for pod in pods]


def prepare_pod_command(pod: LabDebugPod, argv: Sequence[str]) -> tuple[ContainerCommand, Callable[[], bool]]:
    """Return the local command for ``argv``, and a function that checks that the pod is still running."""

    def is_running() -> bool:
        _fail_if_lost_or_expired(pod)
        return pod.is_running and pod.host.power is PowerState.ON

    return _translate_command(pod.host, pod.uid, argv), is_running


def _translate_command(host: LabHost, uid: str, argv: Sequence[str]) -> ContainerCommand:
    """Return the local command that stands in for ``argv`` in a debug pod, simulating ``chroot /host``."""
    node = host.node
    base_environment = dict(host.kubelet.environment)
    mounts = {f"{_HOST_MOUNT}{directory}": str(node.local_path(directory)) for directory in _HOST_DIRECTORIES}
    mounts["/tmp"] = str(node.local_path("/tmp"))
    environment = {**base_environment, POD_ENV_VAR: uid, "HOME": str(node.local_path("/root"))}
    for index, (arg, next_arg) in enumerate(pairwise(argv)):
        if arg == "chroot" and next_arg == _HOST_MOUNT:
            # The rest of the command runs as root on the host.
            mounts = {directory: str(node.local_path(directory)) for directory in _HOST_DIRECTORIES}
            environment |= {
                "LAB_SUDO": "yes",
                "PATH": f"{node.local_path(paths.BIN_DIR)}:{_strip_etcd_image(base_environment['PATH'])}",
            }
            argv = [*argv[:index], *argv[index + 2 :]]  # without "chroot /host"
            break
    return ContainerCommand(
        tuple(translate_mount_paths(arg, mounts) for arg in argv), environment, node.root, mounts
    )


def _strip_etcd_image(path: str) -> str:
    """Return PATH without its first entry, which is the etcd image."""
    return path.partition(":")[2]


def _fail_if_lost_or_expired(pod: LabDebugPod) -> None:
    """Fail and kill a running pod if its host has lost power or its active deadline has passed."""
    if pod.host.power is not PowerState.ON and pod.is_running:
        pod.failure_reason = "NodeLost"
        _kill_pod(pod)
    elif (
        pod.active_deadline_seconds is not None
        and pod.is_running
        and time.monotonic() - pod.started_at > pod.active_deadline_seconds
    ):
        pod.failure_reason = "DeadlineExceeded"
        _kill_pod(pod)


def _kill_pod(pod: LabDebugPod) -> None:
    processes.signal_all(processes.find_processes_with_variable(f"{POD_ENV_VAR}={pod.uid}"), signal.SIGKILL)
    if pod.process is not None:
        pod.process.wait()


def _build_pod_document(pod: LabDebugPod) -> Document:
    """Return the pod as the API shows it, with its current status."""
    _fail_if_lost_or_expired(pod)
    if pod.process is None:
        return {**pod.document, "status": {"phase": pod.phase}}
    spec = pod.document["spec"]
    created_at = pod.document["metadata"]["creationTimestamp"]
    terminated = {"exitCode": pod.process.poll(), "startedAt": created_at, "finishedAt": format_now()}
    state = {"running": {"startedAt": created_at}} if pod.is_running else {"terminated": terminated}
    container_name = spec["containers"][0]["name"]
    status: Document = {
        "phase": pod.phase,
        "hostIP": paths.LOOPBACK,
        "conditions": [build_condition("Ready", pod.is_running, "", "", created_at)],
        "containerStatuses": [
            {
                "name": container_name,
                "ready": pod.is_running,
                "started": pod.is_running,
                "restartCount": 0,
                "state": state,
            }
        ],
    }
    if pod.failure_reason:
        status["reason"] = pod.failure_reason
    return {**pod.document, "status": status}


def generate_name_suffix() -> str:
    """Return a random suffix for generateName."""
    return secrets.token_hex(3)[:5]
