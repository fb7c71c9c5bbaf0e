"""Continuing from a survivor's database with cluster-restore.sh, as before OpenShift 4.18."""

from dataclasses import replace
from functools import partial

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.backup.adopt import adopt_backup
from etcdtui.procedures.backup.downloads import host_files
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.replace.steps.backup_steps import may_continue_without_backup
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim import host_scripts
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import LAYOUT, MANIFESTS
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.shell import SCRIPTS
from tests.sim.sweeps import complete_with_kills
from tests.sim.user import User
from tests.support.records import rebuild_from_record
from tests.support.restore.simulated import (
    ALL_NODES,
    LATER_KEYS,
    SCRIPT_FAILURES,
    assert_nothing_repeated,
    assert_old_files_are_in_place,
    expect_restore,
    leave_after,
    list_host_changes,
    plan_undo,
    raise_revision,
)

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def lose_two_hosts(cluster, etcdtui):
    cluster.put("/wanted/after")
    inject(cluster, "machine gone", NODE_2, NODE_3, settle_seconds=0)
    etcdtui.wait(60)


def lose_host_and_peer(cluster, etcdtui):
    """masternode3 is off, and masternode2 is cut off from its peers."""
    cluster.put("/wanted/after")
    cluster.hosts[NODE_3].power_off()
    cluster.hosts[NODE_2].is_partitioned = True
    etcdtui.wait(60)


def apply_write(host, key):
    """The member applies an entry that was committed before quorum was lost."""
    data, state = host.data, host.data.state
    revision = state.revision + 1
    data.state = replace(
        state, revision=revision, index=state.index + 1, log=(*state.log, (revision, key, "1"))
    )
    data.modified += 1


def damage_database(monkeypatch, path):
    """Only a full read shows the damage."""
    download = host_files.download_from_host

    def download_damaged(runner, sources, *args, **options):
        files = download(runner, sources, *args, **options)
        if sources[0].path == path:
            files[0].path.write_bytes(files[0].path.read_bytes()[:8192].ljust(files[0].size, b"\xff"))
        return files

    monkeypatch.setattr(host_files, "download_from_host", download_damaged)


@pytest.mark.parametrize(
    ("release", "api"),
    [("4.16", True), pytest.param("4.16", False, marks=CI), pytest.param("4.12", True, marks=ALL)],
)
def test_only_survivor_without_a_backup_keeps_every_write_above_its_old_revision(simulate, release, api):
    cluster, etcdtui = simulate(lose_two_hosts, release=release, api=api, machines="none")
    plan = etcdtui.plan_quorum_restore()
    assert plan.title == "Restore the quorum of prod on masternode1"
    assert [(s.key, s.argv, s.gate) for s in rebuild_from_record(plan).steps] == [
        (s.key, s.argv, s.gate) for s in plan.steps
    ]
    with expect_restore(cluster, LATER_KEYS):
        finished = etcdtui.complete(plan)
    off, begin = (question.gate for question in etcdtui.user.questions[:2])
    assert off.phrase == "masternode2 and masternode3 are off"
    assert begin.phrase == "prod goes on from masternode1"
    assert "newer writes that masternode2 and masternode3 may have" in begin.prompt
    assert "continues with the data of masternode1" in finished.message
    assert "has not changed" in etcdtui.user.messages["prove stopped"]


def test_write_that_is_applied_after_the_first_copy_is_restored_too(simulate):
    cluster, etcdtui = simulate(lose_two_hosts)
    user = leave_after("keys").at(
        "begin", StepState.DONE, lambda: apply_write(cluster.hosts[NODE_1], "/wanted/late")
    )
    with expect_restore(cluster, {*LATER_KEYS, "/wanted/late"}):
        etcdtui.run(etcdtui.plan_quorum_restore(), user)


@CI
def test_database_is_downloaded_once_and_never_uploaded(simulate, monkeypatch):
    _, etcdtui = simulate(lose_two_hosts)
    plan, paths = etcdtui.plan_quorum_restore(), []

    def record_transfer(script, shell, path, *args):
        paths.append(path)
        return script(shell, path, *args)

    for text, script in SCRIPTS.items():
        if script in (host_scripts.send_file, host_scripts.append_to_upload):
            monkeypatch.setitem(SCRIPTS, text, partial(record_transfer, script))
    etcdtui.run(plan, leave_after("keys"))
    assert [path for path in paths if not path.endswith(".tar.gz")] == [plan.decision.first_database_copy]


