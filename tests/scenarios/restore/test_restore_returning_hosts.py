"""Hosts that a restore takes to be off, and that are switched on during the run or after it."""

import json

import pytest

from etcdtui.errors import HostKeyUnknown
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.events import Notice
from etcdtui.procedures.engine.finished_runs import read_finished_runs
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.steps.operator_steps import GUARD_OFF_KEY
from etcdtui.procedures.reports.history.run_entries import list_run_entries
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.search.agreement.cold_start import run_command
from tests.sim import returning_scripts
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import INSTALLATION
from tests.sim.files import DATA, MANIFESTS
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.restore.simulated import back_up, leave_after, plan_undo

CI = pytest.mark.tier("ci")
OLD_HOSTS = (NODE_2, NODE_3)
ALL_NODES = [NODE_1, *OLD_HOSTS]


def lose_two_hosts(cluster, etcdtui):
    back_up(cluster, etcdtui)
    switch_off(cluster, etcdtui)


@pytest.fixture
def start(simulate):
    def start_with(source="survivor", release="4.19"):
        cluster, etcdtui = simulate(lose_two_hosts, release=release, delays=SHORT_DELAYS)
        plan = etcdtui.plan_quorum_restore() if source == "survivor" else etcdtui.plan_restore()
        return cluster, etcdtui, plan

    return start_with


def switch_on(cluster, names=OLD_HOSTS, ssh_fault=""):
    for name in names:
        cluster.hosts[name].power_on()
        cluster.hosts[name].ssh_fault = ssh_fault


def switch_off(cluster, etcdtui):
    for name in OLD_HOSTS:
        cluster.hosts[name].power_off()
    etcdtui.wait(60)


def watch_old_cluster(cluster):
    """Return a list that gains an entry for each round in which the old cluster has quorum."""
    times = []
    cluster.observers.append(
        lambda: (
            any(q.state.origin == INSTALLATION for q in cluster.etcd.quorums) and times.append(cluster.now)
        )
    )
    return times


def run_old_cluster(cluster):
    """Both hosts boot while the restored etcd hangs, and accept a write."""
    cluster.hosts[NODE_1].etcd.stall = "frozen"
    switch_on(cluster)
    cluster.advance_until(lambda: cluster.state and cluster.state.origin == INSTALLATION)
    cluster.put("/wanted/late")
    cluster.advance(60)


def find_finding(etcdtui, code):
    findings = assess_cluster(diagnose_members(etcdtui.monitor)).findings
    return next((finding for finding in findings if finding.code is code), None)


def list_phrases(user):
    return [question.gate.phrase for question in user.questions if question.gate]


def list_notices(user):
    return [event.message for event in user.events if isinstance(event, Notice)]


@pytest.mark.parametrize(
    ("source", "release", "step"),
    [
        ("survivor", "4.19", step_keys.INSTALL_USUAL_POD),
        pytest.param("survivor", "4.19", step_keys.SCRIPT, marks=CI),
        pytest.param("survivor", "4.19", step_keys.API_STARTED, marks=CI),
        pytest.param("survivor", "4.16", step_keys.SCRIPT, marks=CI),
        pytest.param("backup", "4.19", step_keys.SCRIPT, marks=CI),
    ],
)
def test_hosts_that_come_back_after_the_script_join_without_their_old_data(start, source, release, step):
    cluster, etcdtui, plan = start(source, release)
    assert "kept from starting" in dict(plan.summary)["Hosts off"]
    old_data = [cluster.hosts[name].data for name in OLD_HOSTS]
    old_cluster = watch_old_cluster(cluster)
    user = User().at(step, StepState.DONE, lambda: switch_on(cluster))
    finished = etcdtui.complete(plan, user)
    assert not old_cluster and cluster.voting_hosts == ALL_NODES and not cluster.is_guard_off
    assert "masternode2 and masternode3 came back" in finished.message and not finished.incomplete
    assert "moved aside before etcd could start" in list_notices(user)[-1]
    kept = [cluster.hosts[name].files[f"/var/lib/etcd-restore-{plan.decision.stamp}"] for name in OLD_HOSTS]
    assert kept == old_data


