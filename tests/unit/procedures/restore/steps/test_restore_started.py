"""If the script stops four static pods and starts only etcd, the missing manifests are copied back."""

from __future__ import annotations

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
from tests.support.restore.steps import Place, place

__all__ = ["place"]

COMPANIONS = STATIC_PODS[1:]


def left_stopped(place: Place, *pods: str) -> None:
    """Move these manifests away, as a script that does not start their pods again would."""
    for pod in pods:
        stopped = place.one.at(f"/home/core/assets/manifests-stopped/{pod}-pod.yaml")
        manifest(place, pod).rename(stopped)


def manifest(place: Place, pod: str) -> Path:
    return place.one.at(f"/etc/kubernetes/manifests/{pod}-pod.yaml")


def run(place: Place) -> None:
    subprocess.run(make_start_pods_step(place.decided).argv, check=True, capture_output=True)


def is_so(place: Place) -> tuple[bool, str]:
    found = check_manifests_present(place.decided)(place.context)
    return found.allowed, found.reason


def test_where_the_script_started_them_it_is_already_so(place: Place) -> None:
    step = make_start_pods_step(place.decided)
    assert step.already_done is not None and step.already_done(place.context).allowed
    names = "kube-apiserver, kube-controller-manager and kube-scheduler"
    assert is_so(place)[1] == f"The manifests of {names} are present on masternode1."


def test_what_it_left_stopped_is_named_with_where_it_lies_and_asked_about(place: Place) -> None:
    left_stopped(place, *COMPANIONS)
    step, stopped = make_start_pods_step(place.decided), place.decided.moved_manifests
    so, said = is_so(place)
    assert not so
    assert said == (
        "On masternode1, kube-apiserver, kube-controller-manager and kube-scheduler have no manifest; "
        f"they are still in {stopped}."
    )
    assert step.make_gate is not None
    gate = step.make_gate(place.context)
    assert gate.kind is GateKind.CONFIRM
    assert gate.prompt.endswith("Copy their manifests back on masternode1?")


def test_it_comes_back_whole_once_and_the_way_back_still_finds_it(place: Place) -> None:
    left_stopped(place, *COMPANIONS)
    run(place)
    assert is_so(place)[0]
    for pod in COMPANIONS:
        assert manifest(place, pod).read_text() == pod
        assert Path(place.decided.get_script_manifest_path(pod)).read_text() == pod
    folder = manifest(place, "etcd").parent
    assert sorted(path.name for path in folder.iterdir()) == sorted(f"{pod}-pod.yaml" for pod in STATIC_PODS)


def test_a_manifest_that_is_there_is_never_written_over(place: Place) -> None:
    left_stopped(place, *COMPANIONS)
    manifest(place, "kube-apiserver").write_text("of the backup")
    _, said = is_so(place)
    assert "kube-apiserver" not in said
    run(place)
    assert manifest(place, "kube-apiserver").read_text() == "of the backup"
    assert manifest(place, "kube-scheduler").read_text() == "kube-scheduler"


def test_one_that_is_nowhere_is_no_success(place: Place) -> None:
    left_stopped(place, *COMPANIONS)
    Path(place.decided.get_script_manifest_path("kube-scheduler")).unlink()
    run(place)
    assert is_so(place) == (
        False,
        f"On masternode1, there is no manifest for kube-scheduler, not even in "
        f"{place.decided.moved_manifests}.",
    )


def test_it_comes_once_etcd_answers_and_before_the_api(place: Place) -> None:
    keys = [step.key for step in bring_up_api.make_bring_up_steps(place.decided)]
    assert keys.index("etcd") < keys.index("manifests") < keys.index("api")


def test_an_api_server_without_a_manifest_is_not_waited_for_in_silence(place: Place) -> None:
    left_stopped(place, "kube-apiserver")
    place.runs("etcd")
    step = next(s for s in bring_up_api.make_bring_up_steps(place.decided) if s.key == "api")
    assert step.goal is not None
    said = step.goal.check(cast(StepContext, place.world)).reason
    assert said == (
        f"kube-apiserver is not running on masternode1: there is no {manifest(place, 'kube-apiserver')}."
    )


@pytest.mark.parametrize("era", [era for era in LAB_RELEASES.values() if "only" not in era.features])
def test_the_labs_script_can_be_made_to_forget_them(era: LabRelease) -> None:
    text = host_files.load_release_script(era, "cluster-restore.sh")
    assert text.count(disasters.LOOP_OVER_ALL_PODS) == 1


@pytest.mark.parametrize("era", LAB_RELEASES.values())
def test_the_labs_script_can_be_made_to_fail_late(era: LabRelease) -> None:
    text = host_files.load_release_script(era, era.scripts["cluster-restore.sh"])
    assert sum(text.count(before) for before in disasters.LATE_FAILURE_EDITS) == 1
