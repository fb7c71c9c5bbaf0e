"""Once clients may have seen the restored etcd, an undo restores the old data at a higher revision."""

import re

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.planning.backup_proposal import find_proposed_backup
from etcdtui.procedures.backup.prune_plan import PruneRequest
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.restore.surveying.survey import survey_hosts
from etcdtui.procedures.restore.undo import undo_plan
from etcdtui.procedures.restore.undo.undo_decision import UndoParameters
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote import host_download
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import INSTALLATION, MemberData
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.host_scripts import stat_file
from tests.sim.program import Etcdtui
from tests.sim.shell import SCRIPTS
from tests.sim.sweeps import SEEDED_RELEASES
from tests.sim.user import User
from tests.support.bbolt_pages import PAGE_BYTES
from tests.support.procedures.replacements import list_phrases
from tests.support.procedures.unchecked import replace_unchecked
from tests.support.restore.simulated import (
    ALL_NODES,
    LATER_KEYS,
    RESTORED,
    SCRIPT_FAILURES,
    STOPPED,
    back_up,
    delete_old_data,
    expect_restore,
    leave_after,
    list_host_changes,
    lose_quorum,
    plan_undo,
    read_wanted_keys,
    restore_after,
)

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def undo_until_etcd_runs(cluster, etcdtui, plan=None):
    """Return the gate that the user confirmed."""
    user = leave_after("api")
    with expect_restore(cluster, LATER_KEYS):
        finished = etcdtui.run(plan or plan_undo(etcdtui, etcdtui.prepared.plan), user)
        assert finished.ending is Ending.STOPPED
    return get_gate(etcdtui.user)


def get_gate(user):
    return next(question.gate for question in user.questions if question.step == "begin")


def abandon(etcdtui, plan):
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "a good reason")
    etcdtui.wait(60)


def delete_fresh_backup(cluster, decision):
    cluster.hosts[decision.fresh.host].files.remove(decision.fresh_backup_directory)


@CI
@pytest.mark.parametrize("release", ["4.16", "4.19"])
def test_restore_undo_and_second_restore_each_raise_the_revision_and_refresh_the_caches(simulate, release):
    cluster, etcdtui = simulate(release=release)
    cluster.put("/wanted/a")
    etcdtui.take_backup()
    cluster.put("/wanted/b")
    restore = etcdtui.plan_restore()
    with expect_restore(cluster, {"/wanted/a"}):
        etcdtui.complete(restore)
    cluster.put("/wanted/c")
    with expect_restore(cluster, {"/wanted/a", "/wanted/b"}):
        etcdtui.complete(plan_undo(etcdtui, restore))
    etcdtui.take_backup()
    with expect_restore(cluster, {"/wanted/a"}):  # the oldest backup is furthest behind
        etcdtui.complete(etcdtui.plan_restore(backup=restore.decision.backup.stamp))
    assert "Restart clients" not in etcdtui.user.output
    assert cluster.voting_hosts == ALL_NODES and cluster.stays_stable()


@pytest.mark.parametrize(
    "options", [{}, *(pytest.param(options, marks=ALL) for options in SEEDED_RELEASES)], ids=str
)
def test_undo_of_a_complete_restore_brings_back_the_old_keys_and_keeps_all_data(simulate, options):
    cluster, etcdtui = simulate(RESTORED, **options)
    restore = etcdtui.prepared.plan
    assert etcdtui.complete(plan_undo(etcdtui, restore)).incomplete == ""
    assert [q.gate.phrase for q in etcdtui.user.questions if q.gate and q.gate.phrase] == ["put prod back"]
    assert read_wanted_keys(cluster.state) == LATER_KEYS and cluster.api.stale_cache_count == 0
    assert cluster.voting_hosts == ALL_NODES and cluster.stays_stable()
    assert not cluster.lock_holders and not cluster.is_guard_off
    for host in cluster.hosts.values():
        origins = {entry.state.origin for entry in host.files.values() if isinstance(entry, MemberData)}
        assert origins == {INSTALLATION, "restore 1", "restore 2"}
    with pytest.raises(NotAllowed) as refusal:
        plan_undo(etcdtui, restore)
    assert refusal.value.code is Refusal.NOTHING_TO_DO


