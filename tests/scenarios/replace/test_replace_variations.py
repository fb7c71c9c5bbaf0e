"""Replacements in clusters that differ from the usual one, and what their waits show."""

from contextlib import ExitStack

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.degraded_conditions import RESTART_OPERATOR_COMMAND
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.jobs.job_follower import CommandOutcome, describe_command_failure
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.replace.steps.csr_steps import list_expected_nodes
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.search.advice.manual_steps import take_manual_step
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import CRASH_LINES, inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.support.procedures.replacements import (
    CRASHING,
    GONE,
    OFF,
    REQUEST,
    assert_complete,
    assert_replaced,
    get_refusal,
    list_phrases,
    lose_two_of_five,
    make_user,
    planned,
)

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def read_first_step(etcdtui):
    return assess_cluster(diagnose_members(etcdtui.monitor)).next_steps[0]


def lose_two_nodes(cluster, etcdtui):
    for name in (NODE_2, NODE_3):
        cluster.remove_member(name)
        cluster.hosts[name].power_off()
    etcdtui.wait(300)


@pytest.mark.parametrize("is_node_gone", [pytest.param(False, marks=CI), pytest.param(True, marks=ALL)])
def test_machine_set_replaces_two_lost_nodes_in_one_run(simulate, is_node_gone):
    cluster, etcdtui = simulate(lose_two_nodes, machines="set", delays=SHORT_DELAYS)
    if is_node_gone:
        cluster.delete_object(NODES, NODE_2)
    etcdtui.wait(10)
    plan, user = etcdtui.plan(ReplaceRequest(node=NODE_3)), make_user()
    etcdtui.run(plan, user.kill_at("machine old", StepState.DONE))
    resuming_user = make_user()
    assert etcdtui.resume(plan, resuming_user).ending is Ending.DONE
    assert list_phrases(user) == [OUTAGE_PHRASE, "prod-master-2", "prod-master-1"]
    assert list_phrases(resuming_user) == ["prod-master-1"]
    assert len({step.title for step in plan.steps}) == len(plan.steps)
    assert any("prod-master-1 is being deleted" in text for text in resuming_user.awaited)
    assert_complete(cluster)


@ALL
def test_machine_set_replaces_two_of_five_members(simulate):
    cluster, etcdtui = simulate(lose_two_of_five, size=5, machines="set", delays=SHORT_DELAYS)
    etcdtui.complete(etcdtui.prepared, make_user())
    assert_replaced(cluster, etcdtui, ("a4", "a5"), 5)


@ALL
def test_machine_set_replaces_a_failed_member_together_with_a_node_that_has_none(simulate):
    cluster, etcdtui = simulate(size=5, machines="set", delays=SHORT_DELAYS)
    inject(cluster, GONE, NODE_2, NODE_3)
    cluster.remove_member(NODE_2)
    etcdtui.wait(120)
    etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    assert_replaced(cluster, etcdtui, size=5)


@CI
def test_wait_for_a_machine_set_shows_its_error_and_what_cures_it(simulate):
    cluster, etcdtui = simulate(planned(GONE), machines="set", delays=SHORT_DELAYS)
    user = make_user().answers("host", UserChoice.WAIT)
    user.at("remove", StepState.DONE, lambda: cluster.store.delete(NODES, NODE_2))  # the first error stays
    etcdtui.run(etcdtui.prepared, user)
    first, last = (question.message for question in user.questions if question.step == "host")
    assert f"Restart the kubelet on {NODE_2}" in first and "oc delete" not in first
    assert f'failed to get Node "{NODE_2}"' in last


@pytest.mark.parametrize("machines", [pytest.param("set", marks=CI), pytest.param("api", marks=ALL)])
def test_address_claim_is_announced_and_the_run_continues_once_it_is_bound(simulate, machines):
    cluster, etcdtui = simulate(planned(GONE), machines=machines, static_addresses=True, delays=SHORT_DELAYS)
    plan, user = etcdtui.prepared, make_user()
    assert "IPAddressClaim" in dict(plan.summary)["Address"]
    etcdtui.run(plan, user)
    claim = f"{cluster.machines.list_masters()[-1]['metadata']['name']}-claim-0-0"
    assert "Waiting on 1 IP address claims" in user.questions[-1].message
    assert f"ipaddressclaim {claim}" in user.questions[-1].message
    cluster.machines.bind_address_claims()
    etcdtui.wait(40)
    assert etcdtui.resume(plan, make_user()).ending is Ending.DONE
    assert_complete(cluster)


