"""Whole runs of a backup, over SSH and through debug pods."""

from dataclasses import replace
from fnmatch import fnmatch

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.procedures.backup import second_node
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.recent_backup import check_fresh_backup
from etcdtui.procedures.backup.transfer_times import add_transfer_times, summarise_transfer_times
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.repair.disk_steps import find_superseded_data
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.faults import inject
from tests.sim.files import LAYOUT, File
from tests.sim.openshift_scripts import ETCDCTL
from tests.sim.program import Etcdtui
from tests.sim.sweeps import complete_with_kills
from tests.sim.user import User
from tests.support.procedures.fakes import FakeContext

each_transport = pytest.mark.parametrize("ssh", [False, True], ids=["api", "ssh"])


def list_snapshots(cluster):
    """Return the content of the snapshots on each host that has any."""
    return {
        name: snapshots
        for name, host in cluster.hosts.items()
        if (
            snapshots := [
                file.content for path, file in host.files.items() if fnmatch(path, "*/snapshot_*.db")
            ]
        )
    }


def assert_backed_up(cluster, etcdtui, *hosts):
    (snapshot,) = (path.read_bytes() for path in (etcdtui.directory / "backups").rglob("snapshot_*.db"))
    assert cluster.etcd.is_snapshot_intact(snapshot)
    assert list_snapshots(cluster) == {host: [snapshot] for host in hosts}
    assert len(cluster.list_changes("cluster-backup.sh")) == 1 and not cluster.lock_holders


@each_transport
def test_backup_leaves_the_same_snapshot_here_and_on_two_hosts(simulate, ssh):
    cluster, etcdtui = simulate(ssh=ssh)
    plan = etcdtui.plan(BackupRequest(second_node=True))
    assert "3 copies" in etcdtui.complete(plan).message
    assert_backed_up(cluster, etcdtui, plan.decision.host, plan.decision.second)
    etcdtui.wait(5)
    assert not any(host.debug_pods or host.jobs for host in cluster.hosts.values())


@pytest.mark.tier("ci")
@each_transport
def test_backup_killed_at_every_step_is_taken_once(simulate, ssh):
    cluster, etcdtui = simulate(ssh=ssh)
    plan = etcdtui.plan(BackupRequest(second_node=True))
    assert {"take", "verify", "bring", "prove", "manifest"} <= complete_with_kills(etcdtui, plan, User)
    assert_backed_up(cluster, etcdtui, plan.decision.host, plan.decision.second)


def test_backup_succeeds_with_two_copies_when_the_second_node_is_full(simulate):
    cluster, etcdtui = simulate()
    plan = etcdtui.plan(BackupRequest())
    second = cluster.hosts[plan.decision.second]
    second.disk = replace(second.disk, free=1 << 20)
    finished = etcdtui.complete(plan, User().answers("second node", UserChoice.SKIP))
    assert f"2 copies. There is no copy on {second.name}. Skipped: a good reason." in finished.message
    assert ("second node", StepState.FAILED) in etcdtui.user.states
    assert_backed_up(cluster, etcdtui, plan.decision.host)


def test_backup_is_refused_if_its_member_goes_down_after_planning(simulate):
    cluster, etcdtui = simulate()
    plan = etcdtui.plan(BackupRequest())
    inject(cluster, "stopped", plan.decision.host, settle_seconds=10)
    finished = etcdtui.run(plan)
    assert finished.ending is Ending.REFUSED and "is unhealthy" in finished.message
    assert not (cluster.changes or list_snapshots(cluster) or any(etcdtui.directory.rglob("snapshot_*")))


def test_backup_avoids_a_host_whose_revision_is_pruned_and_advises_a_redeployment(simulate):
    cluster, etcdtui = simulate()
    host = etcdtui.plan(BackupRequest()).decision.host
    cluster.hosts[host].files.remove(f"{LAYOUT.resources}/etcd-pod-7")
    assert etcdtui.plan(BackupRequest()).decision.host != host
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(BackupRequest(host))
    assert "oc patch etcd cluster" in refusal.value.hint


