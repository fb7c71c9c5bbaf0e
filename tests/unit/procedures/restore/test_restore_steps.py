"""The checks and commands of the restore steps, on hosts that are local directories."""

from __future__ import annotations

import hashlib
import os
import shutil
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import AuthFailed, ConnectionDropped, Unreachable
from etcdtui.etcd.stderr_causes import find_cause
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import LocalWork, Reporter
from etcdtui.procedures.restore import host_state
from etcdtui.procedures.restore.steps import run_script
from etcdtui.procedures.restore.steps.run_script import (
    check_restore_directory,
)
from etcdtui.procedures.restore.steps.stop_hosts import make_confirm_off_steps
from tests.procedures import FakeRunner
from tests.shelved import packed
from tests.snapshotfiles import FORMER, OPENSHIFT, REAL
from tests.support.restore.steps import Place, Quiet, place
from tests.views import NOW, api, endpoint, gone, healthy

__all__ = ["place"]

# -- the other hosts


def test_a_pod_is_stopped_when_its_manifest_is_away_and_nothing_of_it_runs(place: Place) -> None:
    place.runs("etcd", "etcdctl", "kube-apiserver")
    allowed, said = place.is_so("stop etcd masternode2")
    assert not allowed and "is still on masternode2" in said
    for _ in range(2):  # resumed while its containers are still stopping
        place.do("stop etcd masternode2")
    allowed, said = place.is_so("stop etcd masternode2")
    assert not allowed and said == (
        "etcd and etcdctl are still running on masternode2 "
        "(crictl: 0123456789abcdef Running etcd; 0123456789abcdef Running etcdctl)."
    )
    place.runs("kube-apiserver")
    allowed, said = place.is_so("stop etcd masternode2")
    assert allowed and "etcd-pod.restore-20260921-143000.yaml" in said
    assert not place.is_so("stop kube-apiserver masternode2")[0]


def test_a_manifest_that_is_put_back_is_seen(place: Place) -> None:
    place.stop_all()
    assert host_state.check_other_hosts_stopped(place.decided)(place.context).allowed
    place.two.at("/etc/kubernetes/manifests/etcd-pod.yaml").write_text("again")
    verdict = host_state.check_other_hosts_stopped(place.decided)(place.context)
    assert not verdict.allowed and "someone put it back" in verdict.reason
    # mv -n never overwrites the manifest that was moved first
    place.do("stop etcd masternode2")
    aside = place.two.at("/etc/kubernetes/etcd-pod.restore-20260921-143000.yaml")
    assert aside.read_text() == "etcd" and not place.is_so("stop etcd masternode2")[0]


def test_data_leaves_the_folder_that_a_restore_wants_empty(place: Place) -> None:
    place.decided = replace(place.decided, beside=("masternode2",))
    assert place.step("aside masternode2").prechecks[-1](place.context).allowed
    place.stop_all()
    assert place.is_so("aside masternode2")[0]
    assert place.two.at("/var/lib/etcd-restore-20260921-143000/snap/db").is_file()
    assert list(place.two.at("/var/lib/etcd").iterdir()) == []


@pytest.mark.skipif(not os.path.ismount("/dev/shm"), reason="there is no second mount")
def test_data_is_never_copied_out_of_a_mount(place: Place) -> None:
    place.decided = replace(place.decided, beside=("masternode2",))
    data = place.two.at("/var/lib/etcd")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere:
        (data / "member").rename(data.with_name("moved"))
        data.rmdir()
        data.symlink_to(elsewhere)
        (data / "member").mkdir()
        verdict = place.step("aside masternode2").prechecks[-1](place.context)
    assert not verdict.allowed and "are on different mounts" in verdict.reason


def test_data_is_kept_under_a_dated_name_and_new_data_is_noticed(place: Place) -> None:
    place.stop_all()
    kept = place.two.at("/var/lib/etcd/member-restore-20260921-143000/snap/db")
    assert kept.read_bytes() == REAL["3.5.1"][:-32]
    assert place.is_so("aside masternode2")[0]
    place.two.at("/var/lib/etcd/member/snap/db").write_bytes(b"new")
    allowed, said = place.is_so("aside masternode2")
    assert not allowed and "etcd was started again on masternode2" in said