@pytest.mark.parametrize(
    ("source", "release", "step"),
    [
        ("survivor", "4.19", step_keys.INSTALL_USUAL_POD),
        pytest.param("backup", "4.16", step_keys.SCRIPT, marks=CI),
    ],
)
def test_booting_hosts_with_unknown_keys_are_kept_from_starting_and_stay_untrusted(
    start, source, release, step
):
    cluster, etcdtui, plan = start(source, release)
    old_cluster = watch_old_cluster(cluster)
    for name in OLD_HOSTS:
        cluster.hosts[name].nologin_seconds = 5
    user = User().at(step, StepState.DONE, lambda: switch_on(cluster, ssh_fault="unknown key"))
    finished = etcdtui.complete(plan, user)
    assert not old_cluster and cluster.voting_hosts == ALL_NODES and not finished.incomplete
    assert (
        "moved aside before etcd could start" in finished.message and "may have run" not in finished.message
    )
    with pytest.raises(HostKeyUnknown):
        etcdtui.monitor.runner(NODE_2).ssh.run(("true",), timeout=5)


@CI
def test_first_key_stays_pinned_for_whoever_takes_the_run_over(start, simulate):
    cluster, etcdtui, plan = start()
    host = cluster.hosts[NODE_2]
    host.nologin_seconds, old_data = 86400, host.data
    user = leave_after(step_keys.API_STARTED)
    etcdtui.run(
        plan, user.at(step_keys.SCRIPT, StepState.DONE, lambda: switch_on(cluster, [NODE_2], "unknown key"))
    )
    host.nologin_seconds, host.key_fingerprint = 0, "SHA256:other"
    cluster.operators.cannot_list_members = True  # so that the host does not join
    _, colleague = simulate.start_on(cluster)
    colleague.wait(60)
    operations, user = colleague.operations, User()
    taken_over = operations.resume(operations.take_over(operations.find_foreign_run(), "prod"))
    colleague.run(taken_over, user.leave_at(GUARD_OFF_KEY, StepState.DONE))
    assert "The host key of masternode2 has changed" in list_notices(user)[-1] and host.data is old_data


def test_hosts_that_come_back_before_the_script_stop_the_run_and_lose_nothing(start):
    cluster, etcdtui, plan = start()
    user = User().at(step_keys.PODS_STOPPED, StepState.DONE, lambda: switch_on(cluster))
    finished = etcdtui.run(plan, user)
    assert (finished.ending, finished.code) == (Ending.STOPPED, Refusal.CLUSTER_RUNS)
    assert "came back before anything was restored" in finished.message
    cluster.advance_until(lambda: cluster.state)
    cluster.put("/wanted/late")
    etcdtui.wait(30)
    assert ":undo" not in finished.message
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "the hosts are back")
    step = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]
    assert (step.kind, step.node) == (NextStepKind.REPAIR, NODE_1)
    etcdtui.complete(etcdtui.plan(RepairRequest(step.member_id)))
    cluster.advance_until(lambda: cluster.voting_hosts == ALL_NODES)
    assert cluster.state.origin == INSTALLATION and "/wanted/late" in cluster.state.keys


@CI
@pytest.mark.parametrize("agrees", [True, False])
def test_restore_asks_again_if_the_old_cluster_can_have_run_before_the_script(start, agrees):
    cluster, etcdtui, plan = start()
    etcdtui.run(plan, User().at(step_keys.PODS_STOPPED, StepState.DONE, lambda: switch_on(cluster)))
    cluster.advance_until(lambda: cluster.state)
    cluster.put("/wanted/late")
    switch_off(cluster, etcdtui)
    user = User()
    if not agrees:
        user.answers(step_keys.SCRIPT, UserChoice.STOP)
    finished = etcdtui.resume(plan, user)
    assert "give up the old cluster" in list_phrases(user)
    assert "The old cluster may have run again" in finished.message
    assert (finished.ending is Ending.DONE) == agrees == bool(cluster.state)


