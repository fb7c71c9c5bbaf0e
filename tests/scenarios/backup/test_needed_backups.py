"""Pruning, the repair of a full disk and a replacement keep the backups that are still needed."""

import gzip
from dataclasses import replace
from functools import partial

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.downloads import host_files
from etcdtui.procedures.backup.prune_plan import PruneRequest
from etcdtui.procedures.repair.disk_steps import find_superseded_data
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest, build
from etcdtui.procedures.replace.sole_backup import list_backup_risks
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.cron_backups import take_cron_backup
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.jobs import HostLock
from tests.sim.program import Etcdtui
from tests.sim.user import User

CI = pytest.mark.tier("ci")
KEEP_ONE = {"rule": RetentionRule(count=1), "rule_on_hosts": RetentionRule(count=1)}
DAY = 86400


def back_up_twice(cluster, etcdtui):
    """Return the stamps, the older first. Both backups are on masternode2 and on this machine."""
    for _ in range(2):
        etcdtui.complete(etcdtui.plan(BackupRequest(NODE_2, second_node=False)))
        cluster.advance(100)
    return [backup.stamp for backup in reversed(etcdtui.monitor.refresh_backup_listings(10).known_backups)]


def list_stamps(etcdtui, label):
    backups = etcdtui.monitor.refresh_backup_listings(10).known_backups
    return sorted(backup.stamp for backup in backups if label in backup.location_labels and not backup.dirty)


def start_restore(etcdtui, step):
    """Start a restore of the older backup, and leave it waiting at the question of this step."""
    user = User().answers(step, None)
    plan = etcdtui.plan_restore(backup=etcdtui.prepared[0])
    user.program, user.run = etcdtui, etcdtui.operations.run(plan, user)
    etcdtui.cluster.advance_until(lambda: user.questions and user.questions[-1].step == step)
    return plan, user


def run_timer(timer):
    timer.complete(timer.plan(BackupRequest(NODE_2, second_node=False)))
    return timer.user.messages["thin"]


def fill_with_zeros(etcdtui, stamp):
    (path,) = etcdtui.directory.rglob(f"snapshot_{stamp}.db")
    path.write_bytes(bytes(path.stat().st_size))


def list_deletable_stamps(etcdtui):
    usages = find_superseded_data(etcdtui.monitor.refresh_backup_listings(10), NODE_2, ())
    return [stamp for stamp in etcdtui.prepared if any(stamp in usage.path for usage in usages)]


# -- Open runs


@pytest.mark.parametrize("step", ["accept answers", pytest.param("begin", marks=CI)])
def test_timer_on_another_machine_keeps_the_backup_of_a_restore_that_waits_at_a_question(simulate, step):
    cluster, etcdtui = simulate(back_up_twice)
    _, user = start_restore(etcdtui, step)
    message = run_timer(Etcdtui(cluster, etcdtui.directory / "timer", **KEEP_ONE))
    assert "kept for the open restore of" in message
    assert set(etcdtui.prepared) < set(list_stamps(etcdtui, NODE_2))
    assert not list_deletable_stamps(etcdtui)
    user(user.questions[-1])
    cluster.advance_until(lambda: cluster.list_changes("cluster-restore.sh"))


@CI
def test_forgotten_restore_keeps_only_the_backups_from_before_it_and_none_once_it_is_abandoned(simulate):
    cluster, etcdtui = simulate(back_up_twice)
    plan, _ = start_restore(etcdtui, "begin")
    etcdtui.kill()
    timer = Etcdtui(cluster, etcdtui.directory / "timer", **KEEP_ONE)
    for _ in range(3):
        cluster.scheduler.skip(DAY)
        timer.wait(60)
        run_timer(timer)
    assert list_stamps(timer, NODE_2) == [*etcdtui.prepared, *list_stamps(timer, "local")]
    assert len(list_stamps(timer, "local")) == 1
    etcdtui.start()
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "It is not needed.")
    timer.complete(timer.plan(PruneRequest()))
    assert list_stamps(timer, NODE_2) == list_stamps(timer, "local")


@CI
def test_restore_that_was_left_without_a_lock_keeps_its_backup_on_the_same_machine(simulate):
    cluster, etcdtui = simulate(back_up_twice)
    _, user = start_restore(etcdtui, "begin")
    user.run.leave()
    cluster.advance_until(lambda: not user.run.is_running)
    assert not cluster.lock_holders
    assert "kept for the open run" in run_timer(Etcdtui(cluster, etcdtui.directory, **KEEP_ONE))
    assert etcdtui.prepared[0] in list_stamps(etcdtui, "local")