def test_another_machine_at_that_address_is_not_touched(place: Place) -> None:
    wrong = replace(place.other, node="masternode7", host="masternode2")
    verdict = host_state.make_host_identity_check(wrong)(place.context)
    assert not verdict.allowed and "not masternode7, so it is left unchanged" in verdict.reason
    assert host_state.make_host_identity_check(place.other)(place.context).allowed


def test_a_master_of_another_cluster_is_not_touched(place: Place) -> None:
    runner = FakeRunner("masternode2")
    place.world.runners = {"masternode2": runner}
    wanted = replace(place.other, node="master-0.prod.example", host="192.168.50.12")
    place.world.runners["192.168.50.12"] = runner
    for told, allowed in (("master-0.test.example", False), ("master-0", True)):
        runner.on("etcdtui-hostname", out=f"state\n{told}\nend\n")
        assert host_state.make_host_identity_check(wanted)(place.context).allowed is allowed, told


@pytest.mark.parametrize(
    ("said", "status"), [("state\nhostname masternode2\n", 0), ("state\nend\n", 1), ("end\n", 0)]
)
def test_a_look_that_is_cut_off_says_nothing(place: Place, said: str, status: int) -> None:
    runner = FakeRunner("masternode2")
    place.world.runners = {"masternode2": runner}
    runner.on("etcdtui-restore-state", out=said, status=status)
    with pytest.raises(Unreachable, match="could not be read"):
        host_state.check_pod_stopped(place.decided, place.other, "etcd")(place.context)


def test_a_runtime_that_does_not_tell_is_no_proof(place: Place, monkeypatch: pytest.MonkeyPatch) -> None:
    place.stop_all()
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    if shutil.which("crictl"):
        pytest.skip("this machine has a crictl of its own")
    verdict = host_state.check_other_hosts_stopped(place.decided)(place.context)
    assert not verdict.allowed and "crictl on masternode2 is not responding" in verdict.reason


# -- a host that the user confirms to be off


@pytest.fixture
def off(place: Place) -> tuple[Place, FakeRunner]:
    silent = replace(place.other, reached=False, client_url="https://192.168.50.11:2379")
    place.decided = replace(place.decided, others=(silent,))
    runner = FakeRunner("masternode2")
    place.world.runners = {"masternode2": runner}
    return place, runner


def off_verdict(place: Place) -> tuple[bool, str]:
    (step,) = make_confirm_off_steps(place.decided)
    verdict = step.prechecks[0](place.context)
    return verdict.allowed, verdict.reason


def test_a_host_that_is_off_answers_nobody(off: tuple[Place, FakeRunner]) -> None:
    place, runner = off
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    for fault in (Fault.SILENT, Fault.UNREACHABLE):
        place.world.shown = healthy(endpoints=(endpoint(1), gone(2, fault), endpoint(3)))
        assert off_verdict(place) == (True, "Nothing on masternode2 responds.")


@pytest.mark.parametrize(
    "fault", [Fault.TLS, Fault.DROPPED, Fault.NO_LEADER, Fault.NO_QUORUM_READ, Fault.UNEXPECTED_RESPONSE]
)
def test_whoever_takes_the_connection_is_not_off(off: tuple[Place, FakeRunner], fault: Fault) -> None:
    place, runner = off
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    place.world.shown = healthy(endpoints=(endpoint(1), gone(2, fault), endpoint(3)))
    allowed, said = off_verdict(place)
    assert not allowed and "Power the host off first" in said


def test_a_fault_of_the_host_that_asks_tells_nothing_of_the_one_that_is_asked(
    off: tuple[Place, FakeRunner],
) -> None:
    place, runner = off
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    said = find_cause("could not load client certificate: can't open /etc/ssl/client.crt")
    assert said is not None and said.fault is Fault.TLS
    for problem in (said, Problem(Fault.LOGIN, "sudo wants a password"), Problem(Fault.NO_TOOLS, "openssl")):
        shown = replace(gone(2), status=Reading(None, None, problem, NOW))
        place.world.shown = healthy(endpoints=(endpoint(1), shown, endpoint(3)))
        allowed, told = off_verdict(place)
        assert allowed and "could not be checked" in told and "only you can confirm" in told


def test_a_refused_connection_is_no_running_etcd_and_no_host_that_is_off(
    off: tuple[Place, FakeRunner],
) -> None:
    place, runner = off
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    place.world.shown = healthy(endpoints=(endpoint(1), gone(2, Fault.REFUSED), endpoint(3)))
    allowed, told = off_verdict(place)
    assert allowed and "refuses connections" in told and "Only you can confirm" in told
    assert "Nothing on" not in told


