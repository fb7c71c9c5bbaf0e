"""The lifecycle of a debug pod on a node: created on demand, kept alive while in use, then deleted."""

from __future__ import annotations

import secrets
import threading
import time
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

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
from etcdtui.model.hints import name_command
from etcdtui.openshift import debug_pod as pods
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.api_objects import NODES, PODS, has_disk_pressure
from etcdtui.openshift.rights import REVIEWS, is_granted
from etcdtui.remote.kubernetes.exec import Container
from etcdtui.remote.kubernetes.own_pods import SHORT, busy, left_over, ours, owner
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from etcdtui.text import clean, listed

if TYPE_CHECKING:
    from collections.abc import Callable

    from etcdtui.remote.kubernetes.api import Api

START = 60.0  # seconds; the pod's image is already on the node
PULSE = 60.0  # seconds
LOOK = 0.3
TRIES = 3

_LEFT: set[str] = set()
"""Pods that this process did not delete because a job is running in them."""


def lacking(api: Api, namespace: str) -> list[str]:
    """Return the permissions that this login lacks for a debug pod, such as ``create pods/exec``."""
    asked = pods.reviews(namespace).items()
    return [right for right, body in asked if not is_granted(api.review(REVIEWS, body))]


class DebugPod:
    """The debug pod on ``node``, which is called ``host`` in messages. It is thread-safe."""

    def __init__(self, host: str, node: str, jobs: str, api: Callable[[], Api]) -> None:
        self._host, self._node, self._jobs, self._api = host, node, jobs, api
        self._lock = threading.Lock()
        self._path = ""
        self._abandoned: list[str] = []  # paths of earlier pods on this node
        self._runner: PodRunner | None = None
        self._over = threading.Event()
        self._closed = threading.Event()

    @property
    def open(self) -> bool:
        return self._runner is not None

    def runner(self) -> PodRunner:
        """Return a runner for commands in the pod, creating the pod if necessary.

        Raises Forbidden, which names the missing permission or the policy, Unreachable (also after
        ``remove``), and the errors of ``ApiClient.create``.
        """
        with self._lock:
            if self._closed.is_set():
                # A command that started earlier may have found its pod gone and be requesting another.
                raise Unreachable(f"Nothing was run on {self._host}: etcdtui has released its debug pod.")
            if self._runner is None:
                self._abandoned = self._list_abandoned()
                namespace, name = self._make()
                self._path = f"{pods.pods(namespace)}/{name}"
                self._wait()
                container = Container(self._host, namespace, name, pods.CONTAINER)
                self._runner = PodRunner(container, self._api, pods.ON_HOST)
                self._over = threading.Event()
                pulse = PodRunner(container, self._api)
                threading.Thread(
                    target=_live, args=(pulse, self._over), name=f"debug pod {name}", daemon=True
                ).start()
            return self._runner

    def forget(self, runner: PodRunner) -> None:
        """Forget the pod of ``runner``, which no longer exists, so that the next call creates another."""
        with self._lock:
            if self._runner is runner:  # else another thread has replaced it already
                self._let_go()

    def remove(self) -> None:
        """Delete this pod and the abandoned ones, unless a job is running on the host.

        Deleting them could kill the job, so in that case they exit by themselves after it. Raises the errors
        of ``ApiClient.delete``, except for a pod that is already gone.
        """
        with self._lock:
            self._closed.set()
            path, runner = self._path, self._runner
            self._let_go()
        if runner is None:
            return
        if busy(PodRunner(runner.container, self._api), pods.is_busy(self._jobs)):
            _LEFT.add(path)
            return
        for pod in (path, *self._abandoned):
            self._delete(pod)

    def close(self) -> None:
        """Release the pod, or stop waiting for it. It exits by itself, and the next start cleans up."""
        self._closed.set()
        with self._lock:
            self._let_go()

    def _let_go(self) -> None:
        runner, self._runner = self._runner, None
        self._over.set()
        if runner is not None:
            runner.close()

    def _list_abandoned(self) -> list[str]:
        """List the pods that earlier runs left on this node.

        They are never reused, because any etcdtui that starts may delete them.
        """
        api, found = self._api(), []
        for namespace in pods.namespaces(api.namespace):
            for pod in ours(api, namespace):
                path = f"{pods.pods(namespace)}/{pod['metadata']['name']}"
                there = pod["spec"].get("nodeName") == self._node
                if there and (path in _LEFT or left_over(pod)) and pods.jobs_of(pod) == self._jobs:
                    found.append(path)
        return found

    def _make(self) -> tuple[str, str]:
        api = self._api()
        body = pods.manifest(self._node, self._image(api), self._jobs, owner(), secrets.token_hex(3))
        node: dict[str, Any] = {}
        with suppress(Forbidden):
            node = api.get(f"{NODES}/{self._node}")
        if has_disk_pressure(node):  # its kubelet admits only critical pods
            body["spec"]["priorityClassName"] = "system-node-critical"
        refused: list[str] = []
        for namespace in pods.namespaces(api.namespace):
            missing = lacking(api, namespace)
            if missing:
                refused.append(f"this login may not {listed(missing)} in namespace {namespace}")
                continue
            try:
                admitted = self._create(api, namespace, body, dry=True)
            except Forbidden as exc:
                refused.append(exc.message.rstrip("."))
                continue
            if unmet := pods.find_unmet_selectors(admitted, node):
                selectors = clean(listed(unmet))
                refused.append(f"namespace {namespace} admits pods only on nodes with {selectors}")
                continue
            self._create(api, namespace, body)
            return namespace, str(body["metadata"]["name"])
        raise Forbidden(
            f"Not allowed to create a debug pod on {self._host}: {'; '.join(refused)}.",
            "Log in as an administrator (the default namespace usually admits privileged pods), or use SSH.",
        )

    def _create(self, api: Api, namespace: str, body: dict[str, Any], *, dry: bool = False) -> dict[str, Any]:
        """Create the pod, retrying while the write is unconfirmed. Its name prevents duplicates."""
        for _ in range(TRIES):
            try:
                return api.create(pods.pods(namespace), body, dry=dry)
            except AlreadyExists:
                return body
            except WriteUnconfirmed as exc:
                failure = exc
        if isinstance(failure, DatabaseFull):
            hint = f"Free space in etcd first: {name_command('fix', self._node)}"
        else:
            hint = "Try again, or use SSH."
        raise Unreachable(
            f"Cannot create a debug pod on {self._host}: the API {failure.reason}.", hint
        ) from failure

    def _delete(self, path: str) -> None:
        delete = partial(self._api().delete, path, {"gracePeriodSeconds": 0})
        with suppress(NotFound):
            try:
                delete()
            except WriteUnconfirmed:
                delete()

    def _image(self, api: Api) -> str:
        try:
            return pods.image_of(api.get(f"{PODS}/{etcd_pod.pod_on(self._node)}"))
        except NotFound:  # the member was removed, or never created: the other pods have the same image
            for pod in api.get_list(PODS, [("labelSelector", "k8s-app=etcd")]):
                return pods.image_of(pod)
            raise

    def _wait(self) -> None:
        """Wait until the pod is running. Raises Unreachable if it does not start."""
        api, end = self._api(), time.monotonic() + START
        while True:
            lost: Unreachable | None = None
            pod: dict[str, Any] = {}
            try:
                pod = api.get(self._path)
            except Unreachable as exc:  # perhaps only busy
                lost = exc
            if (pod.get("status") or {}).get("phase") == "Running":
                return
            why = pods.trouble(pod)
            if why or time.monotonic() > end:
                break
            if self._closed.wait(LOOK):
                raise Unreachable(
                    f"etcdtui stopped waiting for the debug pod on {self._host}: the connection was closed."
                )
        with suppress(EtcdTuiError):
            api.delete(self._path, {"gracePeriodSeconds": 0})
        if lost is not None:
            raise lost
        if why:
            raise Unreachable(f"The debug pod on {self._host} is not running: {clean(why, 300)}.")
        raise TimedOut(
            f"The debug pod on {self._host} did not start within {START:g} s.",
            "Check the machine and its kubelet, over SSH or its console.",
        )


def _live(runner: PodRunner, over: threading.Event) -> None:
    """Send heartbeats until ``stop`` is set. Without them, the pod exits."""
    while not over.wait(PULSE):
        with suppress(EtcdTuiError):
            runner.run(("touch", pods.ALIVE), timeout=SHORT)
    runner.close()
