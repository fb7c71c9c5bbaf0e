"""A container exits while a step waits for its pod or its member."""

from functools import partial

import pytest

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.pod_watch import PodWatch
from etcdtui.procedures.registry import load_builder
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.states import StepState, UserChoice
from tests.sim import pod_scripts
from tests.sim.api_pods import LAST_LINES
from tests.sim.cluster import NODE_1, NODE_2
from tests.sim.program import Etcdtui
from tests.sim.user import User
from tests.support.procedures.precheck_scenarios import SIMULATED_SCENARIOS
from tests.support.restore.simulated import ALL_NODES, back_up, leave_after, lose_quorum

CI = pytest.mark.tier("ci")
LINE = "/bin/sh: line 9: uuidgen: command not found"


def crash_api_servers(cluster):
    for host in cluster.hosts.values():
        host.api_fault = "crash"


@pytest.mark.parametrize(
    "scenario", [pytest.param(s, id=s.name, marks=pytest.mark.tier(s.tier)) for s in SIMULATED_SCENARIOS]
)
def test_every_wait_for_a_pod_or_a_member_shows_the_last_line_of_an_exit(simulate, scenario):
    cluster, etcdtui, plan = scenario.start(simulate)
    plan = load_builder(plan.kind)(plan.id, plan.cluster, plan.decision)  # a wait has state
    crash_api_servers(cluster)
    for host in cluster.hosts.values():
        host.start_script_error = LINE
        host.end_etcd(1, LINE)
    etcdtui.wait(40)  # the next run has failed too
    cluster.get_host(1).is_installer_running = True
    context = RunContext(etcdtui.monitor, history := RunHistory())
    for step in plan.steps:
        history.get_step(step.key).reached_at = cluster.now
        if step.goal and step.goal.needs_pod:
            check = step.goal.check
            if step.key == "returned members":  # no host has come back, so its own check passes
                check = PodWatch(lambda context: CheckResult(False, ""), check.watched)
            reason = evaluate_check(check, context).reason
            assert LINE in reason or LAST_LINES["crash"] in reason, f"{step.key}: {reason}"


def assess(etcdtui):
    etcdtui.wait(5)
    return assess_cluster(diagnose_members(etcdtui.monitor))


@pytest.mark.parametrize(
    "make_plan", [Etcdtui.plan_restore, pytest.param(Etcdtui.plan_quorum_restore, marks=CI)]
)
def test_first_exit_of_the_restore_pod_is_asked_about_and_the_run_goes_on_after_its_cure(simulate, make_plan):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    host, attempts = cluster.hosts[NODE_1], []
    host.start_script_error = f"\x1b[31m{LINE}\x07"

    def cure():
        attempts.append(host.etcd.attempt)
        host.start_script_error = ""

    user = leave_after(step_keys.ETCD_STARTED).answers(step_keys.ETCD_STARTED, None)
    etcdtui.run(make_plan(etcdtui, host=NODE_1), user.at(step_keys.ETCD_STARTED, StepState.FAILED, cure))
    question = user.questions[-1].message
    assert question.startswith(f"etcd on {NODE_1} exited with code 1: “{LINE}") and question.isprintable()
    assert attempts[0] <= 1 and cluster.voting_hosts == [NODE_1]


def test_colleague_is_told_to_fix_the_crashing_restore_pod_and_not_to_wait(simulate):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    _, colleague = simulate.start_on(cluster)
    cluster.hosts[NODE_1].start_script_error = LINE
    user = User().answers(step_keys.ETCD_STARTED, None)
    user.program, user.run = etcdtui, etcdtui.operations.run(etcdtui.plan_restore(host=NODE_1), user)
    cluster.advance_until(lambda: cluster.hosts[NODE_1].etcd.last_line == LINE)
    assessment = assess(colleague)
    step, *others = assessment.next_steps
    assert (step.kind, step.host, step.fallback.kind) == (NextStepKind.MANUAL, NODE_1, NextStepKind.RESUME)
    assert LINE in step.message and not [other for other in others if other.kind is NextStepKind.WAIT]
    assert f"The restore pod on {NODE_1} has crashed." in [finding.summary for finding in assessment.findings]


@CI
def test_restore_pod_that_cannot_start_a_second_time_leads_to_the_undo(simulate):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), leave_after(step_keys.ETCD_STARTED))
    cluster.hosts[NODE_1].end_etcd(2, "fatal error: runtime: out of memory")
    cluster.advance(120)
    assert assess(etcdtui).next_steps[0].kind is NextStepKind.UNDO


@CI
def test_crash_of_the_former_pod_is_not_taken_for_that_of_the_restore_pod(simulate):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    host = cluster.hosts[NODE_1]
    host.data.damage, host.kubelet_waits_until = "walpb: crc mismatch", cluster.now + 3600
    cluster.advance(60)
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), leave_after(step_keys.SCRIPT))
    assessment = assess(etcdtui)
    assert assessment.view.probes[0xA1].own_host.latest_container.exit_code == 2
    assert assessment.next_steps[0].kind is NextStepKind.RESUME