def test_damaged_database_is_refused_before_anything_is_stopped(simulate, monkeypatch):
    cluster, etcdtui = simulate(lose_host_and_peer)
    plan = etcdtui.plan_quorum_restore(host=NODE_1)
    damage_database(monkeypatch, plan.decision.first_database_copy)
    finished = etcdtui.run(plan)
    assert finished.ending is Ending.FAILED and "Nothing was stopped" in finished.message
    assert not list_host_changes(cluster)


@CI
def test_database_that_is_damaged_once_stopped_is_not_restored_and_its_first_copy_can_be(
    simulate, monkeypatch
):
    cluster, etcdtui = simulate(lose_two_hosts)
    plan = etcdtui.plan_quorum_restore()
    damage_database(monkeypatch, f"{plan.decision.copied_data}/snap/db")
    user = User().at("begin", StepState.DONE, lambda: apply_write(cluster.hosts[NODE_1], "/wanted/late"))
    finished = etcdtui.run(plan, user)
    assert finished.ending is Ending.FAILED and not cluster.list_changes("cluster-restore.sh")
    locations = etcdtui.monitor.backup_locations
    directory = locations.get_backup_directory(plan.decision.backup.local_directory_name)
    assert f"--backup {directory}" in finished.message
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "a good reason")
    stamp, _ = adopt_backup(str(directory), etcdtui.monitor.view(), locations.directory)
    etcdtui.wait(60)
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(etcdtui.plan_restore(backup=stamp), leave_after("keys"))


@CI
def test_database_behind_the_planned_revision_is_refused(simulate):
    cluster, etcdtui = simulate(lose_two_hosts)
    plan = etcdtui.plan_quorum_restore()
    data = cluster.hosts[NODE_1].data
    data.state = replace(data.state, revision=data.state.log[-2][0], log=data.state.log[:-1])
    assert etcdtui.run(plan).ending is Ending.FAILED and not list_host_changes(cluster)


@CI
def test_survivor_without_static_pod_files_is_refused_before_anything_is_stopped(simulate):
    cluster, etcdtui = simulate(lose_two_hosts)
    plan = etcdtui.plan_quorum_restore()
    cluster.hosts[NODE_1].files.remove(LAYOUT.resources)
    assert "has no revision of" in etcdtui.run(plan).message and not list_host_changes(cluster)


@CI
def test_survivor_whose_manifest_is_gone_is_restored_and_its_wal_is_named(simulate):
    cluster, etcdtui = simulate(lose_two_hosts)
    cluster.hosts[NODE_1].files.remove(MANIFESTS["etcd"])
    etcdtui.wait(120)
    plan = etcdtui.plan_quorum_restore()
    assert "still in the survivor's WAL" in plan.get_step("begin").gate.prompt
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(plan, leave_after("api"))


@CI
@pytest.mark.parametrize(("release", "kind"), [("4.16", "restore"), ("4.19", "quorum-restore")])
def test_both_scripts_announce_the_loss_of_the_wal_although_no_member_is_ahead(simulate, release, kind):
    cluster, etcdtui = simulate(release=release)
    inject(cluster, "stopped", NODE_2, NODE_3, settle_seconds=0)
    etcdtui.wait(60)
    plan = etcdtui.plan_quorum_restore(host=NODE_1)
    assert (plan.kind, plan.decision.accept) == (kind, ())
    assert dict(plan.summary)["Lost"] == "any writes still in the survivor's WAL"
    assert "still in the survivor's WAL" in plan.get_step("begin").gate.prompt


@CI
def test_single_member_that_lost_quorum_by_adding_a_voter_continues_alone(simulate):
    cluster, etcdtui = simulate(size=1, machines="none")
    cluster.put("/wanted/after")
    cluster.etcd.quorum.add_member(cluster.etcd.make_member_id(), "https://192.168.50.99:2380", learner=False)
    assert assess_cluster(etcdtui.wait(60)).next_steps[0].kind is NextStepKind.RESTORE
    assert etcdtui.operations.load_restore_options(None).advice.prefers_survivor
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.complete(etcdtui.plan_quorum_restore())
    assert len(cluster.state.members) == 1


@ALL
@pytest.mark.parametrize("release", ["4.16", "4.19"])
def test_alarm_is_announced_and_the_run_finishes_once_it_is_disarmed(simulate, release):
    cluster, etcdtui = simulate(release=release, machines="none")
    cluster.raise_alarm("CORRUPT", NODE_2)
    inject(cluster, "machine gone", NODE_2, NODE_3, settle_seconds=0)
    etcdtui.wait(60)
    plan = etcdtui.plan_quorum_restore()
    assert "the alarm CORRUPT" in plan.warning
    assert "trust the data of masternode1" in [step.gate.phrase for step in plan.steps]
    etcdtui.complete(plan, User().at("etcd", StepState.DONE, lambda: cluster.etcd.quorum.commit(alarms=())))


