"""Debug pods left by earlier runs are deleted once the process that created them has exited."""

from __future__ import annotations

import os
from typing import Any

import pytest

from etcdtui.config.operator_process import get_current_process
from etcdtui.openshift import debug_pod
from etcdtui.remote.kubernetes.own_pods import delete_stale_pods, format_pod_owner


class Pods:
    """An API with one debug pod, which has ended."""

    namespace = ""

    def __init__(self, made_by: str) -> None:
        self.pod = debug_pod.build_manifest("node1", "quay.io/etcd", "/jobs", made_by, "abc")
        self.deleted: list[str] = []

    def get_list(self, path: str, query: object) -> list[dict[str, Any]]:
        return [self.pod] if path == debug_pod.build_pods_path("default") else []

    def delete(self, path: str, body: object) -> None:
        self.deleted.append(path)


ME = get_current_process()


@pytest.mark.parametrize(
    ("made_by", "left"),
    [
        (format_pod_owner(), False),
        (f"{ME} {os.getpid()} another boot/1", True),  # this PID belongs to another program by now
        (f"{ME} 0 {ME.started}", True),
        (f"jane@elsewhere {os.getpid()} another boot/1", False),
        (f"{ME.user}x@{ME.host} {os.getpid()} another boot/1", False),
        ("", False),
        (f"{ME} x", False),
    ],
    # The values contain a PID, and every xdist worker must collect the same test IDs.
    ids=["running", "PID reused", "ended", "other host", "other user", "no owner", "no PID"],
)
def test_only_one_whose_process_is_gone_is_deleted(made_by: str, left: bool) -> None:
    api = Pods(made_by)
    assert delete_stale_pods(api) == (["node1"] if left else [])  # type: ignore[arg-type]
    assert len(api.deleted) == left