def test_gate_states_the_loss_the_downtime_and_the_result_before_anything_is_stopped(simulate):
    cluster, etcdtui = simulate(RESTORED)
    plan, changes = plan_undo(etcdtui, etcdtui.prepared.plan), list_host_changes(cluster)
    etcdtui.run(plan, User().answers("begin", UserChoice.STOP))
    gate = get_gate(etcdtui.user)
    facts = dict(gate.facts)
    assert gate.prompt.startswith("Stop prod") and gate.prompt.endswith("?")
    assert set(gate.facts[:3]) <= set(plan.summary_with_outage)
    assert facts["Lost"].startswith("everything written since the restore at 20")
    assert re.fullmatch(r"etcd and the API, for about \d+ min after you confirm", facts["Outage"])
    assert re.fullmatch(r"new members with the old data of masternode\d, revision [\d,]+", facts["Result"])
    assert list_host_changes(cluster) == changes


@CI
def test_gate_says_first_that_the_old_cluster_had_no_quorum(simulate):
    gate = undo_until_etcd_runs(*simulate(restore_after(lose_quorum, until="etcd")))
    assert gate.prompt.partition("? ")[2].startswith("The old cluster was not known to have quorum")
    assert "writes that were still in its WAL" in gate.prompt
    assert "quorum without masternode3, which must stay off" in dict(gate.facts)["Result"]


# -- what is left of the old cluster


@CI
def test_data_that_an_abandoned_restore_moved_is_found_by_the_undo_of_the_next(simulate):
    cluster, etcdtui = simulate(STOPPED)
    cluster.script_failures.update(SCRIPT_FAILURES["moved data"])
    etcdtui.resume(etcdtui.prepared.plan)
    cluster.script_failures.clear()
    abandon(etcdtui, etcdtui.prepared.plan)
    second = etcdtui.plan_restore(host=NODE_1)
    etcdtui.complete(second)
    undo_until_etcd_runs(cluster, etcdtui, plan_undo(etcdtui, second))


@CI
def test_data_of_the_other_hosts_is_restored_if_the_recovery_host_dies_before_the_script(simulate):
    cluster, etcdtui = simulate(STOPPED)
    cluster.hosts[NODE_1].power_off()
    etcdtui.wait(60)
    undo_until_etcd_runs(cluster, etcdtui)


@CI
def test_data_of_another_etcd_cluster_is_not_restored_although_its_revision_is_higher(simulate):
    cluster, etcdtui = simulate(RESTORED)
    decision = etcdtui.prepared.plan.decision
    cluster.hosts[NODE_2].files[decision.get_moved_data_path(decision.others[0])].state = cluster.state
    undo_until_etcd_runs(cluster, etcdtui)


@CI
@pytest.mark.parametrize("is_damaged", [True, False], ids=["damaged", "deleted"])
def test_next_database_is_used_if_the_newest_is_lost_after_planning(simulate, is_damaged):
    cluster, etcdtui = simulate(RESTORED)
    plan = plan_undo(etcdtui, etcdtui.prepared.plan)
    databases = plan.decision.second_restore.old_data.databases
    newest, encode = databases[0].revision, cluster.etcd.encode_state

    def encode_with_damage(state):
        content = encode(state)
        return content[: 3 * PAGE_BYTES].ljust(len(content), b"\xff") if state.revision == newest else content

    if is_damaged:
        cluster.etcd.encode_state = encode_with_damage
    else:
        for database in (database for database in databases if database.revision == newest):
            cluster.hosts[database.host].files.remove(database.path.removesuffix("/snap/db"))
    gate = undo_until_etcd_runs(cluster, etcdtui, plan)
    assert ("cannot be used" if is_damaged else "is gone") in etcdtui.user.output
    assert "The old cluster's last writes" in gate.prompt
    assert dict(gate.facts)["Result"] != dict(plan.summary)["Result"]