@CI
def test_resumed_restore_says_that_it_did_not_watch_meanwhile(start):
    cluster, etcdtui, plan = start("backup")
    etcdtui.run(plan, leave_after(step_keys.API_STARTED))
    run_old_cluster(cluster)
    cluster.hosts[NODE_1].etcd.stall = ""
    switch_off(cluster, etcdtui)
    tasks = " ".join(etcdtui.resume(plan).next_steps)
    assert "If masternode2 and masternode3 were on while this run was interrupted" in tasks


@CI
@pytest.mark.parametrize("seconds_behind", [3600, 400 * 86400])
def test_host_that_has_lost_its_clock_is_kept_from_starting(start, monkeypatch, seconds_behind):
    cluster, etcdtui, plan = start()
    old_cluster, off_at = watch_old_cluster(cluster), cluster.now
    for name in OLD_HOSTS:
        cluster.hosts[name].clock_offset = -seconds_behind

    def read_times(shell, data):
        times = (data.created or off_at - 100 * 86400, data.modified)
        return (int(time + (shell.host.clock_offset if time > off_at else 0)) for time in times)

    monkeypatch.setattr(returning_scripts, "read_times", read_times)
    user = User().at(step_keys.INSTALL_USUAL_POD, StepState.DONE, lambda: switch_on(cluster))
    assert "moved aside before etcd could start" in etcdtui.complete(plan, user).message
    assert not old_cluster


@CI
@pytest.mark.parametrize("stall", ["", "frozen"])
def test_new_members_are_not_taken_for_old_ones_after_their_clocks_jump(start, monkeypatch, stall):
    cluster, etcdtui, plan = start()
    etcdtui.run(plan, leave_after(GUARD_OFF_KEY))
    switch_on(cluster)
    cluster.advance_until(lambda: cluster.voting_hosts == ALL_NODES)
    etcdtui.wait(600)
    new_data = [cluster.hosts[name].data for name in OLD_HOSTS]
    monkeypatch.setattr(returning_scripts, "read_times", lambda shell, data: iter((3600, 7200)))
    cluster.hosts[NODE_1].etcd.stall = stall
    etcdtui.wait(60)
    user = User()
    assert "old cluster" not in etcdtui.resume(plan, user).message + "".join(list_phrases(user))
    assert [cluster.hosts[name].data for name in OLD_HOSTS] == new_data


@CI
@pytest.mark.parametrize("hostname", ["localhost.localdomain", "dhcp-17"])
def test_nobody_is_told_to_power_off_a_member_whose_host_has_another_name(start, hostname):
    cluster, etcdtui, plan = start()
    cluster.hosts[NODE_2].hostname = hostname
    user = User().at(step_keys.API_STARTED, StepState.DONE, lambda: switch_on(cluster, [NODE_2]))
    finished = etcdtui.run(plan, user)
    assert cluster.voting_hosts == [NODE_1, NODE_2] and "Power it off" not in finished.message


@CI
def test_run_waits_for_new_members_on_hosts_whose_login_fails(start):
    cluster, etcdtui, plan = start()
    user = User().at(step_keys.API_STARTED, StepState.DONE, lambda: switch_on(cluster, ssh_fault="login"))
    assert "3/3 members healthy" in etcdtui.complete(plan, user).message


@CI
def test_restored_host_is_to_be_brought_back_before_the_only_working_cluster_is_stopped(start):
    cluster, etcdtui, plan = start()
    etcdtui.complete(plan)
    etcdtui.wait(60)
    cluster.hosts[NODE_1].power_off()
    switch_on(cluster)
    etcdtui.wait(600)
    first, *others = (step.message for step in assess_cluster(diagnose_members(etcdtui.monitor)).next_steps)
    assert (
        first.startswith("Bring back etcd on masternode1, which has the restored data.")
        and first not in others
    )


@CI
def test_container_that_waits_to_be_added_is_not_stopped_and_keeps_its_manifest(start):
    cluster, etcdtui, plan = start()
    etcdtui.run(plan, leave_after(step_keys.API_STARTED))
    cluster.operators.cannot_list_members = True  # it adds nobody meanwhile
    switch_on(cluster)
    cluster.advance_until(lambda: all(cluster.hosts[name].etcd.awaits_member for name in OLD_HOSTS))
    cluster.changes.clear()
    user = User().at(
        GUARD_OFF_KEY, StepState.DONE, lambda: setattr(cluster.operators, "cannot_list_members", 0)
    )
    assert etcdtui.resume(plan, user).ending is Ending.DONE
    assert cluster.voting_hosts == ALL_NODES
    assert {change[1] for change in cluster.changes if change[0] in OLD_HOSTS} == {"set aside"}