@CI
def test_status_says_to_bind_the_address_claim_of_a_new_machine(simulate):
    cluster, etcdtui = simulate(machines="set", static_addresses=True, delays=SHORT_DELAYS)
    cluster.delete_object(MACHINES, "prod-master-2")
    etcdtui.wait(300)
    step = read_first_step(etcdtui)
    assert step.kind is NextStepKind.MANUAL and "-claim-0-0" in step.message


def test_unstarted_member_with_an_ipv6_address_can_be_removed(simulate):
    cluster, etcdtui = simulate(ipv6=True, delays=SHORT_DELAYS)
    cluster.etcd.quorum.add_member(0xB1, cluster.naming.make_url(90, 2380), learner=True)
    etcdtui.wait(30)
    assert etcdtui.plan(ReplaceRequest(0xB1)).action == "Remove"


@CI
def test_rebuilt_host_may_request_a_certificate_for_its_ipv6_address(simulate):
    cluster, etcdtui = simulate(planned(GONE), ipv6=True, machines="none", delays=SHORT_DELAYS)
    cluster.delete_object(NODES, NODE_3)
    expected = list_expected_nodes(etcdtui.prepared.decision.members[0], etcdtui.monitor.get_api_client())
    assert expected == {NODE_3: {cluster.hosts[NODE_3].address}}


@CI
def test_no_old_name_may_request_a_certificate_before_the_set_has_created_a_machine(simulate):
    cluster, etcdtui = simulate(lose_two_nodes, machines="set", delays=SHORT_DELAYS)
    decision = etcdtui.plan(ReplaceRequest(node=NODE_3)).decision.members[0]
    cluster.delete_object(MACHINES, "prod-master-1")
    assert list_expected_nodes(decision, etcdtui.monitor.get_api_client()) == {}


@CI
@pytest.mark.parametrize("phase", ["Running", "Failed"])
def test_running_host_of_another_lost_node_is_spared_unless_its_machine_has_failed(simulate, phase):
    cluster, etcdtui = simulate(lose_two_nodes, machines="set", delays=SHORT_DELAYS)
    cluster.hosts[NODE_2].power_on()
    cluster.hosts[NODE_2].kubelet = "inactive"
    etcdtui.wait(60)
    cluster.store.patch(MACHINES, "prod-master-1", {"status": {"phase": phase}})
    etcdtui.monitor.refresh_view(10)
    with ExitStack() if phase == "Failed" else pytest.raises(NotAllowed, match="its host is running"):
        assert len(etcdtui.plan(ReplaceRequest(node=NODE_3)).decision.members) == 2


@CI
def test_crash_loop_of_the_new_member_is_shown_and_asked_about(simulate):
    cluster, etcdtui = simulate(planned(CRASHING))
    host, line, user = cluster.hosts[NODE_3], CRASH_LINES[Cause.PORT_TAKEN], make_user()
    user.at("redeploy", StepState.DONE, lambda: setattr(host, "start_script_error", line))
    etcdtui.run(etcdtui.prepared, user)
    assert user.questions[-1].step == "scale" and line in user.questions[-1].message
    assert host.etcd.attempt <= 3
    assert any(
        line in problem.summary for problem in assess_cluster(diagnose_members(etcdtui.monitor)).problems
    )


@CI
def test_first_rollout_is_asked_about_if_somebody_else_has_removed_the_member(simulate):
    cluster, etcdtui = simulate(planned(CRASHING), delays=SHORT_DELAYS)
    cluster.remove_member(NODE_3)
    user = make_user()
    etcdtui.complete(etcdtui.prepared, user)
    assert [question.step for question in user.questions if question.step not in ("take", "backup")] == [
        "secrets"
    ]


