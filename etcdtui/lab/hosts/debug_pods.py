"""Pods that clients create on the hosts, as `oc debug node/…` does. Each has one container with a process.

A host's ``/`` is a local directory, so ``chroot /host`` is simulated. The command after it gets the
environment of a root login, with control plane paths replaced by local ones.
"""

from __future__ import annotations

import secrets
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from etcdtui.children import processes
from etcdtui.lab import paths as places
from etcdtui.lab.hosts.containers import Entered
from etcdtui.lab.hosts.fleet import Host, Power
from etcdtui.lab.hosts.pod import mounted
from etcdtui.lab.metadata import Document, condition, now

POD = "LAB_POD"  # set for every process in a pod
_HOST = "/host"
_FOLDERS = (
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
class Made:
    """A pod and its process. ``process`` is None if the host was off when the pod was created."""

    document: Document
    host: Host
    process: subprocess.Popen[bytes] | None
    limit: float | None
    began: float = field(default_factory=time.monotonic)
    failed: str = ""

    @property
    def uid(self) -> str:
        return str(self.document["metadata"]["uid"])

    @property
    def runs(self) -> bool:
        return not self.failed and self.process is not None and self.process.poll() is None

    @property
    def phase(self) -> str:
        if self.process is None:
            return "Pending"
        if self.runs:
            return "Running"
        return "Succeeded" if self.process.poll() == 0 and not self.failed else "Failed"


class DebugPods:
    """A thread-safe registry of the pods that clients created, by namespace and name."""

    def __init__(self) -> None:
        self.security: dict[str, str] = {}  # by namespace; the default is "privileged"
        self.denied: set[str] = set()  # of the token's user, such as "create pods"
        self._lock = threading.Lock()
        self._pods: dict[tuple[str, str], Made] = {}

    def add(self, namespace: str, document: Document, host: Host) -> None:
        """Run the pod's container on the host, unless its kubelet is down."""
        spec = document["spec"]
        container = spec["containers"][0]
        words = [*(container.get("command") or ["sleep", "infinity"]), *(container.get("args") or [])]
        process = None
        if host.power is Power.ON and host.serving:
            entered = _entered(host, document["metadata"]["uid"], words)
            log = host.node.at(f"/var/log/pods/{namespace}_{document['metadata']['name']}/0.log")
            process = processes.start(
                list(entered.words), env=entered.environment, log=log, cwd=entered.folder
            )
        limit = spec.get("activeDeadlineSeconds")
        with self._lock:
            self._pods[namespace, document["metadata"]["name"]] = Made(document, host, process, limit)

    def find(self, namespace: str, name: str) -> Made | None:
        with self._lock:
            made = self._pods.get((namespace, name))
        if made is not None:
            _judge(made)
        return made

    def remove(self, namespace: str, name: str) -> None:
        """Delete the pod with all its processes."""
        with self._lock:
            made = self._pods.pop((namespace, name), None)
        if made is not None:
            _end(made)

    def listed(self, namespace: str) -> list[Document]:
        """Return the pods of a namespace in the API's format."""
        with self._lock:
            found = [made for (where, _), made in self._pods.items() if where == namespace]
        return [_status_of(made) for made in found]


def enter(made: Made, words: Sequence[str]) -> tuple[Entered, Callable[[], bool]]:
    """Return the local command for ``argv``, and a function that checks that the pod is still running."""

    def there() -> bool:
        _judge(made)
        return made.runs and made.host.power is Power.ON

    return _entered(made.host, made.uid, words), there


def _entered(host: Host, uid: str, words: Sequence[str]) -> Entered:
    node, given = host.node, dict(host.kubelet.environment)
    place = {f"{_HOST}{folder}": str(node.at(folder)) for folder in _FOLDERS}
    place["/tmp"] = str(node.at("/tmp"))
    environment = {**given, POD: uid, "HOME": str(node.at("/root"))}
    for number, word in enumerate(words):
        if word == "chroot" and tuple(words[number + 1 : number + 2]) == (_HOST,):
            # The rest of the command runs as root on the host.
            place = {folder: str(node.at(folder)) for folder in _FOLDERS}
            environment |= {"LAB_SUDO": "yes", "PATH": f"{node.at(places.BIN)}:{_system(given['PATH'])}"}
            words = [*words[:number], *words[number + 2 :]]
            break
    return Entered(tuple(mounted(word, place) for word in words), environment, node.root, place)


def _system(path: str) -> str:
    """Return PATH without its first entry, which is the etcd image."""
    return path.partition(":")[2]


def _judge(made: Made) -> None:
    if made.host.power is not Power.ON and made.runs:
        made.failed = "NodeLost"
        _end(made)
    elif made.limit is not None and made.runs and time.monotonic() - made.began > made.limit:
        made.failed = "DeadlineExceeded"
        _end(made)


def _end(made: Made) -> None:
    processes.signal_all(processes.carrying(f"{POD}={made.uid}"), signal.SIGKILL)
    if made.process is not None:
        made.process.wait()


def _status_of(made: Made) -> Document:
    _judge(made)
    if made.process is None:
        return {**made.document, "status": {"phase": made.phase}}
    spec, born = made.document["spec"], made.document["metadata"]["creationTimestamp"]
    ended = {"exitCode": made.process.poll(), "startedAt": born, "finishedAt": now()}
    state = {"running": {"startedAt": born}} if made.runs else {"terminated": ended}
    container = spec["containers"][0]["name"]
    status: Document = {
        "phase": made.phase,
        "hostIP": places.LOOPBACK,
        "conditions": [condition("Ready", made.runs, "", "", born)],
        "containerStatuses": [
            {"name": container, "ready": made.runs, "started": made.runs, "restartCount": 0, "state": state}
        ],
    }
    return {**made.document, "status": status | ({"reason": made.failed} if made.failed else {})}


def suffix() -> str:
    """Return a random suffix for generateName."""
    return secrets.token_hex(3)[:5]