def test_copy_that_cannot_be_listed_now_is_no_fresh_backup_and_allows_no_deletion(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    view, host = etcdtui.monitor.view(), min(list_snapshots(cluster))
    assert find_superseded_data(view, host, ()) and check_fresh_backup(FakeContext(view)).allowed
    problem = SourceFailure(Fault.SILENT, "No answer.")
    failed = (
        replace(listing, copies=listing.copies.with_problem(problem, view.now)) for listing in view.locations
    )
    view = replace(view, locations=tuple(failed))
    assert not find_superseded_data(view, host, ()) and not check_fresh_backup(FakeContext(view)).allowed


def plan_backup_beside_running_etcdctl(cluster, etcdtui):
    plan = etcdtui.plan(BackupRequest(second_node=False))
    host = cluster.hosts[plan.decision.host]
    host.files[ETCDCTL], host.running_etcdctl_count = File(), 1
    return plan, host


def test_backup_is_retried_without_a_question_while_the_hosts_etcdctl_is_running(simulate):
    cluster, etcdtui = simulate()
    plan, host = plan_backup_beside_running_etcdctl(cluster, etcdtui)
    user = User().when(
        lambda event: "Text file busy" in str(event), lambda: setattr(host, "running_etcdctl_count", 0)
    )
    assert etcdtui.run(plan, user).ending is Ending.DONE
    assert ("take", StepState.FAILED) not in user.states
    assert len(list_snapshots(cluster)[host.name]) == 1


@pytest.mark.tier("ci")
def test_backup_fails_with_the_reason_if_the_hosts_etcdctl_keeps_running(simulate):
    cluster, etcdtui = simulate()
    plan, host = plan_backup_beside_running_etcdctl(cluster, etcdtui)
    user = User()
    assert etcdtui.run(plan, user).ending is not Ending.DONE
    assert f"Another program on {host.name} is running etcdctl" in user.questions[-1].message
    assert len(cluster.list_changes("cluster-backup.sh")) == 4 and not list_snapshots(cluster)


def test_reboot_is_allowed_before_the_second_copy_and_does_not_fail_the_run(simulate):
    cluster, etcdtui = simulate(ssh=True)
    plan = etcdtui.plan(BackupRequest())
    user = User().at("answer", StepState.DONE, cluster.hosts[plan.decision.host].power_off)
    finished = etcdtui.complete(plan, user)
    assert user.states.index(("answer", StepState.DONE)) < user.states.index(
        ("second node", StepState.RUNNING)
    )
    assert "One member can go down now" in user.messages["answer"] and not user.questions
    assert "2 copies" in finished.message and f"go down now: {plan.decision.second}" not in finished.message


def test_running_second_copy_can_be_skipped_and_leaves_no_files(simulate, monkeypatch):
    cluster, etcdtui = simulate(ssh=True)
    plan, user, copy_to_host = etcdtui.plan(BackupRequest()), User(), second_node.copy_to_host

    def copy_until_skipped(runner, sudo, files, source, target, report):
        copy_to_host(runner, sudo, files[:1], source, target, report)
        user.run.answer(UserAnswer(UserChoice.NO, step="second node"))
        report.cancelled.wait(60)
        report.check_before_change()

    monkeypatch.setattr(second_node, "copy_to_host", copy_until_skipped)
    finished = etcdtui.complete(plan, user)
    assert f"2 copies. There is no copy on {plan.decision.second}." in finished.message
    assert_backed_up(cluster, etcdtui, plan.decision.host)


def test_only_the_plan_of_a_large_backup_gives_the_times_of_the_measured_link(simulate, monkeypatch):
    cluster, etcdtui = simulate(ssh=True)
    cluster.link_speeds = (2.5e6, 0.625e6)
    assert etcdtui.plan(BackupRequest()).get_step("bring").estimate == 0
    monkeypatch.setattr("etcdtui.procedures.backup.backup_plan.MIN_ESTIMATED_BYTES", 1)
    plan = etcdtui.plan(BackupRequest())
    assert 0 < plan.get_step("bring").estimate < plan.get_step("second node").estimate
    large = replace(plan.decision, expected=2 * 10**9)  # the simulated data compresses four times
    large = add_transfer_times(large, etcdtui.monitor)
    assert (large.download_seconds, large.second_node_seconds) == pytest.approx((200, 800), rel=0.2)
    assert dict(summarise_transfer_times(large))["Copying"].endswith(f" minutes to {large.second}")


def test_plain_backup_is_not_uploaded_to_a_share_that_everybody_can_read(simulate, monkeypatch):
    cluster, etcdtui = simulate()
    (share := etcdtui.directory / "nas").mkdir()
    monkeypatch.setattr(DirectoryStore, "is_public", lambda *_: True)
    store = ConfiguredStore("nas", lambda: DirectoryStore("nas", share))
    timer = Etcdtui(cluster, etcdtui.directory, stores=(store,))
    finished = timer.run(timer.plan(BackupRequest()))
    assert "Everybody can read nas" in finished.message and not list(share.iterdir())
    assert timer.monitor.refresh_backup_listings(10).known_backups[0].is_verified


def test_download_starts_although_its_first_request_is_lost(simulate):
    cluster, etcdtui = simulate()
    plan = etcdtui.plan(BackupRequest())
    host = cluster.hosts[plan.decision.host]
    user = User().at("bring", StepState.RUNNING, lambda: setattr(host, "lost_requests", 1))
    etcdtui.complete(plan, user)
    assert host.lost_requests == 0 and not any(
        question.state is StepState.FAILED for question in user.questions
    )