@CI
@pytest.mark.parametrize(
    ("run", "kept_count"), [("quorum-restore-1", 2), ("", 2), ("restore-undone-1", 1), ("replace-1", 1)]
)
def test_lock_on_one_host_holds_old_backups_if_its_run_may_restore_one(simulate, run, kept_count):
    cluster, etcdtui = simulate(back_up_twice)
    cluster.hosts[NODE_3].lock = HostLock(run, int(cluster.now), int(cluster.now))
    timer = Etcdtui(cluster, etcdtui.directory, **KEEP_ONE)
    timer.complete(timer.plan(PruneRequest()))
    assert len(list_stamps(timer, "local")) == kept_count


@CI
@pytest.mark.parametrize(("silent_count", "kept_count"), [(1, 1), (3, 2)])
def test_pruning_needs_one_host_whose_lock_can_be_read(simulate, silent_count, kept_count):
    cluster, etcdtui = simulate(back_up_twice)
    timer = Etcdtui(cluster, etcdtui.directory, api=False, **KEEP_ONE)
    for host in list(cluster.hosts.values())[-silent_count:]:
        host.ssh_fault = "refused"
    timer.wait(60)
    finished = timer.run(timer.plan(PruneRequest()))
    assert (finished.ending is Ending.DONE) is (kept_count == 1), finished.message
    assert ("No host answers" in finished.message) is (kept_count == 2)
    assert len(list_stamps(timer, "local")) == kept_count


@CI
def test_pruning_without_ssh_goes_on_and_says_that_no_lock_was_read(simulate):
    cluster, etcdtui = simulate(back_up_twice)
    timer = Etcdtui(cluster, etcdtui.directory, ssh=False, **KEEP_ONE)
    timer.complete(timer.plan(PruneRequest()))
    assert list_stamps(timer, "local") == etcdtui.prepared[1:]
    assert "not checked" in dict(timer.user.questions[0].gate.facts)["Kept"]


# -- The newest backup


def test_newest_backup_is_needed_on_its_host_once_the_local_copy_is_damaged(simulate):
    _, etcdtui = simulate(back_up_twice)
    older, newest = etcdtui.prepared
    assert list_deletable_stamps(etcdtui) == [older, newest]
    assert not list_backup_risks(etcdtui.monitor.view(), NODE_2)
    fill_with_zeros(etcdtui, newest)
    assert list_deletable_stamps(etcdtui) == [older]
    (risk,) = list_backup_risks(etcdtui.monitor.view(), NODE_2)
    assert risk.clause == f"the newest, {newest}, is only on {NODE_2}"


@CI
def test_pruning_keeps_an_older_backup_if_the_newest_is_damaged(simulate):
    cluster, etcdtui = simulate(back_up_twice)
    fill_with_zeros(etcdtui, etcdtui.prepared[1])
    timer = Etcdtui(cluster, etcdtui.directory, **KEEP_ONE)
    timer.complete(timer.plan(PruneRequest()))
    assert list_stamps(timer, "local") == etcdtui.prepared


@CI
@pytest.mark.parametrize("is_encrypted", [False, True])
def test_copy_in_a_store_does_not_replace_the_newest_backup_on_a_host(simulate, tmp_path, is_encrypted):
    store = ConfiguredStore("nas", partial(DirectoryStore, "nas", tmp_path))
    if is_encrypted:
        pyrage = pytest.importorskip("pyrage")
        from etcdtui.stores.encryption import encrypt_for_upload, load_recipients

        recipients = load_recipients("nas", [str(pyrage.x25519.Identity.generate().to_public())])
        store = replace(store, encrypt=partial(encrypt_for_upload, recipients))
    cluster, job = simulate(stores=(store,))
    stamps = back_up_twice(cluster, job)
    laptop = Etcdtui(cluster, job.directory / "laptop", stores=(store,))
    laptop.prepared = stamps
    assert list_deletable_stamps(laptop) == stamps[:1]
    (risk,) = list_backup_risks(laptop.monitor.view(), NODE_2)
    assert risk.clause == f"the newest, {stamps[1]}, is on {NODE_2}; not checked: nas"


# -- Replacements


@CI
@pytest.mark.parametrize("name", [NODE_2, NODE_3])
def test_exchange_takes_its_backup_on_a_host_that_stays(simulate, name):
    cluster, etcdtui = simulate()
    plan = etcdtui.plan(ReplaceRequest(cluster.get_member_id(name), exchange=True))
    assert plan.decision.backup.host != name