@CI
def test_wait_for_a_host_whose_node_was_deleted_ends_with_a_restart_of_its_kubelet(simulate):
    cluster, etcdtui = simulate(machines="none", delays=SHORT_DELAYS)
    certificates = set(cluster.hosts[NODE_3].kubelet_certificates)
    cluster.remove_member(NODE_3)
    cluster.delete_object(NODES, NODE_3)
    cluster.build_host(3).kubelet_certificates = certificates
    cluster.advance_until(lambda: cluster.store.find(NODES, NODE_3))
    cluster.delete_object(NODES, NODE_3)
    etcdtui.wait(300)
    assert read_first_step(etcdtui).kind is NextStepKind.WAIT
    etcdtui.wait(1900)
    step = read_first_step(etcdtui)
    assert (step.command, step.host) == ("sudo systemctl restart kubelet", NODE_3)


def fail_member(cluster):
    inject(cluster, CRASHING, NODE_3)


def remove_node(cluster):
    cluster.remove_member(NODE_3)
    cluster.hosts[NODE_3].power_off()
    cluster.delete_object(NODES, NODE_3)


def reach_learner(cluster):
    def run_operator_until_added():
        cluster.has_operator = len(cluster.state.members) < 5 if cluster.state else True

    cluster.observers.append(run_operator_until_added)
    cluster.build_host(5).kubelet_certificates = set(cluster.hosts[NODE_2].kubelet_certificates)
    cluster.advance_until(lambda: any(m.learner and m.started for m in cluster.last_agreed_state.members))


@ALL
@pytest.mark.parametrize(
    ("arrange", "seconds"), [(fail_member, 500), (remove_node, 3700), (reach_learner, 700)]
)
def test_wait_for_an_operator_that_has_stopped_is_overdue_for_a_new_status(simulate, arrange, seconds):
    cluster, etcdtui = simulate(size=4, installed_size=3, machines="none")
    cluster.has_operator = False
    arrange(cluster)
    etcdtui.wait(30)
    assert read_first_step(etcdtui).kind is NextStepKind.WAIT
    cluster.advance(seconds)
    _, just_started = simulate.start_on(cluster)
    just_started.wait(20)
    step = read_first_step(just_started)
    assert step.kind is NextStepKind.MANUAL and RESTART_OPERATOR_COMMAND in step.message


@ALL
def test_joint_plan_is_refused_while_the_other_lost_nodes_host_answers(simulate):
    cluster, etcdtui = simulate(size=5, machines="set", delays=SHORT_DELAYS)
    inject(cluster, GONE, NODE_3)
    cluster.remove_member(NODE_2)
    cluster.store.delete(NODES, NODE_2)
    etcdtui.wait(120)
    assert "its host is running" in get_refusal(etcdtui, REQUEST).message


@ALL
def test_machine_set_that_a_deleted_node_blocks_is_a_finding_whose_step_cures_it(simulate):
    cluster, etcdtui = simulate(size=5, machines="set", delays=SHORT_DELAYS)
    for name in (NODE_2, NODE_3):
        cluster.remove_member(name)
        cluster.hosts[name].power_off()
        cluster.delete_object(NODES, name)
    cluster.delete_object(MACHINES, "prod-master-2")
    findings = assess_cluster(etcdtui.wait(900)).findings
    (finding,) = (finding for finding in findings if finding.code == "machine-set-stuck")
    assert f'Node "{NODE_2}" not found' in finding.evidence_text
    assert take_manual_step(cluster, finding.step)
    assert "machine-set-stuck" not in [other.code for other in assess_cluster(etcdtui.wait(900)).findings]


@CI
def test_ready_node_with_a_failing_disk_gets_a_new_host_once_it_is_powered_off(simulate):
    cluster, etcdtui = simulate(delays=SHORT_DELAYS)
    inject(cluster, "file system", NODE_3)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    assert "power the host off" in plan.warning
    failure = CommandOutcome(1, "mv: cannot move 'member': Input/output error")
    assert "Power the host off" in describe_command_failure(plan.get_step("aside"), failure)
    etcdtui.run(plan, make_user().leave_at("stop", StepState.DONE))
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "the disk has failed")
    inject(cluster, OFF, NODE_3)
    etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    assert_complete(cluster)
    assert NODE_3 not in cluster.voting_hosts
