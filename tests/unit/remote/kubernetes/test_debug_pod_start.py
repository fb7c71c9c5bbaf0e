"""Starting, replacing and deleting a debug pod when the API or the node is slow."""

from __future__ import annotations

import threading
from typing import Any
from unittest.mock import Mock

import pytest

from etcdtui.config.operator_process import get_current_process
from etcdtui.errors import AlreadyExists, EtcdTuiError, NotFound, TimedOut, Unreachable, WriteUnconfirmed
from etcdtui.openshift import debug_pod as pods
from etcdtui.openshift import etcd_pod
from etcdtui.remote.kubernetes import debug_pod
from etcdtui.remote.kubernetes.debug_pod import DebugPod
from etcdtui.remote.kubernetes.node_runner import NodeRunner
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from tests.waiting import GIVE_UP


class PendingApi:
    """An API whose pods stay Pending forever."""

    namespace = ""

    def __init__(self) -> None:
        self.asked, self.node = threading.Event(), {}

    def get(self, path: str) -> dict[str, Any]:
        if path.endswith(etcd_pod.format_pod_name("node1")):
            return {"spec": {"containers": [{"name": "etcd", "image": "quay.io/etcd"}]}}
        if "/nodes/" in path:
            return self.node
        self.asked.set()
        return {"status": {"phase": "Pending"}}

    def get_list(self, path: str, query: object) -> list[dict[str, Any]]:
        return []

    def post_review(self, path: str, body: object) -> dict[str, Any]:
        return {"status": {"allowed": True}}

    def create(self, path: str, body: dict[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        assert path == pods.build_pods_path("default")
        return body


def test_whoever_leaves_does_not_wait_for_it() -> None:
    api = PendingApi()
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)  # type: ignore[arg-type, return-value]
    errors: list[EtcdTuiError] = []

    def start() -> None:
        with pytest.raises(Unreachable) as caught:
            pod.ensure_runner()
        errors.append(caught.value)

    starting = threading.Thread(target=start)
    starting.start()
    assert api.asked.wait(GIVE_UP)
    pod.close()
    starting.join()
    assert "stopped waiting for the debug pod" in errors[0].message


class RunningApi(PendingApi):
    """An API whose pods run immediately."""

    def __init__(self) -> None:
        super().__init__()
        self.made = 0

    def get(self, path: str) -> dict[str, Any]:
        return super().get(path) | ({} if "/nodes/" in path else {"status": {"phase": "Running"}})

    def create(self, path: str, body: dict[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        self.made += not dry_run
        self.spec = body["spec"]
        return super().create(path, body) | {"metadata": {"name": "debug-1"}}

    def delete(self, path: str, body: object) -> None:
        pass


def test_a_command_that_finds_its_pod_removed_makes_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    """A new pod would keep full privileges on the host until etcdtui exits."""
    api = RunningApi()
    node = NodeRunner("m1", lambda: "node1", "/jobs", lambda: api)  # type: ignore[arg-type, return-value]

    def too_late(*_: object, **__: object) -> None:
        node.remove_debug_pod()
        raise NotFound("There is no pod debug-1.")

    monkeypatch.setattr(debug_pod, "is_job_running", lambda *_: False)
    monkeypatch.setattr(PodRunner, "run", too_late)
    node.allow_debug_pod()
    with pytest.raises(Unreachable, match="released its debug pod"):
        node.run(("true",), timeout=GIVE_UP)
    assert api.made == 1
    node.close()


@pytest.mark.parametrize("job", [False, True])
def test_pod_of_a_killed_run_is_not_used_and_goes_at_the_end_unless_a_job_runs(job, monkeypatch):
    dead = f"{get_current_process()} 0 {get_current_process().started}"
    earlier = [
        pods.build_manifest(node, "etcd", jobs, made_by, mark) | {"status": {"phase": "Running"}}
        for node, jobs, made_by, mark in (
            ("node1", "/jobs", dead, "left"),
            ("node1", "/other-jobs", dead, "other"),
            ("node2", "/jobs", dead, "left"),
            ("node1", "/jobs", "jane@elsewhere 1 2", "jane"),
        )
    ]
    api, gone = RunningApi(), []
    api.get_list = lambda path, query: earlier if path == pods.build_pods_path("default") else []
    api.delete = lambda path, body: gone.append(path.rpartition("/")[2])
    monkeypatch.setattr(debug_pod, "is_job_running", lambda *_: job)
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    own = pod.ensure_runner().container.pod
    pod.remove()
    assert api.made == 1
    assert gone == ([] if job else [own, "node1-debug-left"])


def test_pod_is_deleted_although_single_requests_fail(monkeypatch):
    api = RunningApi()
    api.delete = Mock(side_effect=[WriteUnconfirmed("The API gave no answer."), {}])
    monkeypatch.setattr(PodRunner, "run", Mock(side_effect=[TimedOut("No answer."), Mock(ok=False)]))
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    name = pod.ensure_runner().container.pod
    pod.remove()
    assert [call.args[0] for call in api.delete.mock_calls] == 2 * [
        f"{pods.build_pods_path('default')}/{name}"
    ]


def test_pod_that_two_commands_find_gone_is_replaced_once():
    api = RunningApi()
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    gone = pod.ensure_runner()
    for _ in range(2):
        pod.discard_runner(gone)
        assert pod.ensure_runner() is not gone
    pod.close()
    assert api.made == 2


class BusyApi(RunningApi):
    """An API that loses its responses to the pod's creation and to the first poll."""

    def __init__(self) -> None:
        super().__init__()
        self.lost = False

    def create(self, path: str, body: dict[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        if self.made:
            raise AlreadyExists("It is there.")
        created = super().create(path, body, dry_run=dry_run)
        if not dry_run:
            raise WriteUnconfirmed("The API gave no answer.")
        return created

    def get(self, path: str) -> dict[str, Any]:
        if self.made and not self.lost:
            self.lost = True
            raise TimedOut("The API gave no answer.")
        return super().get(path)


def test_a_lost_answer_does_not_cost_the_pod() -> None:
    api = BusyApi()
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)  # type: ignore[arg-type, return-value]
    assert pod.ensure_runner().container.pod.startswith("node1-debug-")
    assert api.made == 1 and api.lost
    pod.close()


@pytest.mark.parametrize(("pressure", "priority"), [("True", "system-node-critical"), ("False", None)])
def test_pod_is_critical_only_under_disk_pressure(pressure, priority):
    api = RunningApi()
    api.node = {"status": {"conditions": [{"type": "DiskPressure", "status": pressure}]}}
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    pod.ensure_runner()
    pod.close()
    assert api.spec.get("priorityClassName") == priority
