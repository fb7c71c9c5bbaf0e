"""Runner for one node through the Kubernetes API: commands for etcd's pod run in it, all others in a debug
pod with the host's root, if one is allowed."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, TypeVar

from etcdtui.errors import NotFound, PodMissing, Unreachable
from etcdtui.openshift import etcd_pod
from etcdtui.remote.command_wrapping import split_sudo
from etcdtui.remote.runner import Completed

if TYPE_CHECKING:  # kubernetes is slow to import, and not needed where SSH works
    from etcdtui.remote.kubernetes.api import Api
    from etcdtui.remote.kubernetes.debug_pod import DebugPod
    from etcdtui.remote.kubernetes.exec import Exec
    from etcdtui.remote.kubernetes.pod_runner import PodRunner

T = TypeVar("T")


class NodeRunner:
    """``api`` gives the API client; ``node`` the host's node name, ``jobs`` is the folder of jobs on it.

    A debug pod is created only after ``allow``. All methods may be called from any thread.
    """

    def __init__(self, host: str, node: Callable[[], str], jobs: str, api: Callable[[], Api]) -> None:
        self.host, self._node, self._jobs, self._api = host, node, jobs, api
        self._debug: DebugPod | None = None
        self._lock = threading.Lock()
        self._pods: dict[tuple[str, str], PodRunner] = {}  # by pod and container
        self._closed = False

    def allow(self) -> None:
        """Allow commands on the host itself; the first one creates a debug pod."""
        from etcdtui.remote.kubernetes.debug_pod import DebugPod

        with self._lock:
            self._refuse_closed()
            if self._debug is None:
                self._debug = DebugPod(self.host, self._node(), self._jobs, self._api)

    def withdraw(self) -> None:
        """Delete the debug pod and allow no other. Raises as ``Api.delete``."""
        with self._lock:
            debug, self._debug = self._debug, None
        if debug is not None:
            debug.remove()

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> Completed:
        def run(runner: PodRunner, words: Sequence[str]) -> Completed:
            return runner.run(words, timeout=timeout, stdin=stdin)

        done = self._there(argv, run)
        return Completed(tuple(argv), done.status, done.stdout, done.stderr)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Exec:
        return self._there(argv, lambda runner, words: runner.stream(words, timeout=timeout))

    def reconnect(self) -> None:
        """Nothing to reset: failed connections cause no pause here."""

    def close(self) -> None:
        """End what runs; nothing is begun any more, by whomever."""
        with self._lock:
            self._closed = True
            runners, debug = list(self._pods.values()), self._debug
        for runner in runners:
            runner.close()
        if debug is not None:
            debug.close()

    def _there(self, argv: Sequence[str], act: Callable[[PodRunner, tuple[str, ...]], T]) -> T:
        """Call ``act`` with the runner of the pod for ``argv``, and the command to run in it."""
        head, command = split_sudo(argv)
        if etcd_pod.is_exec(head):
            try:
                return act(self._etcd(head[5], etcd_pod.CONTAINER), command)
            except PodMissing:  # not remembered: the usual pod returns under the same name
                return act(self._etcd(head[5], etcd_pod.RESTORE_CONTAINER), command)
        with self._lock:
            self._refuse_closed()
            debug = self._debug
        if debug is None:
            raise Unreachable(
                f"{self.host} is reached through the API alone: nothing is run on the host itself.",
                "What needs the host makes a debug pod there, and says so in its plan; or make SSH work.",
            )
        # The debug pod runs as root: sudo would only ask for a terminal or a password.
        runner = debug.runner()
        try:
            return act(runner, command)
        except NotFound:  # the pod was deleted, or its node drained
            debug.forget(runner)
            return act(debug.runner(), command)

    def _etcd(self, pod: str, name: str) -> PodRunner:
        from etcdtui.remote.kubernetes.exec import Container
        from etcdtui.remote.kubernetes.pod_runner import PodRunner

        with self._lock:
            self._refuse_closed()
            if (pod, name) not in self._pods:
                container = Container(self.host, etcd_pod.NAMESPACE, pod, name)
                self._pods[pod, name] = PodRunner(container, self._api)
            return self._pods[pod, name]

    def _refuse_closed(self) -> None:
        """Refuse connections after ``close``: they would never be closed."""
        if self._closed:
            raise Unreachable(f"Nothing was asked of {self.host}: etcdtui let go of that host.")