def test_a_host_whose_etcd_runs_is_not_off_whatever_is_said(off: tuple[Place, FakeRunner]) -> None:
    place, runner = off
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    allowed, said = off_verdict(place)
    assert not allowed and "etcd on masternode2 is responding, so the host is not off" in said


def test_a_host_that_answers_by_ssh_is_not_off(off: tuple[Place, FakeRunner]) -> None:
    place, runner = off
    runner.on("true")
    assert "responds over SSH again" in off_verdict(place)[1] and not off_verdict(place)[0]
    runner.on("true", raises=AuthFailed("masternode2 refuses the key."))
    assert "is not off; it responded" in off_verdict(place)[1]


@pytest.mark.parametrize("known", ["no address", "no list", "stale", "not asked"])
def test_an_etcd_that_could_not_be_asked_is_not_said_to_be_silent(
    off: tuple[Place, FakeRunner], known: str
) -> None:
    place, runner = off
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    old = endpoint(2).status.value
    unasked = Problem(Fault.NOT_QUERIED, "Nobody asked.")
    shown = {
        "stale": endpoint(2, status=Reading(old, NOW - 900)),
        "not asked": endpoint(2, status=Reading(old, NOW - 900, unasked, NOW - 800)),
    }.get(known, endpoint(3))
    place.world.shown = healthy(endpoints=(endpoint(1), shown))
    if known == "no address":
        silent = replace(place.other, client_url="")
        place.decided = replace(place.decided, others=(silent,))
    allowed, said = off_verdict(place)
    assert allowed and "could not be checked" in said and "Nothing on" not in said


# -- the recovery host


def work(place: Place, key: str) -> tuple[bool, str]:
    step = place.step(key)
    assert isinstance(step.action, LocalWork)
    verdict = step.action.run(place.context, cast(Reporter, Quiet()))
    return verdict.allowed, verdict.reason


def test_exactly_the_proven_pair_lies_in_a_folder_of_its_own(place: Place) -> None:
    assert work(place, "deliver")[0]
    folder = Path(place.decided.restore_directory)
    assert {p.name for p in folder.iterdir()} == {"snapshot_x.db", "static_kuberesources_x.tar.gz"}
    (folder / "snapshot_2030-01-01_000000.db").write_bytes(b"newer")
    verdict = check_restore_directory(place.decided)(place.context)
    assert not verdict.allowed and "must hold exactly the two files" in verdict.reason
    (folder / "snapshot_2030-01-01_000000.db").unlink()
    (folder / "snapshot_x.db").write_bytes(b"changed")
    assert "is not the verified file" in check_restore_directory(place.decided)(place.context).reason


def test_files_that_are_no_longer_those_of_the_manifest_are_not_restored(place: Place) -> None:
    assert not work(place, "prove")[0]  # the tar file is not a real archive
    (place.here / "snapshot_x.db").write_bytes(REAL["3.4.23"])
    allowed, said = work(place, "prove")
    assert not allowed and said


def test_a_snapshot_of_another_installation_is_not_restored_whatever_its_manifest_said(place: Place) -> None:
    (place.here / "snapshot_x.db").write_bytes(OPENSHIFT)
    (place.here / "static_kuberesources_x.tar.gz").write_bytes(packed())
    files = [
        ManifestFile(name, len(content), hashlib.sha256(content).hexdigest())
        for name, content in (("snapshot_x.db", OPENSHIFT), ("static_kuberesources_x.tar.gz", packed()))
    ]
    taken = replace(place.decided.backup, snapshot=files[0], resources=files[1])
    place.decided = replace(place.decided, backup=taken)
    assert work(place, "prove")[0], "the ID of the cluster is not known"
    place.world.shown = healthy(api=api(cluster_id="8c1f"))
    allowed, said = work(place, "prove")
    assert not allowed and "will not be restored. Taken from another cluster" in said and FORMER in said