@CI
def test_fresh_backup_is_used_if_all_old_databases_were_deleted(simulate):
    """The end of a restore advises deleting them after a few healthy days."""
    cluster, etcdtui = simulate(RESTORED)
    delete_old_data(cluster, *ALL_NODES)
    assert "the pre-restore backup" in dict(undo_until_etcd_runs(cluster, etcdtui).facts)["Result"]


@CI
@pytest.mark.parametrize("has_fresh_backup", [True, False])
def test_without_saved_resources_those_of_the_fresh_backup_or_the_current_ones_are_used(
    simulate, has_fresh_backup
):
    cluster, etcdtui = simulate(RESTORED)
    decision = etcdtui.prepared.plan.decision
    del cluster.hosts[NODE_1].files[decision.saved_resources]
    if not has_fresh_backup:
        delete_fresh_backup(cluster, decision)
    gate = undo_until_etcd_runs(cluster, etcdtui)
    assert ("the current ones are used" in gate.prompt) is not has_fresh_backup


def test_undo_is_refused_before_it_stops_anything_if_no_old_data_is_left(simulate):
    cluster, etcdtui = simulate(RESTORED)
    restore, changes = etcdtui.prepared.plan, list_host_changes(cluster)
    earlier_plan = plan_undo(etcdtui, restore)
    delete_old_data(cluster, *ALL_NODES)
    delete_fresh_backup(cluster, restore.decision)
    with pytest.raises(NotAllowed) as refusal:
        plan_undo(etcdtui, restore)
    assert refusal.value.code is Refusal.DATA_MISSING
    assert etcdtui.run(earlier_plan).ending is Ending.FAILED
    assert ("prove", StepState.FAILED) in etcdtui.user.states and list_host_changes(cluster) == changes


# -- earlier undos


@pytest.mark.parametrize(
    "step",
    [
        *(pytest.param(step, marks=CI) for step in ("raise", "etcd")),
        *(pytest.param(step, marks=ALL) for step in ("begin", f"aside {NODE_2}")),
    ],
)
def test_abandoned_undo_can_be_planned_again(simulate, step):
    cluster, etcdtui = simulate(RESTORED)
    first = plan_undo(etcdtui, etcdtui.prepared.plan)
    etcdtui.run(first, leave_after(step))
    with pytest.raises(NotAllowed) as refusal:
        plan_undo(etcdtui, etcdtui.prepared.plan)
    assert refusal.value.code is Refusal.UNFINISHED_RUN
    abandon(etcdtui, first)
    undo_until_etcd_runs(cluster, etcdtui)


@CI
@pytest.mark.parametrize("is_colleague", [False, True])
def test_snapshot_of_an_abandoned_undo_is_proposed_instead_of_any_backup_without_its_writes(
    simulate, is_colleague
):
    """One backup is older than the snapshot. The other is later, but from the cluster that was undone."""
    cluster, etcdtui = simulate(RESTORED)
    undo = plan_undo(etcdtui, etcdtui.prepared.plan)
    undo_until_etcd_runs(cluster, etcdtui, undo)
    abandon(etcdtui, undo)
    if is_colleague:  # who has only the copy on the host
        etcdtui = Etcdtui(cluster, etcdtui.directory / "colleague")
    else:
        inject(cluster, "off", undo.decision.second_restore.recovery.host)
    etcdtui.wait(60)
    with expect_restore(cluster, LATER_KEYS):
        assert etcdtui.run(etcdtui.plan_restore(), leave_after("api")).ending is Ending.STOPPED


