"""The lifecycle of a debug pod on a node: created on demand, kept alive while in use, then deleted."""

from __future__ import annotations

import secrets
import threading
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from etcdtui.advice_text import Advice
from etcdtui.errors import (
    AlreadyExists,
    DatabaseFull,
    EtcdTuiError,
    Forbidden,
    NotFound,
    TimedOut,
    Unreachable,
    WriteUnconfirmed,
)
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.openshift import debug_pod, etcd_pod
from etcdtui.openshift.api_objects import NODES_PATH, PODS_PATH, has_disk_pressure
from etcdtui.openshift.permissions import ACCESS_REVIEWS_PATH, is_granted
from etcdtui.remote.kubernetes.own_pods import (
    SHORT_COMMAND_TIMEOUT,
    format_pod_owner,
    is_job_running,
    is_left_over,
    list_debug_pods,
)
from etcdtui.remote.kubernetes.pod_exec import ExecTarget
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from collections.abc import Callable

    from etcdtui.remote.kubernetes.api_client import ApiClient

POD_START_TIMEOUT = 60.0  # seconds; the pod's image is already on the node
HEARTBEAT_INTERVAL = 60.0  # seconds
POLL_INTERVAL = 0.3
MAX_CREATE_ATTEMPTS = 3

_RETAINED_POD_PATHS: set[str] = set()
"""Pods that this process did not delete because a job is running in them."""


def find_missing_permissions(api: ApiClient, namespace: str) -> list[str]:
    """Return the permissions that this login lacks for a debug pod, such as ``create pods/exec``."""
    reviews = debug_pod.build_access_reviews(namespace).items()
    return [
        permission
        for permission, body in reviews
        if not is_granted(api.post_review(ACCESS_REVIEWS_PATH, body))
    ]