@CI
def test_script_runs_only_after_a_larger_loss_than_planned_is_accepted(simulate):
    cluster, etcdtui = simulate(lose_host_and_peer)
    plan = etcdtui.plan_quorum_restore(host=NODE_1)
    raise_revision([cluster.hosts[NODE_2]], 50)
    etcdtui.run(plan, User().answers("restore", UserChoice.STOP))
    gate = etcdtui.user.questions[-1].gate
    assert gate.has_changed and "50 revisions" in gate.prompt
    assert not cluster.list_changes("cluster-restore.sh")


@CI
def test_script_that_failed_after_moving_the_data_can_be_tried_again(simulate):
    cluster, etcdtui = simulate(lose_host_and_peer)
    cluster.script_failures = dict(SCRIPT_FAILURES["moved data"])
    user = User(retries=1).at("restore", StepState.FAILED, cluster.script_failures.clear)
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(etcdtui.plan_quorum_restore(host=NODE_1), user.leave_at("keys", StepState.DONE))


@pytest.mark.parametrize(
    ("release", "seed"),
    [
        pytest.param("4.16", 0, marks=CI),
        *(pytest.param(r, n, marks=ALL) for r in ("4.12", "4.16") for n in (1, 2)),
    ],
)
def test_run_that_is_killed_at_each_step_resumes_to_three_members(simulate, release, seed):
    cluster, etcdtui = simulate(release=release, seed=seed, delays=SHORT_DELAYS)
    cluster.put("/wanted/after")
    inject(cluster, "wiped", NODE_2, NODE_3)
    etcdtui.wait(60)
    with expect_restore(cluster, LATER_KEYS):
        killed_steps = complete_with_kills(etcdtui, etcdtui.plan_quorum_restore(), User)
    assert {"prove", "safe", "prove stopped", "deliver", "restore"} <= killed_steps
    assert cluster.voting_hosts == ALL_NODES
    assert_nothing_repeated(cluster)


@CI
@pytest.mark.parametrize("until", ["prove stopped", "api"])
def test_undo_returns_to_the_survivors_data_without_a_failed_step(simulate, until):
    cluster, etcdtui = simulate(lose_host_and_peer)
    plan = etcdtui.plan_quorum_restore(host=NODE_1)
    etcdtui.run(plan, leave_after(until))
    undo = plan_undo(etcdtui, plan)
    assert undo.title == "Undo the quorum restore on masternode1"
    if until == "prove stopped":
        etcdtui.complete(undo)
        assert_old_files_are_in_place(cluster)
        return
    cluster.put("/wanted/since")
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(undo, leave_after("api"))
    assert "A fresh backup of masternode1" in etcdtui.user.messages["fresh"]
    assert not any(state is StepState.FAILED for _, state in etcdtui.user.states)


@pytest.mark.parametrize("release", [pytest.param("4.16", marks=CI), pytest.param("4.19", marks=ALL)])
def test_replacement_after_the_restore_asks_once_to_go_on_without_a_backup(simulate, release):
    _, etcdtui = simulate(lose_two_hosts, release=release, delays=SHORT_DELAYS)
    etcdtui.complete(etcdtui.plan_quorum_restore())
    assert "the operators have not finished their rollouts" in etcdtui.user.messages["whole"]
    plan = etcdtui.plan(ReplaceRequest(node=NODE_2))
    assert dict(plan.summary)["Backup"] == "not possible now; take one when a second member has joined"
    etcdtui.complete(plan)
    (question,) = (asked for asked in etcdtui.user.questions if "backup" in asked.message.lower())
    assert question.gate.action == "Continue without"
    etcdtui.wait(60)
    summary = dict(etcdtui.plan(ReplaceRequest(node=NODE_3)).summary)
    assert summary["Backup"] == f"required, because {NODE_3} could not be searched, and may have the only one"


@CI
def test_lone_member_waits_for_a_backup_if_its_refusal_can_pass(simulate):
    _, etcdtui = simulate(lose_two_hosts, release="4.19", delays=SHORT_DELAYS)
    etcdtui.complete(etcdtui.plan_quorum_restore())
    view = etcdtui.monitor.view()
    codes = {code for code in Refusal if may_continue_without_backup(view, NotAllowed("No.", code=code))}
    assert codes == {Refusal.ROLLOUT_RUNNING}
