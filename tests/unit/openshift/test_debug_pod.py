"""The debug pod has a valid manifest, and exits once nobody needs it but not while a job runs."""

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest
from kubernetes import client

from etcdtui.errors import UnexpectedOutput
from etcdtui.openshift import debug_pod
from etcdtui.openshift.pod_containers import parse_pod_containers
from tests.support.waiting import WAIT_TIMEOUT

POD = debug_pod.build_manifest(
    "master1.example.com", "quay.io/etcd:1", "/var/tmp/etcdtui", "me@here 7", "abc123"
)


def test_manifest_is_a_valid_pod_with_the_given_node_and_image():
    model: Any = client.V1Pod
    assert model.from_dict(POD).model_dump(by_alias=True, exclude_none=True) == POD
    assert POD["metadata"]["name"] == "master1-example-com-debug-abc123"
    assert POD["spec"]["containers"][0]["image"] == "quay.io/etcd:1"


def test_jobs_directory_is_read_back_from_the_manifest():
    assert debug_pod.parse_jobs_directory(POD) == "/var/tmp/etcdtui"
    assert debug_pod.build_busy_check("/var/tmp/etcdtui")[-1] == "/host/var/tmp/etcdtui"


def test_access_reviews_are_valid_and_cover_the_required_permissions():
    reviews = debug_pod.build_access_reviews("default")
    assert {"create pods", "create pods/exec", "use securitycontextconstraints/privileged"} < set(reviews)
    model: Any = client.V1SelfSubjectAccessReview
    for body in reviews.values():
        round_tripped = model.from_dict(body).model_dump(by_alias=True, exclude_none=True)
        assert round_tripped["spec"] == body["spec"]


def write_job_files(directory: Path, process: int, *, finished: bool) -> None:
    (directory / "backup-1").mkdir(parents=True)
    (directory / "backup-1" / "pid").write_text(f"{process} token\n")
    if finished:
        (directory / "backup-1" / "rc").write_text("0 1\n")


@pytest.mark.parametrize(
    ("alive", "finished", "busy"), [(True, False, True), (True, True, False), (False, False, False)]
)
def test_pod_is_busy_only_while_a_job_is_running(tmp_path, alive, finished, busy):
    write_job_files(tmp_path, os.getpid() if alive else 2**22 + 1, finished=finished)
    *argv, _ = debug_pod.build_busy_check("/var/tmp/etcdtui")
    assert (subprocess.run([*argv, str(tmp_path)], check=False).returncode == 0) is (alive and not finished)


def test_pod_exits_when_it_receives_no_keepalive(tmp_path):
    *program, _, jobs = POD["spec"]["containers"][0]["command"]
    script = program[2].replace(debug_pod.KEEPALIVE_FILE, str(tmp_path / "alive"))
    assert jobs == "/host/var/tmp/etcdtui"
    argv = [*program[:2], script, program[3], "0", str(tmp_path)]
    assert subprocess.run(argv, timeout=WAIT_TIMEOUT, check=False).returncode == 0


@pytest.mark.parametrize(
    ("status", "expected"),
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
def test_pod_failure_is_described_from_its_status(status, expected):
    assert debug_pod.describe_pod_failure({"status": status}) == expected


def test_find_etcd_image_raises_for_a_pod_without_an_etcd_container():
    with pytest.raises(UnexpectedOutput):
        debug_pod.find_etcd_image({"spec": {"containers": [{"name": "guard", "image": "x"}]}})


def test_current_and_previous_etcd_containers_are_parsed_from_the_pod_status():
    terminated = {
        "exitCode": 2,
        "reason": "Error",
        "startedAt": "2026-12-18T07:00:00Z",
        "containerID": "cri-o://aa",
    }
    status = {
        "name": "etcd",
        "restartCount": 5,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": terminated},
    }
    (container,) = parse_pod_containers(
        {"status": {"containerStatuses": [status]}}, ("panic: freelist\n", ""), 0.0
    )
    assert (container.id, container.state, container.exit_code, container.attempt) == ("aa", "exited", 2, 4)
    assert container.exit_message == "panic: freelist"
    running = {**status, "state": {"running": {"startedAt": "2026-12-18T07:05:00Z"}}}
    newest, former = parse_pod_containers({"status": {"containerStatuses": [running]}}, ("up", "down"), 0.0)
    assert (newest.is_running, newest.exit_message, former.exit_message) == (True, "up", "down")