@CI
def test_wait_for_free_ports_is_named_in_the_second_outage(simulate):
    _, etcdtui = simulate(lose_quorum, release="4.19")
    etcdtui.run(etcdtui.plan_quorum_restore(host=NODE_1), user := leave_after("usual etcd"))
    waits = [event for event in user.events if getattr(event, "awaiting", "") and event.step == "usual etcd"]
    assert any("waiting for its ports" in event.awaiting for event in waits)


@pytest.mark.parametrize("release", ["4.19", pytest.param("4.16", marks=CI)])
def test_api_server_that_crashes_beside_the_restored_etcd_is_asked_about(simulate, release):
    cluster, etcdtui = simulate(lose_quorum, release=release)
    user = User().at(step_keys.SCRIPT, StepState.DONE, lambda: crash_api_servers(cluster))
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user)
    question = user.questions[-1]
    assert question.step == step_keys.API_STARTED and LAST_LINES["crash"] in question.message
    assert UserChoice.WAIT in question.choices


@CI
@pytest.mark.parametrize(
    "line",
    [
        "could not find local cluster id: open /var/lib/etcd/revision.json: no such file or directory",
        "the member has been permanently removed from the cluster",
        '      member "https://192.0.2.1:2380" not found in member list, check operator logs\n'
        "#### sleeping...\ntimed out",
    ],
    ids=["no revision.json", "removed", "not added"],
)
@pytest.mark.parametrize("source", ["host", "API"])
def test_usual_exits_of_a_joining_etcd_are_shown_and_stop_no_run(simulate, line, source):
    cluster, etcdtui = simulate(back_up, release="4.19")
    host = cluster.hosts[NODE_2]

    def exit_five_times():
        host.start_script_error = line if host.data is None and host.etcd.attempt < 5 else ""

    def hide_runtime():
        cluster.command_failures["etcdtui-pod-state"] = "failed"

    cluster.observers.append(exit_five_times)
    user = User().at(step_keys.API_STARTED, StepState.DONE, hide_runtime) if source == "API" else User()
    etcdtui.complete(etcdtui.plan_restore(host=NODE_1), user)
    assert cluster.voting_hosts == ALL_NODES
    exits = [text for text in user.awaited if f"etcd on {NODE_2} exited" in text]
    assert exits and all("That is usual" in text for text in exits)


@CI
def test_restore_pod_that_runs_again_after_its_cure_leads_to_no_undo(simulate):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    host = cluster.hosts[NODE_1]
    host.start_script_error = LINE
    etcdtui.run(etcdtui.plan_restore(host=NODE_1))
    host.start_script_error = ""
    cluster.advance_until(lambda: host.is_etcd_answering)
    host.etcd.ignores_clients = True  # as while it loads a large database
    etcdtui.wait(20)
    step = assess(etcdtui).next_steps[0]
    assert step.kind is NextStepKind.MANUAL and "It has been started again." in step.message


@CI
def test_resumed_run_does_not_fail_on_the_exit_that_has_been_cured(simulate):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    host, plan = cluster.hosts[NODE_1], etcdtui.plan_quorum_restore(host=NODE_1)
    break_pod = partial(setattr, host, "start_script_error", LINE)
    etcdtui.run(plan, User().at(step_keys.STOP_API_SERVERS_AGAIN, StepState.DONE, break_pod))
    host.start_script_error = ""
    cluster.advance_until(lambda: host.is_etcd_running)
    etcdtui.resume(plan, user := leave_after("usual etcd"))
    assert StepState.FAILED not in {q.state for q in user.questions} and cluster.voting_hosts == [NODE_1]


@CI
def test_stopped_container_whose_exit_code_is_not_read_is_no_failure(simulate, monkeypatch):
    cluster, etcdtui = simulate(lose_quorum, release="4.19")
    monkeypatch.setattr(pod_scripts, "format_container", lambda _, run, *rest: [f"container {run.id}"])
    user = leave_after("usual etcd").at(
        "usual etcd", StepState.VERIFYING, lambda: cluster.hosts[NODE_1].end_etcd(143)
    )
    etcdtui.run(etcdtui.plan_quorum_restore(host=NODE_1), user)
    assert cluster.voting_hosts == [NODE_1] and "usual etcd" not in {q.step for q in user.questions}


@CI
def test_usual_exits_whose_log_is_not_read_do_not_stop_the_run(simulate, monkeypatch):
    cluster, etcdtui = simulate(back_up, release="4.19")
    host, format_container = cluster.hosts[NODE_2], pod_scripts.format_container

    def fail_five_times():
        is_early = host.data is None and host.etcd.attempt < 5
        host.start_script_error = "could not find local cluster id" if is_early else ""

    def omit_log(*args):
        return [*(line for line in format_container(*args) if not line.startswith("log")), "logged 124"]

    cluster.observers.append(fail_five_times)
    monkeypatch.setattr(pod_scripts, "format_container", omit_log)
    etcdtui.complete(etcdtui.plan_restore(host=NODE_1))
