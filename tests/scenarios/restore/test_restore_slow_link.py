"""A restore leaves its data on the host, and checks it there if a download would prolong the outage."""

import re
from dataclasses import astuple, replace

import pytest

from etcdtui.procedures.restore import chosen_backup
from etcdtui.procedures.restore.plan import build
from etcdtui.procedures.restore.steps import database_copies, run_script
from etcdtui.procedures.restore.steps.checks import verify_backup
from etcdtui.procedures.restore.transfers import TransferPlanner
from etcdtui.procedures.states import Ending, StepState
from etcdtui.shell import load_script
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.cron_backups import take_cron_backup
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.shell import SCRIPTS
from tests.support.records import rebuild_from_record
from tests.support.restore.simulated import (
    BACKED_UP_KEYS,
    LATER_KEYS,
    SLOW_LINK_SPEEDS,
    expect_restore,
    leave_after,
    list_host_changes,
    lose_quorum,
    plan_undo,
    raise_revision,
    restore_after,
)

CI = pytest.mark.tier("ci")


def lose_quorum_after_cron_backup(cluster, etcdtui):
    """masternode3 has the backup, and masternode1 the only intact data."""
    cluster.put("/wanted/before")
    take_cron_backup(cluster, NODE_3)
    cluster.put("/wanted/before", None)
    cluster.put("/wanted/after")
    inject(cluster, "wal", NODE_2, NODE_3)
    etcdtui.wait(60)
    cluster.link_speeds = SLOW_LINK_SPEEDS


@pytest.fixture
def outage(simulate):
    return simulate(lose_quorum_after_cron_backup, delays=SHORT_DELAYS)


@pytest.fixture
def downloads(monkeypatch):
    """The databases that the restore has downloaded. Any upload fails the test."""
    paths, download = [], database_copies.fetch_from_host

    def record_download(context, report, host, sources, *args):
        paths.extend(source.path for source in sources if not source.path.endswith(".tar.gz"))
        return download(context, report, host, sources, *args)

    for module in (database_copies, verify_backup, chosen_backup):
        monkeypatch.setattr(module, "fetch_from_host", record_download)
    monkeypatch.delattr(run_script, "copy_to_host")
    return paths


def assert_is_not_called_verified(plan, user):
    """The later steps are about a new backup, which is verified in full."""
    steps = plan.steps[: plan.steps.index(plan.get_step("restore")) + 1]
    gates = [f"{question.gate.prompt} {question.gate.facts}" for question in user.questions if question.gate]
    results = (user.messages.get(step.key, "") for step in steps)
    texts = [str(plan.summary), *(f"{step.title} {step.explanation}" for step in steps), *results, *gates]
    assert not [text for text in texts if re.search(r"\b(verified|intact)\b", text)]
    assert any(re.search("entries.* were not checked", gate) for gate in gates)


def test_backup_is_checked_and_restored_on_its_host(outage, downloads):
    cluster, etcdtui = outage
    plan = etcdtui.plan_restore()
    assert plan.decision.recovery.host == NODE_3 and rebuild_from_record(plan).decision.verifies_on_host
    with expect_restore(cluster, BACKED_UP_KEYS):
        etcdtui.complete(plan)
    assert downloads == []
    assert "/wanted/before  revision" in etcdtui.user.output
    (new_snapshot,) = etcdtui.directory.glob("backups/**/*.db")
    assert plan.decision.backup.stamp not in new_snapshot.name
    assert_is_not_called_verified(plan, etcdtui.user)
    assert plan.get_step("bring").is_optional  # the new backup's download can be skipped


@CI
def test_full_verification_downloads_the_backup_and_uploads_nothing(outage, downloads):
    _, etcdtui = outage
    etcdtui.run(etcdtui.plan_restore(verifies_fully=True), leave_after("deliver"))
    assert len(downloads) == 1


@CI
def test_survivor_that_applies_more_before_its_stop_is_checked_again_on_its_host(outage, downloads):
    cluster, etcdtui = outage
    user = leave_after("api").at(
        "deliver", StepState.DONE, lambda: raise_revision([cluster.hosts[NODE_1]], 1)
    )
    plan = etcdtui.plan_quorum_restore(host=NODE_1)
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(plan, user)
    assert_is_not_called_verified(plan, user)
    assert downloads == [] and user.output.count("Checking /var/lib/etcd-before-") == 2


