"""A runner for one node that works through the Kubernetes API.

Commands for etcd's pod run in that pod. All others run in a debug pod with the host's root file system, if a
debug pod is allowed.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from etcdtui.errors import NotFound, PodMissing, Unreachable
from etcdtui.openshift import etcd_pod
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.runner import CommandResult

if TYPE_CHECKING:  # kubernetes is slow to import, and not needed where SSH works
    from etcdtui.remote.kubernetes.api_client import ApiClient
    from etcdtui.remote.kubernetes.debug_pod import DebugPod
    from etcdtui.remote.kubernetes.pod_exec import PodExecStream
    from etcdtui.remote.kubernetes.pod_runner import PodRunner


class NodeRunner:
    """Runs commands on one node. All methods are thread-safe.

    ``api`` returns the API client, and ``node`` the host's node name. A debug pod is created only after
    ``allow_debug_pod``.
    """

    def __init__(
        self, host: str, node: Callable[[], str], jobs_directory: str, api: Callable[[], ApiClient]
    ) -> None:
        self.host = host
        self._node, self._jobs_directory, self._api = node, jobs_directory, api
        self._debug_pod: DebugPod | None = None
        self._lock = threading.Lock()
        self._pod_runners: dict[tuple[str, str], PodRunner] = {}  # by pod and container
        self._closed = False

    def allow_debug_pod(self) -> None:
        """Allow commands on the host itself. The first such command creates a debug pod."""
        from etcdtui.remote.kubernetes.debug_pod import DebugPod

        with self._lock:
            self._check_open()
            if self._debug_pod is None:
                self._debug_pod = DebugPod(self.host, self._node(), self._jobs_directory, self._api)

    def remove_debug_pod(self) -> None:
        """Delete the debug pod and disallow new ones. Raises the errors of ``ApiClient.delete``."""
        with self._lock:
            debug_pod, self._debug_pod = self._debug_pod, None
        if debug_pod is not None:
            debug_pod.remove()

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        def run(runner: PodRunner, command: Sequence[str]) -> CommandResult:
            return runner.run(command, timeout=timeout, stdin=stdin)

        result = self._dispatch_to_pod(argv, run)
        return CommandResult(tuple(argv), result.status, result.stdout, result.stderr)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> PodExecStream:
        return self._dispatch_to_pod(argv, lambda runner, command: runner.stream(command, timeout=timeout))

    def reconnect(self) -> None:
        """Do nothing, because this runner does not back off after failed connections."""

    def close(self) -> None:
        """Stop the running commands and refuse new ones from any thread."""
        with self._lock:
            self._closed = True
            runners = list(self._pod_runners.values())
            debug_pod = self._debug_pod
        for runner in runners:
            runner.close()
        if debug_pod is not None:
            debug_pod.close()

    def _dispatch_to_pod[T](
        self, argv: Sequence[str], action: Callable[[PodRunner, tuple[str, ...]], T]
    ) -> T:
        """Call ``action`` with the runner of the right pod for ``argv`` and the command to run in it."""
        prefix, command = split_sudo_prefix(argv)
        if etcd_pod.has_exec_prefix(prefix):
            pod_name = prefix[5]  # oc exec -i -n NAMESPACE POD …
            try:
                return action(self._get_etcd_pod_runner(pod_name, etcd_pod.CONTAINER), command)
            except PodMissing:
                # A restore's pod has a different container. This is not remembered, because the regular pod
                # comes back under the same name.
                return action(self._get_etcd_pod_runner(pod_name, etcd_pod.RESTORE_CONTAINER), command)
        with self._lock:
            self._check_open()
            debug_pod = self._debug_pod
        if debug_pod is None:
            raise Unreachable(
                f"{self.host} is reachable only through the API, so nothing is run on the host itself.",
                "Connect over SSH, or make a new plan, which starts a debug pod there.",
            )
        # The sudo prefix is dropped: the debug pod runs as root, and sudo might ask for a terminal or a
        # password.
        runner = debug_pod.ensure_runner()
        try:
            return action(runner, command)
        except NotFound:  # the pod was deleted, or its node drained
            debug_pod.discard_runner(runner)
            return action(debug_pod.ensure_runner(), command)

    def _get_etcd_pod_runner(self, pod: str, container_name: str) -> PodRunner:
        from etcdtui.remote.kubernetes.pod_exec import ExecTarget
        from etcdtui.remote.kubernetes.pod_runner import PodRunner

        with self._lock:
            self._check_open()
            if (pod, container_name) not in self._pod_runners:
                container = ExecTarget(self.host, etcd_pod.NAMESPACE, pod, container_name)
                self._pod_runners[pod, container_name] = PodRunner(container, self._api)
            return self._pod_runners[pod, container_name]

    def _check_open(self) -> None:
        """Refuse new connections after ``close``, because nothing would ever close them."""
        if self._closed:
            raise Unreachable(f"Nothing was run on {self.host}: etcdtui has disconnected from that host.")