@CI
def test_question_about_the_machine_names_the_backup_that_goes_with_it(simulate, monkeypatch):
    def fail(*args, **options):
        raise EtcdTuiError("The disk is full.")

    cluster, etcdtui = simulate(delays=SHORT_DELAYS)
    take_cron_backup(cluster, NODE_2)
    monkeypatch.setattr(host_files, "download_from_host", fail)
    user = User(takes_backup=False).answers("bring", UserChoice.SKIP)
    user.answers("machine old", UserChoice.PROCEED, UserChoice.STOP)
    plan = etcdtui.plan(ReplaceRequest(0xA2, exchange=True))
    # As if no other host could take it.
    decision = replace(plan.decision, backup=replace(plan.decision.backup, host=NODE_2))
    etcdtui.run(build(plan.id, plan.cluster, decision), user)
    newest = list_stamps(etcdtui, NODE_2)[-1]
    assert dict(user.questions[-1].gate.facts)["Backup"] == f"the newest, {newest}, is only on {NODE_2}"


@CI
def test_packed_backup_on_a_replaced_host_requires_a_new_one(simulate):
    cluster, etcdtui = simulate()
    stamp, files = take_cron_backup(cluster, NODE_2), cluster.hosts[NODE_2].files
    (path,) = (path for path in files if path.endswith(f"{stamp}.db"))
    files[f"{path}.gz"] = replace(files[path], content=gzip.compress(files.pop(path).content))
    plan = etcdtui.plan(ReplaceRequest(0xA2, exchange=True))
    assert dict(plan.summary)["Backup"] == f"required, because the newest, {stamp}, is only on {NODE_2}"


@CI
def test_replacement_offers_a_clean_backup_and_accepts_a_forced_one(simulate):
    cluster, etcdtui = simulate()
    etcdtui.complete(etcdtui.plan(BackupRequest(force=True)))
    inject(cluster, "wal", NODE_3)
    user = User().answers("take", UserChoice.NO).leave_at("remove", StepState.DONE)
    etcdtui.run(etcdtui.plan(ReplaceRequest(0xA3)), user)
    assert [question.step for question in user.questions] == ["take", "remove"]
    assert dict(user.questions[-1].gate.facts)["Backup"].startswith("forced, verified")


def add_truncated_packed_backup(cluster, name):
    host, stamp = cluster.hosts[name], take_cron_backup(cluster, name)
    (path,) = (path for path in host.files if path.endswith(f"{stamp}.db"))
    file = host.files.pop(path)
    host.files[f"{path}.gz"] = replace(file, content=gzip.compress(file.content)[:100])


@CI
@pytest.mark.parametrize("add_newer_backup", [add_truncated_packed_backup, take_cron_backup])
def test_newer_unread_backup_does_not_replace_the_newest_readable_one(simulate, add_newer_backup):
    cluster, etcdtui = simulate()
    older, newer = back_up_twice(cluster, etcdtui)
    fill_with_zeros(etcdtui, newer)
    add_newer_backup(cluster, NODE_1)
    view = etcdtui.monitor.refresh_backup_listings(10)
    paths = " ".join(usage.path for usage in find_superseded_data(view, NODE_2, ()))
    assert older in paths and newer not in paths
    assert newer in list_backup_risks(view, NODE_2)[0].clause


@CI
def test_packed_backup_elsewhere_does_not_replace_a_cron_backup_on_a_replaced_host(simulate):
    cluster, etcdtui = simulate()
    stamp = take_cron_backup(cluster, NODE_2)
    cluster.advance(100)
    add_truncated_packed_backup(cluster, NODE_1)
    (risk,) = list_backup_risks(etcdtui.monitor.refresh_backup_listings(10), NODE_2)
    assert risk.requires_backup and stamp in risk.clause


@CI
def test_pruning_without_ssh_goes_on_beside_a_node_that_is_down(simulate):
    cluster, etcdtui = simulate()
    _, newer = back_up_twice(cluster, etcdtui)
    inject(cluster, "off", NODE_3)
    timer = Etcdtui(cluster, etcdtui.directory, ssh=False, **KEEP_ONE)
    timer.wait(60)
    timer.complete(timer.plan(PruneRequest()))
    assert list_stamps(timer, "local") == [newer]


@CI
def test_repair_of_a_disk_names_the_forgotten_restore_that_keeps_its_backups(simulate):
    cluster, etcdtui = simulate()
    back_up_twice(cluster, etcdtui)
    etcdtui.run(etcdtui.plan_restore(), User().kill_at("begin", StepState.WAITING))
    inject(cluster, "disk full", NODE_2, settle_seconds=400)
    etcdtui.start()
    assert "open restore" in dict(etcdtui.plan(RepairRequest(0xA2)).summary)["Kept"]
