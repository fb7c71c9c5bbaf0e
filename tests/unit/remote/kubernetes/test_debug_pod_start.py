"""Starting, replacing and deleting a debug pod when the API or the node is slow."""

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
from tests.support.waiting import WAIT_TIMEOUT


class PendingApi:
    """An API whose pods stay Pending forever."""

    namespace = ""

    def __init__(self) -> None:
        self.pod_polled, self.node = threading.Event(), {}

    def get(self, path: str) -> dict[str, Any]:
        if path.endswith(etcd_pod.format_pod_name("node1")):
            return {"spec": {"containers": [{"name": "etcd", "image": "quay.io/etcd"}]}}
        if "/nodes/" in path:
            return self.node
        self.pod_polled.set()
        return {"status": {"phase": "Pending"}}

    def get_list(self, path: str, query: object) -> list[dict[str, Any]]:
        return []

    def post_review(self, path: str, body: object) -> dict[str, Any]:
        return {"status": {"allowed": True}}

    def create(self, path: str, body: dict[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        assert path == pods.build_pods_path("default")
        return body


def test_close_interrupts_the_wait_for_a_pending_pod():
    api = PendingApi()
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    errors: list[EtcdTuiError] = []

    def start() -> None:
        with pytest.raises(Unreachable) as caught:
            pod.ensure_runner()
        errors.append(caught.value)

    start_thread = threading.Thread(target=start)
    start_thread.start()
    assert api.pod_polled.wait(WAIT_TIMEOUT)
    pod.close()
    start_thread.join()
    assert "stopped waiting for the debug pod" in errors[0].message


class RunningApi(PendingApi):
    """An API whose pods run immediately."""

    def __init__(self) -> None:
        super().__init__()
        self.created_count = 0

    def get(self, path: str) -> dict[str, Any]:
        return super().get(path) | ({} if "/nodes/" in path else {"status": {"phase": "Running"}})

    def create(self, path: str, body: dict[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        self.created_count += not dry_run
        self.spec = body["spec"]
        return super().create(path, body) | {"metadata": {"name": "debug-1"}}

    def delete(self, path: str, body: object) -> None:
        pass


def test_command_in_progress_does_not_recreate_a_removed_debug_pod(monkeypatch):
    """A new pod would keep full privileges on the host until etcdtui exits."""
    api = RunningApi()
    node = NodeRunner("m1", lambda: "node1", "/jobs", lambda: api)

    def remove_pod_and_fail(*_: object, **__: object) -> None:
        node.remove_debug_pod()
        raise NotFound("There is no pod debug-1.")

    monkeypatch.setattr(debug_pod, "is_job_running", lambda *_: False)
    monkeypatch.setattr(PodRunner, "run", remove_pod_and_fail)
    node.allow_debug_pod()
    with pytest.raises(Unreachable, match="released its debug pod"):
        node.run(("true",), timeout=WAIT_TIMEOUT)
    assert api.created_count == 1
    node.close()


@pytest.mark.parametrize("has_job", [False, True])
def test_cleanup_also_deletes_the_debug_pod_of_a_killed_process_unless_a_job_is_running(has_job, monkeypatch):
    dead_owner = f"{get_current_process()} 0 {get_current_process().started}"
    earlier = [
        pods.build_manifest(node, "etcd", jobs, owner, suffix) | {"status": {"phase": "Running"}}
        for node, jobs, owner, suffix in (
            ("node1", "/jobs", dead_owner, "left"),
            ("node1", "/other-jobs", dead_owner, "other"),
            ("node2", "/jobs", dead_owner, "left"),
            ("node1", "/jobs", "jane@elsewhere 1 2", "jane"),
        )
    ]
    api, deleted = RunningApi(), []
    api.get_list = lambda path, query: earlier if path == pods.build_pods_path("default") else []
    api.delete = lambda path, body: deleted.append(path.rpartition("/")[2])
    monkeypatch.setattr(debug_pod, "is_job_running", lambda *_: has_job)
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    own = pod.ensure_runner().container.pod
    pod.remove()
    assert api.created_count == 1
    assert deleted == ([] if has_job else [own, "node1-debug-left"])


def test_pod_deletion_is_retried_after_failed_requests(monkeypatch):
    api = RunningApi()
    api.delete = Mock(side_effect=[WriteUnconfirmed("The API gave no answer."), {}])
    monkeypatch.setattr(PodRunner, "run", Mock(side_effect=[TimedOut("No answer."), Mock(ok=False)]))
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    name = pod.ensure_runner().container.pod
    pod.remove()
    assert [call.args[0] for call in api.delete.mock_calls] == 2 * [
        f"{pods.build_pods_path('default')}/{name}"
    ]


def test_debug_pod_is_replaced_only_once_when_two_commands_find_it_missing():
    api = RunningApi()
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    gone = pod.ensure_runner()
    for _ in range(2):
        pod.discard_runner(gone)
        assert pod.ensure_runner() is not gone
    pod.close()
    assert api.created_count == 2


class LossyApi(RunningApi):
    """An API that loses its responses to the pod's creation and to the first poll."""

    def __init__(self) -> None:
        super().__init__()
        self.has_lost_poll = False

    def create(self, path: str, body: dict[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        if self.created_count:
            raise AlreadyExists("It is there.")
        created = super().create(path, body, dry_run=dry_run)
        if not dry_run:
            raise WriteUnconfirmed("The API gave no answer.")
        return created

    def get(self, path: str) -> dict[str, Any]:
        if self.created_count and not self.has_lost_poll:
            self.has_lost_poll = True
            raise TimedOut("The API gave no answer.")
        return super().get(path)


def test_pod_starts_despite_lost_api_responses():
    api = LossyApi()
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    assert pod.ensure_runner().container.pod.startswith("node1-debug-")
    assert api.created_count == 1 and api.has_lost_poll
    pod.close()


@pytest.mark.parametrize(("pressure", "priority"), [("True", "system-node-critical"), ("False", None)])
def test_pod_gets_critical_priority_only_under_disk_pressure(pressure, priority):
    api = RunningApi()
    api.node = {"status": {"conditions": [{"type": "DiskPressure", "status": pressure}]}}
    pod = DebugPod("master1", "node1", "/jobs", lambda: api)
    pod.ensure_runner()
    pod.close()
    assert api.spec.get("priorityClassName") == priority