@CI
def test_members_that_joined_while_the_run_was_interrupted_keep_their_new_data(start):
    cluster, etcdtui, plan = start()
    etcdtui.run(plan, leave_after(GUARD_OFF_KEY))
    switch_on(cluster)
    cluster.advance_until(lambda: cluster.voting_hosts == ALL_NODES)
    new_data = [cluster.hosts[name].data for name in OLD_HOSTS]
    finished = etcdtui.resume(plan)
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "")
    assert [cluster.hosts[name].data for name in OLD_HOSTS] == new_data


@CI
def test_old_cluster_that_starts_before_ssh_answers_is_stopped_and_reported(start, simulate):
    cluster, etcdtui, plan = start()

    def boot_without_ssh():
        switch_on(cluster, ssh_fault="silent")
        cluster.advance(18)  # so that their etcd starts in the middle of the survivor's restart
        cluster.observers.append(open_ssh_after_a_write)

    def open_ssh_after_a_write():
        if cluster.state and cluster.state.origin == INSTALLATION and cluster.hosts[NODE_2].ssh_fault:
            cluster.hosts[NODE_2].ssh_fault = cluster.hosts[NODE_3].ssh_fault = ""
            cluster.etcd.quorum.put("/wanted/late", "x")

    finished = etcdtui.complete(
        plan, User().at(step_keys.INSTALL_USUAL_POD, StepState.RUNNING, boot_without_ssh)
    )
    assert cluster.voting_hosts == ALL_NODES and "/wanted/late" not in cluster.state.keys
    assert "again on masternode2 and masternode3" in finished.message
    assert "lacks whatever it accepted, which is up to about" in finished.message
    _, colleague = simulate.start_on(cluster)
    (entry,) = list_run_entries((), read_finished_runs(colleague.monitor), cluster.now)
    assert any("The old cluster" in note.text and note.severity is Severity.WARNING for note in entry.details)


@CI
@pytest.mark.parametrize("ssh_fault", ["login", "refused"])
def test_host_whose_login_fails_is_named_at_once(start, ssh_fault):
    cluster, etcdtui, plan = start()
    user = User().at(step_keys.SCRIPT, StepState.DONE, lambda: switch_on(cluster, [NODE_2], ssh_fault))
    finished = etcdtui.run(plan, user)
    assert "masternode2 is on, and may start its old etcd" in list_notices(user)[0]
    assert "masternode2" in finished.message


@pytest.mark.parametrize("source", ["survivor", pytest.param("backup", marks=CI)])
def test_status_names_the_old_cluster_and_advises_nothing_against_the_restored_member(start, source):
    cluster, etcdtui, plan = start(source)
    etcdtui.complete(plan)
    run_old_cluster(cluster)
    output = run_command(cluster, etcdtui.directory, "status --json")
    status = json.loads(output.stdout)
    assert "old-cluster-runs" in {finding["code"] for finding in status["findings"]}
    assert "Quorum holds" not in output.stdout
    assert "Only then power off masternode2 and masternode3" in json.dumps(status["next_steps"][0])
    assert not {step["action"] for step in status["next_steps"]} & {"replace", "repair", "restore"}


