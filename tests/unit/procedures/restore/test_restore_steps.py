"""The checks and commands of the restore steps, on hosts that are local directories."""

import hashlib
import os
import shutil
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import cast

import pytest

from etcdtui.errors import (
    AuthFailed,
    ConnectionDropped,
    ConnectionRefused,
    ForwardingRefused,
    TimedOut,
    Unreachable,
)
from etcdtui.etcd.stderr_causes import find_cause
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import LocalWork, Reporter
from etcdtui.procedures.restore.off_hosts import check_hosts_are_off
from etcdtui.procedures.restore.steps import run_script
from etcdtui.procedures.restore.steps.database_copies import make_snapshot_on_host
from etcdtui.procedures.restore.steps.run_script import (
    check_restore_directory,
    make_safety_copy_step,
)
from etcdtui.procedures.restore.surveying import host_state
from etcdtui.shell import load_script
from tests.support.backups.local_backups import make_reproducible_resources_archive
from tests.support.backups.snapshot_files import OPENSHIFT_SNAPSHOT, REAL_SNAPSHOTS, SNAPSHOT_OPENSHIFT_ID
from tests.support.clusters.views import (
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
)
from tests.support.procedures.fakes import FakeRunner
from tests.support.restore.sandbox import FakeReporter, RestoreSandbox, sandbox

__all__ = ["sandbox"]

# -- the other hosts


def test_pod_counts_as_stopped_once_its_manifest_and_containers_are_gone(sandbox: RestoreSandbox) -> None:
    sandbox.set_running("etcd", "etcdctl", "kube-apiserver")
    allowed, reason = sandbox.check_goal("stop etcd masternode2")
    assert not allowed and "is still on masternode2" in reason
    for _ in range(2):  # resumed while its containers are still stopping
        sandbox.run_command("stop etcd masternode2")
    allowed, reason = sandbox.check_goal("stopped")
    assert not allowed and reason == (
        "etcd and etcdctl are still running on masternode2 "
        "(crictl: 0123456789abcdef Running etcd; 0123456789abcdef Running etcdctl)."
    )
    sandbox.set_running("kube-apiserver")
    allowed, reason = sandbox.check_goal("stop etcd masternode2")
    assert allowed and "etcd-pod.restore-20260921-143000.yaml" in reason
    assert not sandbox.check_goal("stop kube-apiserver masternode2")[0]


def test_etcd_manifest_that_was_put_back_on_a_stopped_host_is_detected(sandbox: RestoreSandbox) -> None:
    sandbox.stop_all()
    assert host_state.check_hosts_as_left(sandbox.decision)(sandbox.context).allowed
    sandbox.other_host.path("/etc/kubernetes/manifests/etcd-pod.yaml").write_text("again")
    verdict = host_state.check_hosts_as_left(sandbox.decision)(sandbox.context)
    assert not verdict.allowed and "someone put it back" in verdict.reason
    # mv -n never overwrites the manifest that was moved first
    sandbox.run_command("stop etcd masternode2")
    aside = sandbox.other_host.path("/etc/kubernetes/etcd-pod.restore-20260921-143000.yaml")
    assert aside.read_text() == "etcd" and not sandbox.check_goal("stop etcd masternode2")[0]


def test_old_data_is_moved_out_of_the_etcd_data_directory(sandbox: RestoreSandbox) -> None:
    sandbox.decision = replace(sandbox.decision, beside=("masternode2",))
    assert sandbox.get_step("aside masternode2").prechecks[-1](sandbox.context).allowed
    sandbox.stop_all()
    assert sandbox.check_goal("aside masternode2")[0]
    assert sandbox.other_host.path("/var/lib/etcd-restore-20260921-143000/snap/db").is_file()
    assert list(sandbox.other_host.path("/var/lib/etcd").iterdir()) == []


@pytest.mark.skipif(not os.path.ismount("/dev/shm"), reason="there is no second mount")
def test_data_is_not_moved_across_file_systems(sandbox: RestoreSandbox) -> None:
    sandbox.decision = replace(sandbox.decision, beside=("masternode2",))
    data = sandbox.other_host.path("/var/lib/etcd")
    with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere:
        (data / "member").rename(data.with_name("moved"))
        data.rmdir()
        data.symlink_to(elsewhere)
        (data / "member").mkdir()
        verdict = sandbox.get_step("aside masternode2").prechecks[-1](sandbox.context)
    assert not verdict.allowed and "are on different mounts" in verdict.reason


