"""Debug pods left by earlier runs are deleted once the process that created them has exited."""

import os
from typing import Any

import pytest

from etcdtui.config.operator_process import get_current_process
from etcdtui.openshift import debug_pod
from etcdtui.remote.kubernetes.own_pods import delete_stale_pods, format_pod_owner


class FakePodApi:
    """An API with one debug pod, which has ended."""

    namespace = ""

    def __init__(self, owner: str) -> None:
        self.pod = debug_pod.build_manifest("node1", "quay.io/etcd", "/jobs", owner, "abc")
        self.deleted: list[str] = []

    def get_list(self, path: str, query: object) -> list[dict[str, Any]]:
        return [self.pod] if path == debug_pod.build_pods_path("default") else []

    def delete(self, path: str, body: object) -> None:
        self.deleted.append(path)


CURRENT_PROCESS = get_current_process()


@pytest.mark.parametrize(
    ("owner", "is_stale"),
    [
        (format_pod_owner(), False),
        (
            f"{CURRENT_PROCESS} {os.getpid()} another boot/1",
            True,
        ),  # this PID belongs to another program by now
        (f"{CURRENT_PROCESS} 0 {CURRENT_PROCESS.started}", True),
        (f"jane@elsewhere {os.getpid()} another boot/1", False),
        (f"{CURRENT_PROCESS.user}x@{CURRENT_PROCESS.host} {os.getpid()} another boot/1", False),
        ("", False),
        (f"{CURRENT_PROCESS} x", False),
    ],
    # The values contain a PID, and every xdist worker must collect the same test IDs.
    ids=["running", "PID reused", "ended", "other host", "other user", "no owner", "no PID"],
)
def test_debug_pod_is_deleted_only_if_its_owner_process_has_exited(owner, is_stale):
    api = FakePodApi(owner)
    assert delete_stale_pods(api) == (["node1"] if is_stale else [])
    assert len(api.deleted) == is_stale