@CI
@pytest.mark.parametrize(("agrees", "ssh_fault"), [(True, ""), (False, ""), (True, "unknown key")])
def test_old_cluster_that_ran_while_the_run_was_interrupted_is_stopped_only_on_request(
    start, agrees, ssh_fault
):
    cluster, etcdtui, plan = start("backup")
    etcdtui.run(plan, leave_after(step_keys.API_STARTED))
    run_old_cluster(cluster)
    cluster.hosts[NODE_1].etcd.stall = ""
    etcdtui.wait(120)
    assert find_finding(etcdtui, FindingCode.OLD_CLUSTER_RUNS).step.message.startswith("Power off")
    for name in OLD_HOSTS:
        cluster.hosts[name].ssh_fault = ssh_fault
    etcdtui.wait(30)
    user = User()
    if not agrees:
        user.answers(step_keys.FORMER_NODES, UserChoice.STOP)
    finished = etcdtui.resume(plan, user)
    assert "give up the old cluster" in list_phrases(user)
    assert "The old cluster" in finished.message
    if agrees:
        assert finished.ending is Ending.DONE and cluster.voting_hosts == ALL_NODES
    else:
        assert all(cluster.hosts[name].data.state.origin == INSTALLATION for name in OLD_HOSTS)
        assert any(quorum.state.origin == INSTALLATION for quorum in cluster.etcd.quorums)


@CI
def test_undo_watches_its_own_hosts_that_are_off(simulate):
    cluster, etcdtui = simulate(back_up, release="4.19", delays=SHORT_DELAYS)
    restore = etcdtui.plan_restore()
    etcdtui.complete(restore)
    cluster.hosts[NODE_3].power_off()
    restored_data = cluster.hosts[NODE_3].data
    etcdtui.wait(60)
    undo = plan_undo(etcdtui, restore)
    user = User().at(step_keys.SCRIPT, StepState.DONE, lambda: switch_on(cluster, [NODE_3]))
    assert "masternode3 came back" in etcdtui.complete(undo, user).message
    assert cluster.voting_hosts == ALL_NODES and cluster.hosts[NODE_3].files[DATA] is not restored_data


def test_finding_stays_for_a_colleague_until_both_hosts_are_members_by_its_advice(start, simulate):
    cluster, etcdtui, plan = start()
    etcdtui.complete(plan)
    _, colleague = simulate.start_on(cluster)
    finding = find_finding(colleague, FindingCode.OLD_DATA_OFF)
    assert finding.severity is Severity.WARNING and "switch on one, and the next only" in finding.next_step
    switch_on(cluster, [NODE_2])
    cluster.advance_until(lambda: cluster.voting_hosts == [NODE_1, NODE_2] and cluster.operators.rollout)
    colleague.wait(600)
    assert find_finding(colleague, FindingCode.OLD_DATA_OFF).summary.startswith(
        "masternode3 may still have old"
    )
    switch_on(cluster, [NODE_3])
    cluster.advance_until(lambda: cluster.voting_hosts == ALL_NODES)
    colleague.wait(60)
    assert find_finding(colleague, FindingCode.OLD_DATA_OFF) is None


@CI
def test_finding_on_an_earlier_release_says_to_keep_the_hosts_off_also_without_ssh(start, simulate):
    cluster, etcdtui, plan = start(release="4.16")
    etcdtui.complete(plan)
    _, colleague = simulate.start_on(cluster, ssh=False)
    assert find_finding(colleague, FindingCode.OLD_DATA_OFF).next_step == "Keep them off, and replace them."


@CI
def test_unstarted_learner_without_a_manifest_is_diagnosed_during_the_run(start):
    cluster, etcdtui, plan = start()
    etcdtui.run(plan, leave_after(step_keys.MEMBERS_JOINED))
    hosts = [cluster.hosts[name] for name in OLD_HOSTS]
    cluster.advance_until(
        lambda: cluster.state and (cluster.operators.rollout.target or [""])[0] in OLD_HOSTS
    )
    switch_on(cluster)
    # As a user might, just before the operator adds the member
    learner = next(host for host in hosts if host.name != cluster.operators.rollout.target[0])
    learner.files.move(MANIFESTS["etcd"], "/root/etcd-pod.yaml")
    cluster.etcd.quorum.add_member(cluster.etcd.make_member_id(), learner.peer_url, learner=True)
    etcdtui.wait(600)
    step = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]
    assert step.node == learner.name and "put etcd-pod.yaml back" in step.message

    def names_cure(event):
        return "put etcd-pod.yaml back" in getattr(event, "awaiting", "")

    user = User().when(names_cure, lambda: learner.files.move("/root/etcd-pod.yaml", MANIFESTS["etcd"]))
    assert etcdtui.resume(plan, user).ending is Ending.DONE and cluster.voting_hosts == ALL_NODES