class DebugPod:
    """The debug pod on ``node``, which is called ``host`` in messages. It is thread-safe."""

    def __init__(self, host: str, node: str, jobs_directory: str, api: Callable[[], ApiClient]) -> None:
        self._host, self._node, self._jobs_directory, self._api = host, node, jobs_directory, api
        self._lock = threading.Lock()
        self._path = ""
        self._abandoned_paths: list[str] = []  # paths of earlier pods on this node
        self._runner: PodRunner | None = None
        self._stop_heartbeats = threading.Event()
        self._closed = threading.Event()

    @property
    def is_open(self) -> bool:
        return self._runner is not None

    def ensure_runner(self) -> PodRunner:
        """Return a runner for commands in the pod, creating the pod if necessary.

        Raises Forbidden, which names the missing permission or the policy, Unreachable (also after
        ``remove``), and the errors of ``ApiClient.create``.
        """
        with self._lock:
            if self._closed.is_set():
                # A command that started earlier may have found its pod gone and be requesting another.
                raise Unreachable(f"Nothing was run on {self._host}: etcdtui has released its debug pod.")
            if self._runner is None:
                self._abandoned_paths = self._list_abandoned_pods()
                namespace, name = self._create_in_allowed_namespace()
                self._path = f"{debug_pod.build_pods_path(namespace)}/{name}"
                self._wait_until_running()
                container = ExecTarget(self._host, namespace, name, debug_pod.CONTAINER)
                self._runner = PodRunner(container, self._api, debug_pod.CHROOT_PREFIX)
                self._stop_heartbeats = threading.Event()
                heartbeat_runner = PodRunner(container, self._api)
                threading.Thread(
                    target=_send_heartbeats,
                    args=(heartbeat_runner, self._stop_heartbeats),
                    name=f"debug pod {name}",
                    daemon=True,
                ).start()
            return self._runner

    def discard_runner(self, runner: PodRunner) -> None:
        """Forget the pod of ``runner``, which no longer exists, so that the next call creates another."""
        with self._lock:
            if self._runner is runner:  # else another thread has replaced it already
                self._release_runner()

    def remove(self) -> None:
        """Delete this pod and the abandoned ones, unless a job is running on the host.

        Deleting them could kill the job, so in that case they exit by themselves after it. Raises the errors
        of ``ApiClient.delete``, except for a pod that is already gone.
        """
        with self._lock:
            self._closed.set()
            path, runner = self._path, self._runner
            self._release_runner()
        if runner is None:
            return
        busy_check = debug_pod.build_busy_check(self._jobs_directory)
        if is_job_running(PodRunner(runner.container, self._api), busy_check):
            _RETAINED_POD_PATHS.add(path)
            return
        for pod_path in (path, *self._abandoned_paths):
            self._delete_pod(pod_path)

    def close(self) -> None:
        """Release the pod without deleting it, or stop waiting for it to start.

        The pod exits without heartbeats, and a later run of etcdtui deletes it.
        """
        self._closed.set()
        with self._lock:
            self._release_runner()

    def _release_runner(self) -> None:
        runner, self._runner = self._runner, None
        self._stop_heartbeats.set()
        if runner is not None:
            runner.close()

    def _list_abandoned_pods(self) -> list[str]:
        """List the pods that earlier runs left on this node.

        They are never reused, because any etcdtui that starts may delete them.
        """
        api = self._api()
        paths: list[str] = []
        for namespace in debug_pod.list_candidate_namespaces(api.namespace):
            for pod in list_debug_pods(api, namespace):
                path = f"{debug_pod.build_pods_path(namespace)}/{pod['metadata']['name']}"
                is_on_node = pod["spec"].get("nodeName") == self._node
                if (
                    is_on_node
                    and (path in _RETAINED_POD_PATHS or is_left_over(pod))
                    and debug_pod.parse_jobs_directory(pod) == self._jobs_directory
                ):
                    paths.append(path)
        return paths

    def _create_in_allowed_namespace(self) -> tuple[str, str]:
        """Create the pod in the first namespace that allows it, and return the namespace and the pod's name.

        Raises Forbidden with the reason for each namespace if none does.
        """
        api = self._api()
        body = debug_pod.build_manifest(
            self._node,
            self._find_etcd_image(api),
            self._jobs_directory,
            format_pod_owner(),
            secrets.token_hex(3),
        )
        node: dict[str, Any] = {}
        with suppress(Forbidden):
            node = api.get(f"{NODES_PATH}/{self._node}")
        if has_disk_pressure(node):  # its kubelet admits only critical pods
            body["spec"]["priorityClassName"] = "system-node-critical"
        refusals: list[str] = []
        for namespace in debug_pod.list_candidate_namespaces(api.namespace):
            missing = find_missing_permissions(api, namespace)
            if missing:
                refusals.append(f"this login may not {join_with_and(missing)} in namespace {namespace}")
                continue
            try:
                admitted = self._create_with_retries(api, namespace, body, dry_run=True)
            except Forbidden as exc:
                refusals.append(exc.message.rstrip("."))
                continue
            if unmet := debug_pod.find_unmet_selectors(admitted, node):
                selectors = sanitize(join_with_and(unmet))
                refusals.append(f"namespace {namespace} admits pods only on nodes with {selectors}")
                continue
            self._create_with_retries(api, namespace, body)
            return namespace, str(body["metadata"]["name"])
        raise Forbidden(
            f"Not allowed to create a debug pod on {self._host}: {'; '.join(refusals)}.",
            "Log in as an administrator (the default namespace usually admits privileged pods), or use SSH.",
        )

    def _create_with_retries(
        self, api: ApiClient, namespace: str, body: dict[str, Any], *, dry_run: bool = False
    ) -> dict[str, Any]:
        """Create the pod, retrying while the write is unconfirmed. Its name prevents duplicates."""
        for _ in range(MAX_CREATE_ATTEMPTS):
            try:
                return api.create(debug_pod.build_pods_path(namespace), body, dry_run=dry_run)
            except AlreadyExists:  # an earlier attempt took effect after all
                return body
            except WriteUnconfirmed as exc:
                failure = exc
        if isinstance(failure, DatabaseFull):
            hint: str = Advice("Free space in etcd first:", format_cli_command("fix", self._node))
        else:
            hint = "Try again, or use SSH."
        raise Unreachable(
            f"Cannot create a debug pod on {self._host}: the API {failure.reason}.", hint
        ) from failure

    def _delete_pod(self, path: str) -> None:
        delete = partial(self._api().delete, path, {"gracePeriodSeconds": 0})
        with suppress(NotFound):
            try:
                delete()
            except WriteUnconfirmed:  # deleting twice is harmless
                delete()

    def _find_etcd_image(self, api: ApiClient) -> str:
        try:
            return debug_pod.find_etcd_image(api.get(f"{PODS_PATH}/{etcd_pod.format_pod_name(self._node)}"))
        except NotFound:  # the member was removed, or never created: the other pods have the same image
            for pod in api.get_list(PODS_PATH, [("labelSelector", "k8s-app=etcd")]):
                return debug_pod.find_etcd_image(pod)
            raise

    def _wait_until_running(self) -> None:
        """Wait until the pod is running. If it does not start, delete it and raise Unreachable."""
        api = self._api()
        deadline = time.monotonic() + POD_START_TIMEOUT
        while True:
            api_error: Unreachable | None = None
            pod: dict[str, Any] = {}
            try:
                pod = api.get(self._path)
            except Unreachable as exc:  # perhaps only busy
                api_error = exc
            if (pod.get("status") or {}).get("phase") == "Running":
                return
            problem = debug_pod.describe_pod_failure(pod)
            if problem or time.monotonic() > deadline:
                break
            if self._closed.wait(POLL_INTERVAL):
                raise Unreachable(
                    f"etcdtui stopped waiting for the debug pod on {self._host}: the connection was closed."
                )
        with suppress(EtcdTuiError):
            api.delete(self._path, {"gracePeriodSeconds": 0})
        if api_error is not None:
            raise api_error
        if problem:
            raise Unreachable(f"The debug pod on {self._host} is not running: {sanitize(problem, 300)}.")
        raise TimedOut(
            f"The debug pod on {self._host} did not start within {POD_START_TIMEOUT:g} s.",
            "Check the machine and its kubelet, over SSH or its console.",
        )


def _send_heartbeats(runner: PodRunner, stop: threading.Event) -> None:
    """Send heartbeats until ``stop`` is set. Without them, the pod exits."""
    while not stop.wait(HEARTBEAT_INTERVAL):
        with suppress(EtcdTuiError):
            runner.run(("touch", debug_pod.KEEPALIVE_FILE), timeout=SHORT_COMMAND_TIMEOUT)
    runner.close()
