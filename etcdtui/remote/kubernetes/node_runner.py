"""A runner for one node that works through the Kubernetes API.

Commands for etcd's pod run in that pod. All others run in a debug pod with the host's root file system, if a
debug pod is allowed.
"""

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
    """Runs commands on one node. All methods are thread-safe.

    ``api`` returns the API client, and ``node`` the host's node name. A debug pod is created only after
    ``allow_debug_pod``.
    """

    def __init__(self, host: str, node: Callable[[], str], jobs: str, api: Callable[[], Api]) -> None:
        self.host, self._node, self._jobs, self._api = host, node, jobs, api
        self._debug: DebugPod | None = None
        self._lock = threading.Lock()
        self._pods: dict[tuple[str, str], PodRunner] = {}  # by pod and container
        self._closed = False

    def allow(self) -> None:
        """Allow commands on the host itself. The first such command creates a debug pod."""
        from etcdtui.remote.kubernetes.debug_pod import DebugPod

        with self._lock:
            self._refuse_closed()
            if self._debug is None:
                self._debug = DebugPod(self.host, self._node(), self._jobs, self._api)

    def withdraw(self) -> None:
        """Delete the debug pod and disallow new ones. Raises the errors of ``ApiClient.delete``."""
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
        """Do nothing, because this runner does not back off after failed connections."""

    def close(self) -> None:
        """Stop the running commands and refuse new ones from any thread."""
        with self._lock:
            self._closed = True
            runners, debug = list(self._pods.values()), self._debug
        for runner in runners:
            runner.close()
        if debug is not None:
            debug.close()

    def _there(self, argv: Sequence[str], act: Callable[[PodRunner, tuple[str, ...]], T]) -> T:
        """Call ``action`` with the runner of the right pod for ``argv`` and the command to run in it."""
        head, command = split_sudo(argv)
        if etcd_pod.is_exec(head):
            try:
                return act(self._etcd(head[5], etcd_pod.CONTAINER), command)
            except PodMissing:  # not cached: the regular pod comes back under the same name
                return act(self._etcd(head[5], etcd_pod.RESTORE_CONTAINER), command)
        with self._lock:
            self._refuse_closed()
            debug = self._debug
        if debug is None:
            raise Unreachable(
                f"{self.host} is reachable only through the API, so nothing is run on the host itself.",
                "Procedures that need the host create a debug pod and say so in their plan. Or set up SSH.",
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
        """Refuse new connections after ``close``, because nothing would ever close them."""
        if self._closed:
            raise Unreachable(f"Nothing was run on {self.host}: etcdtui has disconnected from that host.")