def test_data_is_kept_under_a_dated_name_and_new_data_is_detected(sandbox: RestoreSandbox) -> None:
    sandbox.stop_all()
    kept = sandbox.other_host.path("/var/lib/etcd/member-restore-20260921-143000/snap/db")
    assert kept.read_bytes() == REAL_SNAPSHOTS["3.5.1"][:-32]
    assert sandbox.check_goal("aside masternode2")[0]
    sandbox.other_host.path("/var/lib/etcd/member/snap/db").write_bytes(b"new")
    allowed, reason = sandbox.check_goal("aside masternode2")
    assert not allowed and "etcd was started again on masternode2" in reason


def test_identity_check_fails_for_a_different_machine_at_the_address(sandbox: RestoreSandbox) -> None:
    wrong = replace(sandbox.other_node, node="masternode7", host="masternode2")
    verdict = host_state.make_host_identity_check(wrong)(sandbox.context)
    assert not verdict.allowed and "not masternode7, so it is left unchanged" in verdict.reason
    assert host_state.make_host_identity_check(sandbox.other_node)(sandbox.context).allowed


def test_identity_check_fails_if_the_host_name_has_a_different_domain(sandbox: RestoreSandbox) -> None:
    runner = FakeRunner("masternode2")
    sandbox.fake_context.runners = {"masternode2": runner}
    expected_node = replace(sandbox.other_node, node="master-0.prod.example", host="192.168.50.12")
    sandbox.fake_context.runners["192.168.50.12"] = runner
    for hostname, allowed in (("master-0.test.example", False), ("master-0", True)):
        runner.on("etcdtui-hostname", out=f"state\n{hostname}\nend\n")
        assert host_state.make_host_identity_check(expected_node)(sandbox.context).allowed is allowed, (
            hostname
        )


@pytest.mark.parametrize(
    ("output", "status"), [("state\nhostname masternode2\n", 0), ("state\nend\n", 1), ("end\n", 0)]
)
def test_host_state_check_raises_an_error_if_its_script_fails_or_the_output_is_truncated(
    sandbox: RestoreSandbox, output: str, status: int
) -> None:
    runner = FakeRunner("masternode2")
    sandbox.fake_context.runners = {"masternode2": runner}
    runner.on("etcdtui-restore-state", out=output, status=status)
    with pytest.raises(Unreachable, match="could not be read"):
        host_state.check_manifest_moved(sandbox.decision, sandbox.other_node, "etcd")(sandbox.context)