@CI
def test_snapshot_of_an_undo_that_stopped_nothing_is_neither_pruned_nor_proposed(simulate):
    cluster, etcdtui = simulate(RESTORED)
    undo = plan_undo(etcdtui, etcdtui.prepared.plan)
    etcdtui.run(undo, leave_after("begin"))
    name = undo.decision.second_restore.backup.snapshot.name

    def list_copies():
        on_hosts = [path for host in cluster.hosts.values() for path in host.files if path.endswith(name)]
        return [*on_hosts, *etcdtui.directory.rglob(name)]

    copies, keep_one = list_copies(), RetentionRule(count=1)
    timer = Etcdtui(cluster, etcdtui.directory, rule=keep_one, rule_on_hosts=keep_one)
    proposed = find_proposed_backup(survey_hosts(timer.monitor).view)
    assert proposed.revision > undo.decision.second_restore.planned_revision
    timer.take_backup()
    timer.complete(timer.plan(PruneRequest()))
    assert len(copies) == 2 and list_copies() == copies


@pytest.mark.parametrize("release", [pytest.param("4.19", marks=CI), pytest.param("4.16", marks=ALL)])
@pytest.mark.parametrize("step", ["begin", f"aside {NODE_2}", f"data {NODE_1}", f"manifest etcd {NODE_3}"])
def test_abandoned_undo_that_moved_files_back_after_the_script_is_followed_by_a_new_one(
    simulate, release, step, monkeypatch
):
    """Earlier versions moved the files back even after the script, and had no conditions."""
    cluster, etcdtui = simulate(RESTORED, release=release)
    restore = etcdtui.prepared.plan.decision
    parameters = UndoParameters(format_name_timestamp(cluster.now), ran=True, beside=restore.beside)
    old_undo = undo_plan.build("restore-undone-1", "prod", undo_plan.UndoDecision(parameters, restore))
    etcdtui.run(replace_unchecked(old_undo, conditions=()), leave_after(step))
    abandon(etcdtui, old_undo)

    def stat_slowly(shell, *args):
        shell.sleep(6)  # old members that have quorum again write during the download
        return stat_file(shell, *args)

    monkeypatch.setitem(SCRIPTS, host_download._STAT_SCRIPT, stat_slowly)
    undo_until_etcd_runs(cluster, etcdtui)


@CI
def test_resumed_undo_asks_again_before_it_stops_a_working_cluster(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    restore = etcdtui.plan_restore()
    etcdtui.complete(restore)
    undo = plan_undo(etcdtui, restore)
    etcdtui.run(undo, leave_after("begin"))
    etcdtui.wait(600)
    etcdtui.resume(undo, User().answers("begin", UserChoice.STOP))
    assert get_gate(etcdtui.user).phrase and len(cluster.voting_hosts) == 3


@pytest.mark.parametrize(
    ("release", "left_after"),
    [
        pytest.param("4.19", "api", marks=CI),
        pytest.param("4.16", "restore", marks=ALL),
        pytest.param("4.16", None, marks=ALL),
    ],
)
def test_data_from_before_two_restores_is_reached_by_two_undos(simulate, release, left_after):
    cluster, etcdtui = simulate(restore_after(back_up, left_after), release=release, delays=SHORT_DELAYS)
    first = etcdtui.prepared.plan
    if left_after:
        abandon(etcdtui, first)
    second = etcdtui.plan_restore(backup=first.decision.backup.stamp)
    assert second.warning.startswith("To return to the data from before") is bool(left_after)
    etcdtui.complete(second)
    etcdtui.complete(plan_undo(etcdtui, second))
    assert etcdtui.operations.find_restore_to_undo().id == first.id
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.complete(plan_undo(etcdtui, first))
    assert list_phrases(etcdtui.user) == ["go further back", "put prod back"]
    assert etcdtui.operations.find_restore_to_undo() is None


@CI
def test_restore_that_never_started_etcd_is_undone_with_the_one_that_followed(simulate):
    cluster, etcdtui = simulate(STOPPED, delays=SHORT_DELAYS)
    first = etcdtui.prepared.plan
    abandon(etcdtui, first)
    second = etcdtui.plan_restore(backup=first.decision.backup.stamp)
    etcdtui.complete(second)
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.complete(plan_undo(etcdtui, second))
    assert etcdtui.operations.find_restore_to_undo() is None
    with pytest.raises(NotAllowed, match="never started etcd"):
        plan_undo(etcdtui, first)