def test_the_copy_is_whole_keeps_everything_and_may_be_made_twice(place: Place) -> None:
    place.runs()
    place.do("stop etcd masternode1")
    one, decision = place.one, place.decided
    one.at("/var/lib/etcd/revision.json").write_text("{}")
    one.at("/var/lib/etcd/member-removed-archive-1/db").write_text("old")
    Path(decision.moved_data, "member").mkdir(parents=True)
    Path(decision.moved_data, "member", "db").write_text("an earlier restore's")
    allowed, said = place.is_so("safe")
    assert not allowed and "contains files other than member" in said
    # An interrupted attempt leaves a partial directory, which does not count as a copy.
    Path(decision.safety_copy, "member.part").mkdir(parents=True)
    for _ in range(2):
        place.do("safe")
        assert place.is_so("safe")[0]
    safe = Path(decision.safety_copy)
    assert (safe / "member/snap/db").read_bytes() == REAL["3.5.1"][:-32]
    assert (safe / "revision.json").exists() and (safe / "member-removed-archive-1/db").exists()
    assert (safe / "member-of-an-earlier-restore/db").read_text() == "an earlier restore's"
    assert not Path(decision.moved_data, "member").exists()
    assert [p.name for p in one.at("/var/lib/etcd/member").parent.iterdir()] == ["member"]


def test_a_copy_that_is_not_like_the_data_is_none(place: Place) -> None:
    place.runs()
    place.do("stop etcd masternode1")
    place.do("safe")
    place.one.at("/var/lib/etcd/member/snap/db").write_bytes(REAL["3.4.23"][:-32])
    allowed, said = place.is_so("safe")
    assert not allowed and "differs from the data" in said
    # Once the script has moved the data away, only the copy counts.
    shutil.rmtree(place.one.at("/var/lib/etcd/member"))
    assert place.is_so("safe")[0]


def test_the_script_does_not_run_while_another_host_still_does(place: Place) -> None:
    place.stop_all()
    place.do("stop etcd masternode1")
    place.do("safe")
    work(place, "deliver")
    checks = place.step("restore").prechecks
    assert all(check(place.context).allowed for check in checks)
    place.two.at("/etc/kubernetes/manifests/etcd-pod.yaml").write_text("again")
    refused = [v.reason for check in checks if not (v := check(place.context)).allowed]
    assert len(refused) == 1 and "is still on masternode2" in refused[0]


def test_the_script_does_not_run_once_a_host_that_was_off_answers(place: Place) -> None:
    """Hours can pass between the confirmation and the script."""
    silent = replace(place.other, reached=False, client_url="https://192.168.50.11:2379")
    place.decided = replace(place.decided, others=(silent,))
    place.runs()
    place.do("stop etcd masternode1")
    place.do("safe")
    work(place, "deliver")
    runner = FakeRunner("masternode2")
    place.world.runners["masternode2"] = runner
    place.world.shown = healthy(endpoints=(gone(1), gone(2), gone(3)))

    def refused() -> list[str]:
        checks = place.step("restore").prechecks
        return [v.reason for check in checks if not (v := check(place.context)).allowed]

    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    assert refused() == []
    place.world.shown = healthy(endpoints=(gone(1), endpoint(2), gone(3)))
    (said,) = refused()
    assert "etcd on masternode2 is responding, so the host is not off" in said
    runner.on("true")
    (said,) = refused()
    assert "masternode2 responds over SSH again" in said


def test_the_data_of_an_earlier_restore_is_moved_out_of_the_way_also_where_there_is_none_now(
    place: Place,
) -> None:
    place.runs()
    place.do("stop etcd masternode1")
    shutil.rmtree(place.one.at("/var/lib/etcd/member"))
    earlier = Path(place.decided.moved_data, "member")
    earlier.mkdir(parents=True)
    allowed, said = place.is_so("safe")
    assert not allowed and "is left over from an earlier restore" in said
    place.do("safe")
    assert place.is_so("safe")[0] and not earlier.exists()
    assert Path(place.decided.safety_copy, "member-of-an-earlier-restore").is_dir()


def test_a_connection_that_drops_while_the_copy_is_compared_is_no_proof(
    place: Place, monkeypatch: pytest.MonkeyPatch
) -> None:
    place.runs()
    place.do("stop etcd masternode1")
    place.do("safe")

    def dropped(*_: object) -> None:
        raise ConnectionDropped("masternode1: the connection ended.")

    monkeypatch.setattr(run_script, "read_database_position", dropped)
    with pytest.raises(ConnectionDropped):
        place.is_so("safe")