@pytest.mark.parametrize("fault", ["wal", pytest.param("stopped", marks=CI)])
def test_database_of_a_member_that_does_not_run_is_verified_in_full(outage, downloads, fault):
    cluster, etcdtui = outage
    inject(cluster, fault, NODE_1)
    inject(cluster, "wiped", NODE_2, NODE_3)
    etcdtui.wait(60)
    etcdtui.run(etcdtui.plan_quorum_restore(host=NODE_1), leave_after("deliver"))
    assert len(downloads) == 1


@CI
@pytest.mark.parametrize("is_down", [True, False])
def test_undo_verifies_data_without_quorum_in_full_and_uploads_no_database(outage, downloads, is_down):
    cluster, etcdtui = outage
    restore = etcdtui.plan_restore()
    etcdtui.run(restore, leave_after("api"))
    if is_down:
        inject(cluster, "wal", NODE_3)
    etcdtui.wait(60)
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(plan_undo(etcdtui, restore), leave_after("api"))
    assert len(downloads) == 1


@CI
def test_undo_checks_a_copy_of_the_database_that_an_old_member_has_open(simulate, monkeypatch):
    cluster, etcdtui = simulate(restore_after(lose_quorum, until="api"))
    cluster.link_speeds = SLOW_LINK_SPEEDS
    inject(cluster, "off", NODE_1, NODE_2)
    cluster.hosts[NODE_3].power_on()
    etcdtui.wait(180)
    monkeypatch.delattr(run_script, "copy_to_host")
    # Otherwise, a database of a cluster without quorum is downloaded.
    add_transfers = TransferPlanner.add_transfers
    monkeypatch.setattr(TransferPlanner, "add_transfers", lambda *args, is_suspect: add_transfers(*args))
    undo = plan_undo(etcdtui, etcdtui.prepared.plan)
    assert undo.decision.verifies_on_host and cluster.hosts[NODE_3].is_etcd_running
    etcdtui.run(undo, leave_after("restore"))
    assert_is_not_called_verified(undo, etcdtui.user)


@CI
def test_backup_with_a_wrong_checksum_is_rejected_before_any_change(outage):
    cluster, etcdtui = outage
    plan, files = etcdtui.plan_restore(), cluster.hosts[NODE_3].files
    path = f"{plan.decision.backup.directory}/{plan.decision.backup.snapshot.name}"
    files[path] = replace(files[path], content=files[path].content[:-32] + bytes(32))
    assert etcdtui.run(plan).ending is Ending.FAILED and list_host_changes(cluster) == []
    assert etcdtui.monitor.refresh_backup_listings(10).known_backups[0].is_damaged


@CI
def test_check_without_a_result_fails_the_step_and_can_be_repeated(outage, monkeypatch):
    cluster, etcdtui = outage
    plan = etcdtui.plan_restore()
    with monkeypatch.context() as patch:
        patch.setitem(SCRIPTS, load_script("restore/check_database"), lambda shell, *_: 137)
        assert etcdtui.run(plan).ending is Ending.FAILED and list_host_changes(cluster) == []
    etcdtui.resume(plan, leave_after("deliver"))


@CI
@pytest.mark.parametrize(
    ("megabytes", "megabits", "is_on_host"),
    [(700, 20, True), (500, 20, False), (200, 100, False), (2000, 1000, False), (8000, 100, True)],
)
def test_size_and_link_decide_where_the_data_is_verified(outage, megabytes, megabits, is_on_host):
    cluster, etcdtui = outage
    cluster.link_speeds = (megabits * 1e6 / 8,) * 2
    assert decide_for_size(etcdtui, megabytes).verifies_on_host is is_on_host


def decide_for_size(etcdtui, megabytes, host=None):
    decision = etcdtui.plan_restore(host=host).decision
    backup = replace(decision.backup, snapshot=replace(decision.backup.snapshot, size=megabytes * 10**6))
    return TransferPlanner(etcdtui.monitor.runner).add_transfers(replace(decision, backup=backup))


@CI
def test_outage_includes_both_transfers_to_a_host_without_the_backup(outage):
    cluster, etcdtui = outage
    cluster.link_speeds = (2.5e6, 0.625e6)
    decision = decide_for_size(etcdtui, 2000, NODE_1)
    assert astuple(decision.transfers) == pytest.approx((200, 800, False), rel=0.02)
    assert round(build("", "prod", decision).outage.seconds / 60) == 24
