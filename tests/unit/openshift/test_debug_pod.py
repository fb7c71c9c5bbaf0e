"""The debug pod has a valid manifest, and exits once nobody needs it but not while a job runs."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from kubernetes import client

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift import debug_pod
from etcdtui.openshift.pod_containers import parse_pod_containers
from tests.waiting import GIVE_UP

POD = debug_pod.build_manifest(
    "master1.example.com", "quay.io/etcd:1", "/var/tmp/etcdtui", "me@here 7", "abc123"
)


def test_its_manifest_is_what_the_api_takes() -> None:
    model: Any = client.V1Pod
    assert model.from_dict(POD).model_dump(by_alias=True, exclude_none=True) == POD
    assert POD["metadata"]["name"] == "master1-example-com-debug-abc123"
    assert POD["spec"]["containers"][0]["image"] == "quay.io/etcd:1"


def test_its_jobs_are_where_it_was_told() -> None:
    assert debug_pod.parse_jobs_directory(POD) == "/var/tmp/etcdtui"
    assert debug_pod.build_busy_check("/var/tmp/etcdtui")[-1] == "/host/var/tmp/etcdtui"


def test_every_right_is_asked_for_once() -> None:
    asked = debug_pod.build_access_reviews("default")
    assert {"create pods", "create pods/exec", "use securitycontextconstraints/privileged"} < set(asked)
    model: Any = client.V1SelfSubjectAccessReview
    for body in asked.values():
        kept = model.from_dict(body).model_dump(by_alias=True, exclude_none=True)
        assert kept["spec"] == body["spec"]


def job(folder: Path, process: int, *, ended: bool) -> None:
    (folder / "backup-1").mkdir(parents=True)
    (folder / "backup-1" / "pid").write_text(f"{process} token\n")
    if ended:
        (folder / "backup-1" / "rc").write_text("0 1\n")


@pytest.mark.parametrize(
    ("alive", "ended", "busy"), [(True, False, True), (True, True, False), (False, False, False)]
)
def test_it_is_busy_while_a_job_runs(tmp_path: Path, alive: bool, ended: bool, busy: bool) -> None:
    job(tmp_path, os.getpid() if alive else 2**22 + 1, ended=ended)
    *words, _ = debug_pod.build_busy_check("/var/tmp/etcdtui")
    assert (subprocess.run([*words, str(tmp_path)], check=False).returncode == 0) is (alive and not ended)


def test_it_ends_when_nobody_shows_a_sign_of_life(tmp_path: Path) -> None:
    *program, _, jobs = POD["spec"]["containers"][0]["command"]
    script = program[2].replace(debug_pod.KEEPALIVE_FILE, str(tmp_path / "alive"))
    assert jobs == "/host/var/tmp/etcdtui"
    words = [*program[:2], script, program[3], "0", str(tmp_path)]
    assert subprocess.run(words, timeout=GIVE_UP, check=False).returncode == 0


@pytest.mark.parametrize(
    ("status", "told"),
    [
        ({"phase": "Running"}, ""),
        ({"phase": "Failed", "reason": "NodeAffinity"}, "NodeAffinity"),
        (
            {
                "phase": "Pending",
                "containerStatuses": [
                    {"state": {"waiting": {"reason": "ErrImagePull", "message": "no such host"}}}
                ],
            },
            "ErrImagePull: no such host",
        ),
        (
            {
                "phase": "Pending",
                "containerStatuses": [{"state": {"waiting": {"reason": "ContainerCreating"}}}],
            },
            "",
        ),
    ],
)
def test_why_it_does_not_run(status: dict[str, Any], told: str) -> None:
    assert debug_pod.describe_pod_failure({"status": status}) == told


def test_a_pod_without_an_image_is_no_model_for_it() -> None:
    with pytest.raises(UnexpectedOutput):
        debug_pod.find_etcd_image({"spec": {"containers": [{"name": "guard", "image": "x"}]}})


def test_etcds_containers_by_its_pod() -> None:
    ended = {
        "exitCode": 2,
        "reason": "Error",
        "startedAt": "2026-12-18T07:00:00Z",
        "containerID": "cri-o://aa",
    }
    status = {
        "name": "etcd",
        "restartCount": 5,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": ended},
    }
    (found,) = parse_pod_containers(
        {"status": {"containerStatuses": [status]}}, ("panic: freelist\n", ""), 0.0
    )
    assert (found.id, found.state, found.exit_code, found.attempt) == ("aa", "exited", 2, 4)
    assert found.exit_message == "panic: freelist"
    running = {**status, "state": {"running": {"startedAt": "2026-12-18T07:05:00Z"}}}
    newest, former = parse_pod_containers({"status": {"containerStatuses": [running]}}, ("up", "down"), 0.0)
    assert (newest.is_running, newest.exit_message, former.exit_message) == (True, "up", "down")