def test_host_does_not_count_as_stopped_if_its_runtime_does_not_respond(
    sandbox: RestoreSandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    sandbox.stop_all()
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    if shutil.which("crictl"):
        pytest.skip("this machine has a crictl of its own")
    verdict = host_state.check_hosts_as_left(sandbox.decision)(sandbox.context)
    assert not verdict.allowed and "crictl on masternode2 is not responding" in verdict.reason


# -- a host that the user confirms to be off


@pytest.fixture
def off_host(sandbox: RestoreSandbox) -> tuple[RestoreSandbox, FakeRunner]:
    silent = replace(sandbox.other_node, reached=False, client_url="https://192.168.50.11:2379")
    sandbox.decision = replace(sandbox.decision, others=(silent,))
    runner = FakeRunner("masternode2")
    sandbox.fake_context.runners = {"masternode2": runner}
    return sandbox, runner


def check_host_off(restore_sandbox: RestoreSandbox) -> tuple[bool, str]:
    verdict = check_hosts_are_off(restore_sandbox.decision)(restore_sandbox.context)
    return verdict.allowed, verdict.reason


def test_host_counts_as_off_if_neither_ssh_nor_etcd_responds(
    off_host: tuple[RestoreSandbox, FakeRunner],
) -> None:
    restore_sandbox, runner = off_host
    runner.on("true", raises=TimedOut("masternode2 does not answer."))
    for fault in (Fault.SILENT, Fault.UNREACHABLE):
        restore_sandbox.fake_context.current_view = make_healthy_view(
            endpoints=(make_endpoint(1), make_down_endpoint(2, fault), make_endpoint(3))
        )
        assert check_host_off(restore_sandbox) == (True, "Nothing on masternode2 responds.")


@pytest.mark.parametrize(
    "fault", [Fault.TLS, Fault.DROPPED, Fault.NO_LEADER, Fault.NO_QUORUM_READ, Fault.UNEXPECTED_RESPONSE]
)
def test_host_whose_etcd_accepts_connections_is_not_off(
    off_host: tuple[RestoreSandbox, FakeRunner], fault: Fault
) -> None:
    restore_sandbox, runner = off_host
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    restore_sandbox.fake_context.current_view = make_healthy_view(
        endpoints=(make_endpoint(1), make_down_endpoint(2, fault), make_endpoint(3))
    )
    allowed, reason = check_host_off(restore_sandbox)
    assert not allowed and "Power the host off first" in reason


def test_local_probe_failure_is_not_evidence_about_the_host(
    off_host: tuple[RestoreSandbox, FakeRunner],
) -> None:
    restore_sandbox, runner = off_host
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    certificate_problem = find_cause("could not load client certificate: can't open /etc/ssl/client.crt")
    assert certificate_problem is not None and certificate_problem.fault is Fault.TLS
    for problem in (
        certificate_problem,
        SourceFailure(Fault.LOGIN, "sudo wants a password"),
        SourceFailure(Fault.NO_TOOLS, "openssl"),
    ):
        endpoint_view = replace(make_down_endpoint(2), status=Reading(None, None, problem, NOW))
        restore_sandbox.fake_context.current_view = make_healthy_view(
            endpoints=(make_endpoint(1), endpoint_view, make_endpoint(3))
        )
        allowed, message = check_host_off(restore_sandbox)
        assert allowed and "could not be checked" in message and "Only you can confirm" in message


def test_user_must_confirm_that_a_host_is_off_if_its_etcd_port_refuses_connections(
    off_host: tuple[RestoreSandbox, FakeRunner],
) -> None:
    restore_sandbox, runner = off_host
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    restore_sandbox.fake_context.current_view = make_healthy_view(
        endpoints=(make_endpoint(1), make_down_endpoint(2, Fault.REFUSED), make_endpoint(3))
    )
    allowed, message = check_host_off(restore_sandbox)
    assert allowed and "connections to its etcd are refused" in message and "Only you can confirm" in message
    assert "Nothing on" not in message


def test_host_whose_etcd_responds_is_not_off(off_host: tuple[RestoreSandbox, FakeRunner]) -> None:
    restore_sandbox, runner = off_host
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    allowed, reason = check_host_off(restore_sandbox)
    assert not allowed and "etcd on masternode2 is responding, so it is not off" in reason


def test_host_that_responds_to_ssh_is_not_off(off_host: tuple[RestoreSandbox, FakeRunner]) -> None:
    restore_sandbox, runner = off_host
    runner.on("true")
    assert (
        "responds over SSH again" in check_host_off(restore_sandbox)[1]
        and not check_host_off(restore_sandbox)[0]
    )
    runner.on("true", raises=AuthFailed("masternode2 refuses the key."))
    assert "is not off; it responded" in check_host_off(restore_sandbox)[1]


@pytest.mark.parametrize(("error", "may_be_off"), [(ConnectionRefused, False), (ForwardingRefused, True)])
def test_refused_ssh_connection_is_a_sign_of_life_unless_it_was_forwarded(off_host, error, may_be_off):
    restore_sandbox, runner = off_host
    runner.on("true", raises=error("The connection is refused."))
    restore_sandbox.fake_context.current_view = make_healthy_view(
        endpoints=(make_endpoint(1), make_down_endpoint(2, Fault.SILENT), make_endpoint(3))
    )
    allowed, reason = check_host_off(restore_sandbox)
    assert (allowed, "Only you can confirm" in reason) == (may_be_off, may_be_off)


def test_host_whose_sshd_accepts_connections_but_hangs_is_not_off(off_host):
    restore_sandbox, runner = off_host
    error = Unreachable("masternode2 accepts connections but does not answer.")
    error.has_host_answered = True
    runner.on("true", raises=error)
    assert "is not off" in check_host_off(restore_sandbox)[1]


@pytest.mark.parametrize("known", ["no address", "no list", "stale", "not asked"])
def test_etcd_that_was_not_queried_is_reported_as_unchecked(
    off_host: tuple[RestoreSandbox, FakeRunner], known: str
) -> None:
    restore_sandbox, runner = off_host
    runner.on("true", raises=Unreachable("masternode2: no route to host."))
    old = make_endpoint(2).status.value
    unasked = SourceFailure(Fault.NOT_QUERIED, "Nobody asked.")
    endpoint_view = {
        "stale": make_endpoint(2, status=Reading(old, NOW - 900)),
        "not asked": make_endpoint(2, status=Reading(old, NOW - 900, unasked, NOW - 800)),
    }.get(known, make_endpoint(3))
    restore_sandbox.fake_context.current_view = make_healthy_view(endpoints=(make_endpoint(1), endpoint_view))
    if known == "no address":
        silent = replace(restore_sandbox.other_node, client_url="")
        restore_sandbox.decision = replace(restore_sandbox.decision, others=(silent,))
    allowed, reason = check_host_off(restore_sandbox)
    assert allowed and "could not be checked" in reason and "Nothing on" not in reason


# -- the recovery host


def run_local_work(restore_sandbox: RestoreSandbox, key: str) -> tuple[bool, str]:
    step = restore_sandbox.get_step(key)
    assert isinstance(step.action, LocalWork)
    verdict = step.action.run(restore_sandbox.context, cast(Reporter, FakeReporter()))
    return verdict.allowed, verdict.reason


def test_restore_directory_must_contain_exactly_the_two_verified_files(sandbox: RestoreSandbox) -> None:
    assert run_local_work(sandbox, "deliver")[0]
    directory = Path(sandbox.decision.restore_directory)
    assert {p.name for p in directory.iterdir()} == {"snapshot_x.db", "static_kuberesources_x.tar.gz"}
    (directory / "snapshot_2030-01-01_000000.db").write_bytes(b"newer")
    verdict = check_restore_directory(sandbox.decision)(sandbox.context)
    assert not verdict.allowed and "is not part of the backup" in verdict.reason
    (directory / "snapshot_2030-01-01_000000.db").unlink()
    (directory / "snapshot_x.db").write_bytes(b"changed")
    assert (
        "has changed since it was checked"
        in run_script.check_backup_digests(sandbox.decision)(sandbox.context).reason
    )


def test_files_that_do_not_match_the_manifest_fail_verification(sandbox: RestoreSandbox) -> None:
    assert not run_local_work(sandbox, "prove")[0]  # the tar file is not a real archive
    (sandbox.backup_dir / "snapshot_x.db").write_bytes(REAL_SNAPSHOTS["3.4.23"])
    allowed, reason = run_local_work(sandbox, "prove")
    assert not allowed and reason


def test_snapshot_of_another_cluster_fails_verification_despite_its_manifest(sandbox: RestoreSandbox) -> None:
    (sandbox.backup_dir / "snapshot_x.db").write_bytes(OPENSHIFT_SNAPSHOT)
    (sandbox.backup_dir / "static_kuberesources_x.tar.gz").write_bytes(make_reproducible_resources_archive())
    files = [
        ManifestFile(name, len(content), hashlib.sha256(content).hexdigest())
        for name, content in (
            ("snapshot_x.db", OPENSHIFT_SNAPSHOT),
            ("static_kuberesources_x.tar.gz", make_reproducible_resources_archive()),
        )
    ]
    taken = replace(sandbox.decision.backup, snapshot=files[0], resources=files[1])
    sandbox.decision = replace(sandbox.decision, backup=taken)
    assert run_local_work(sandbox, "prove")[0], "the ID of the cluster is not known"
    sandbox.fake_context.current_view = make_healthy_view(api=make_api_reading(cluster_id="8c1f"))
    allowed, reason = run_local_work(sandbox, "prove")
    assert (
        not allowed
        and "will not be restored. Taken from another cluster" in reason
        and SNAPSHOT_OPENSHIFT_ID in reason
    )


def test_safety_copy_is_complete_keeps_all_files_and_can_be_repeated(sandbox: RestoreSandbox) -> None:
    sandbox.set_running()
    sandbox.run_command("stop etcd masternode1")
    recovery_host, decision = sandbox.recovery_host, sandbox.decision
    recovery_host.path("/var/lib/etcd/revision.json").write_text("{}")
    recovery_host.path("/var/lib/etcd/member-removed-archive-1/db").write_text("old")
    Path(decision.moved_data, "member").mkdir(parents=True)
    Path(decision.moved_data, "member", "db").write_text("an earlier restore's")
    allowed, reason = sandbox.check_goal("safe")
    assert not allowed and "contains files other than member" in reason
    # An interrupted attempt leaves a partial directory, which does not count as a copy.
    Path(decision.safety_copy, "member.part").mkdir(parents=True)
    for _ in range(2):
        sandbox.run_command("safe")
        assert sandbox.check_goal("safe")[0]
    safe = Path(decision.safety_copy)
    assert (safe / "member/snap/db").read_bytes() == REAL_SNAPSHOTS["3.5.1"][:-32]
    assert (safe / "revision.json").exists() and (safe / "member-removed-archive-1/db").exists()
    assert (safe / "member-of-an-earlier-restore/db").read_text() == "an earlier restore's"
    assert not Path(decision.moved_data, "member").exists()
    assert [p.name for p in recovery_host.path("/var/lib/etcd/member").parent.iterdir()] == ["member"]


def test_safety_copy_that_differs_from_the_data_fails_its_check(sandbox: RestoreSandbox) -> None:
    sandbox.set_running()
    sandbox.run_command("stop etcd masternode1")
    sandbox.run_command("safe")
    sandbox.recovery_host.path("/var/lib/etcd/member/snap/db").write_bytes(REAL_SNAPSHOTS["3.4.23"][:-32])
    allowed, reason = sandbox.check_goal("safe")
    assert not allowed and "differs from the data" in reason
    # Once the script has moved the data away, only the copy counts.
    shutil.rmtree(sandbox.recovery_host.path("/var/lib/etcd/member"))
    assert sandbox.check_goal("safe")[0]


def test_data_of_an_earlier_restore_is_moved_away_even_without_current_data(
    sandbox: RestoreSandbox,
) -> None:
    sandbox.set_running()
    sandbox.run_command("stop etcd masternode1")
    shutil.rmtree(sandbox.recovery_host.path("/var/lib/etcd/member"))
    earlier = Path(sandbox.decision.moved_data, "member")
    earlier.mkdir(parents=True)
    allowed, reason = sandbox.check_goal("safe")
    assert not allowed and "is left over from an earlier restore" in reason
    sandbox.run_command("safe")
    assert sandbox.check_goal("safe")[0] and not earlier.exists()
    assert Path(sandbox.decision.safety_copy, "member-of-an-earlier-restore").is_dir()


def test_dropped_connection_while_comparing_the_copy_raises_an_error(
    sandbox: RestoreSandbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    sandbox.set_running()
    sandbox.run_command("stop etcd masternode1")
    sandbox.run_command("safe")

    def dropped(*_: object) -> None:
        raise ConnectionDropped("masternode1: the connection ended.")

    monkeypatch.setattr(run_script, "read_database_position", dropped)
    with pytest.raises(ConnectionDropped):
        sandbox.check_goal("safe")


def test_data_that_cannot_be_copied_is_renamed_only_if_it_cannot_be_read(
    sandbox: RestoreSandbox, tmp_path
) -> None:
    sandbox.set_running()
    sandbox.run_command("stop etcd masternode1")
    failing_cp = tmp_path / "bin/cp"
    failing_cp.write_text('#!/bin/sh\nfor target; do :; done\nmkdir "$target"\nexit 1\n')
    failing_cp.chmod(0o755)
    decision = replace(
        sandbox.decision, renames_unreadable_data=True, beside=(sandbox.decision.recovery.host,)
    )
    step = make_safety_copy_step(decision)
    assert subprocess.run(step.argv, capture_output=True).returncode == 1
    assert Path(decision.recovery.member_directory).exists()
    failing_cat = tmp_path / "bin/cat"
    failing_cat.write_text("#!/bin/sh\nexit 1\n")
    failing_cat.chmod(0o755)
    subprocess.run(step.argv, check=True, capture_output=True)
    failing_cat.unlink()
    assert Path(decision.unreadable_data, "snap/db").read_bytes() == REAL_SNAPSHOTS["3.5.1"][:-32]
    assert not list(Path(decision.safety_copy).iterdir())
    result = step.goal.check(sandbox.context)
    assert result.allowed and decision.unreadable_data in result.reason


def test_snapshot_is_made_on_the_host_only_from_the_verified_database(sandbox: RestoreSandbox) -> None:
    decision, snapshot = sandbox.decision, sandbox.decision.backup.snapshot
    database, copy = f"{decision.recovery.member_directory}/snap/db", decision.first_database_copy
    argv = ("sh", "-c", load_script("restore/copy_database"), "sh", database, copy)
    assert [subprocess.check_output(argv) for _ in range(2)] == [b"new\n", b""]
    assert make_snapshot_on_host(sandbox.context, decision, copy, snapshot).ok
    Path(copy).write_bytes(b"another database")
    assert not make_snapshot_on_host(sandbox.context, decision, copy, snapshot).ok
    target = Path(decision.restore_directory, snapshot.name)
    assert target.read_bytes() == REAL_SNAPSHOTS["3.5.1"] and target.stat().st_mode & 0o777 == 0o600
    assert list(target.parent.parent.iterdir()) == [target.parent]


def test_no_copy_is_kept_of_a_database_that_changes_during_each_copy(sandbox, tmp_path) -> None:
    (tmp_path / "bin/cp").write_text('#!/bin/sh\n/bin/cp "$@"; echo write >>"$3"\n')
    (tmp_path / "bin/cp").chmod(0o755)
    database = f"{sandbox.decision.recovery.member_directory}/snap/db"
    argv = ("sh", "-c", load_script("restore/copy_database"), "sh", database, tmp_path / "copy")
    assert subprocess.run(argv, capture_output=True).returncode == 3 and not (tmp_path / "copy").exists()
