"""If the script stops four static pods and starts only etcd, the missing manifests are copied back."""

import subprocess
from pathlib import Path
from typing import cast

import pytest

from etcdtui.lab import host_files
from etcdtui.lab.faults import disasters
from etcdtui.lab.releases import LAB_RELEASES, LabRelease
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import STATIC_PODS
from etcdtui.procedures.restore.steps import bring_up_api
from etcdtui.procedures.restore.steps.missing_manifests import check_manifests_present, make_start_pods_step
from etcdtui.procedures.states import GateKind
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["sandbox"]

COMPANIONS = STATIC_PODS[1:]


def leave_pods_stopped(sandbox: RestoreSandbox, *pods: str) -> None:
    """Move these manifests away, as a script that does not start their pods again would."""
    for pod in pods:
        stopped = sandbox.recovery_host.path(f"/home/core/assets/manifests-stopped/{pod}-pod.yaml")
        get_manifest_path(sandbox, pod).rename(stopped)


def get_manifest_path(sandbox: RestoreSandbox, pod: str) -> Path:
    return sandbox.recovery_host.path(f"/etc/kubernetes/manifests/{pod}-pod.yaml")


def run_start_command(sandbox: RestoreSandbox) -> None:
    subprocess.run(make_start_pods_step(sandbox.decision).argv, check=True, capture_output=True)


def check_manifests(sandbox: RestoreSandbox) -> tuple[bool, str]:
    result = check_manifests_present(sandbox.decision)(sandbox.context)
    return result.allowed, result.reason


def test_step_is_already_done_if_the_script_started_all_pods(sandbox: RestoreSandbox) -> None:
    step = make_start_pods_step(sandbox.decision)
    assert step.already_done is not None and step.already_done(sandbox.context).allowed
    names = "kube-apiserver, kube-controller-manager and kube-scheduler"
    assert check_manifests(sandbox)[1] == f"The manifests of {names} are present on masternode1."


def test_missing_manifests_are_listed_before_the_prompt(sandbox: RestoreSandbox) -> None:
    leave_pods_stopped(sandbox, *COMPANIONS)
    step = make_start_pods_step(sandbox.decision)
    allowed, reason = check_manifests(sandbox)
    assert not allowed
    assert reason == (
        "On masternode1, there is no manifest for kube-apiserver, kube-controller-manager and kube-scheduler."
    )
    assert step.make_gate is not None
    gate = step.make_gate(sandbox.context)
    assert gate.kind is GateKind.CONFIRM
    assert gate.prompt.endswith("Copy their manifests back on masternode1?")


def test_manifests_are_copied_back_and_the_originals_are_kept_for_undo(sandbox: RestoreSandbox) -> None:
    leave_pods_stopped(sandbox, *COMPANIONS)
    run_start_command(sandbox)
    assert check_manifests(sandbox)[0]
    for pod in COMPANIONS:
        assert get_manifest_path(sandbox, pod).read_text() == pod
        assert Path(sandbox.decision.get_old_manifest_path(pod)).read_text() == pod
    directory = get_manifest_path(sandbox, "etcd").parent
    assert sorted(path.name for path in directory.iterdir()) == sorted(
        f"{pod}-pod.yaml" for pod in STATIC_PODS
    )


def test_existing_manifest_is_never_overwritten(sandbox: RestoreSandbox) -> None:
    leave_pods_stopped(sandbox, *COMPANIONS)
    get_manifest_path(sandbox, "kube-apiserver").write_text("of the backup")
    _, reason = check_manifests(sandbox)
    assert "kube-apiserver" not in reason
    run_start_command(sandbox)
    assert get_manifest_path(sandbox, "kube-apiserver").read_text() == "of the backup"
    assert get_manifest_path(sandbox, "kube-scheduler").read_text() == "kube-scheduler"


def test_check_fails_if_a_manifest_cannot_be_found_anywhere(sandbox: RestoreSandbox) -> None:
    leave_pods_stopped(sandbox, *COMPANIONS)
    Path(sandbox.decision.get_old_manifest_path("kube-scheduler")).unlink()
    run_start_command(sandbox)
    assert check_manifests(sandbox) == (False, "On masternode1, there is no manifest for kube-scheduler.")


def test_manifests_are_checked_after_etcd_and_before_the_api(sandbox: RestoreSandbox) -> None:
    keys = [step.key for step in bring_up_api.make_bring_up_steps(sandbox.decision)]
    assert keys.index("etcd") < keys.index("manifests") < keys.index("api")


def test_wait_for_the_api_reports_a_missing_manifest(sandbox: RestoreSandbox) -> None:
    leave_pods_stopped(sandbox, "kube-apiserver")
    sandbox.set_running("etcd")
    step = next(s for s in bring_up_api.make_bring_up_steps(sandbox.decision) if s.key == "api")
    assert step.goal is not None
    reason = step.goal.check(cast(StepContext, sandbox.fake_context)).reason
    assert reason == (
        "kube-apiserver is not running on masternode1: "
        f"there is no {get_manifest_path(sandbox, 'kube-apiserver')}."
    )


@pytest.mark.parametrize(
    "release", [release for release in LAB_RELEASES.values() if "only" not in release.features]
)
def test_lab_script_can_be_patched_to_leave_pods_stopped(release: LabRelease) -> None:
    text = host_files.load_release_script(release, "cluster-restore.sh")
    assert text.count(disasters.LOOP_OVER_ALL_PODS) == 1


@pytest.mark.parametrize("release", LAB_RELEASES.values())
def test_lab_script_can_be_patched_to_fail_late(release: LabRelease) -> None:
    text = host_files.load_release_script(release, release.scripts["cluster-restore.sh"])
    assert sum(text.count(before) for before in disasters.LATE_FAILURE_EDITS) == 1


def test_manifests_that_an_earlier_attempt_moved_are_copied_back(sandbox: RestoreSandbox) -> None:
    for pod in COMPANIONS:
        manifest = Path(sandbox.decision.recovery.get_manifest_path(pod))
        manifest.rename(manifest.parents[1] / f"{pod}-pod.restore-20260101-000000.yaml")
    run_start_command(sandbox)
    assert check_manifests(sandbox)[0]
