"""An update of the nodes does not reboot one of the last two voters during a replacement."""

from dataclasses import replace

import pytest

from etcdtui.errors import Forbidden, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.pool_updates import format_pause_command
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject, lose_node_in_update
from tests.support.procedures.replacements import (
    OFF,
    REQUEST,
    distort_views,
    list_cluster_changes,
    list_keys,
    list_phrases,
    list_written,
    make_user,
    planned,
    watch_quorum,
)

CI = pytest.mark.tier("ci")
PAUSE, RESUME = (format_pause_command("master", paused=paused) for paused in (True, False))


def lose_first_node_of_update(cluster, etcdtui):
    lose_node_in_update(cluster, NODE_3)
    etcdtui.wait(300)
    return etcdtui.plan(REQUEST)


def assess(etcdtui, seconds=10):
    etcdtui.wait(seconds)
    return assess_cluster(diagnose_members(etcdtui.monitor))


def find_finding(assessment, code):
    return next((finding for finding in assessment.findings if finding.code is code), None)


@CI
def test_pool_is_paused_before_the_removal_and_resumed_at_the_end(simulate):
    cluster, etcdtui = simulate(lose_first_node_of_update)
    outage, states = watch_quorum(cluster), []
    user = make_user().at("remove", StepState.RUNNING, lambda: states.append(cluster.is_pool_paused))
    finished = etcdtui.complete(etcdtui.prepared, user)
    assert states == [True]
    assert not cluster.is_pool_paused and etcdtui.prepared.outage is None
    assert any("has finished its update" in task.message for task in finished.tasks)
    cluster.advance_until(lambda: cluster.machine_config.is_updated)
    assert not outage


def lose_node_without_update(cluster, etcdtui):
    cluster.machine_config.create_pool()
    inject(cluster, OFF, NODE_3)
    etcdtui.wait(200)
    return etcdtui.plan(REQUEST)


def read_pool(etcdtui):
    (pool,) = etcdtui.wait(10).platform.pools
    return pool.paused, bool(pool.pause_mark)


def stop_before_removal(etcdtui):
    user = make_user()
    return etcdtui.run(etcdtui.prepared, user.at("right one", StepState.DONE, lambda: user.run.cancel()))


def test_stop_before_the_removal_resumes_the_pool_and_ends_the_run(simulate):
    cluster, etcdtui = simulate(lose_node_without_update)
    finished = stop_before_removal(etcdtui)
    assert len(list_cluster_changes(cluster)) == 2 and read_pool(etcdtui) == (False, False)
    assert finished.ending is Ending.CANCELLED and not etcdtui.operations.list_interrupted_runs()


@CI
def test_stop_before_the_removal_leaves_the_run_open_while_an_update_is_waiting(simulate):
    _, etcdtui = simulate(lose_first_node_of_update)
    finished = stop_before_removal(etcdtui)
    assert finished.ending is Ending.STOPPED and read_pool(etcdtui) == (True, True)


@CI
@pytest.mark.parametrize("is_update_waiting", [False, True])
def test_abandoning_after_the_removal_leaves_the_pause_to_the_next_replacement(simulate, is_update_waiting):
    cluster, etcdtui = simulate(lose_node_without_update)
    outage = watch_quorum(cluster)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("old node", StepState.DONE))
    if is_update_waiting:
        cluster.start_pool_update()
    assert read_pool(etcdtui) == (True, True)
    etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "It takes too long.")
    assert read_pool(etcdtui) == (True, True)
    _, colleague = simulate.start_on(cluster)
    colleague.wait(10)
    with pytest.raises(NotAllowed, match=f"no known node {NODE_3}") as refusal:
        colleague.plan(ReplaceRequest(node=NODE_3))
    assert refusal.value.hint.endswith(f"{NODE_2}. Run :replace to add a node.")
    colleague.complete(colleague.plan(ReplaceRequest()), make_user())
    assert read_pool(colleague) == (False, False) and not outage


@CI
def test_successor_is_not_added_while_the_login_may_not_read_the_nodes(simulate):
    cluster, etcdtui = simulate(lose_node_without_update)
    problem = SourceFailure(Fault.PERMISSION, "nodes is forbidden")
    unread = {ApiPart.NODES: Unknown.from_problem("the nodes", problem)}

    def hide_nodes(view):
        return replace(view, api=replace(view.api, value=view.api.value.without_parts(unread)))

    user = make_user().at("secrets", StepState.DONE, lambda: distort_views(etcdtui, hide_nodes))
    finished = etcdtui.run(etcdtui.prepared, user)
    assert finished.ending is Ending.STOPPED and "Log in as a user with that permission." in finished.message
    assert NODE_3 not in cluster.voting_hosts and not list_written(cluster, "put")


@CI
def test_abandoning_before_the_removal_resumes_the_pool(simulate):
    _, etcdtui = simulate(lose_node_without_update)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("pause pool", StepState.DONE))
    etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "The host may come back.")
    assert read_pool(etcdtui) == (False, False)
    entries = etcdtui.journal.read_run(etcdtui.prepared.id).entries
    assert [entry.facts["pool"] for entry in entries if entry.kind == "releasing"] == ["master"]


@CI
def test_pause_under_the_mark_of_an_earlier_run_ends_only_with_consent(simulate):
    cluster, etcdtui = simulate(lose_node_without_update)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("old node", StepState.DONE))
    etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "It takes too long.")
    for paused in (False, True):
        cluster.set_pool_paused(paused=paused)
        etcdtui.wait(10)
    user = make_user().answers("resume pool", UserChoice.NO)
    assert etcdtui.run(etcdtui.plan(ReplaceRequest(node=NODE_3)), user).ending is Ending.DONE
    assert cluster.is_pool_paused


@CI
def test_abandoning_leaves_the_pause_of_somebody_else(simulate):
    cluster, etcdtui = simulate(lose_node_without_update)
    cluster.set_pool_paused(paused=True)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("old node", StepState.DONE))
    etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "It takes too long.")
    assert read_pool(etcdtui) == (True, False)


@CI
@pytest.mark.parametrize("fault", [OFF, "wal", ""], ids=["new host", "in place", "exchange"])
def test_update_that_starts_during_the_run_waits_for_its_end(simulate, fault):
    cluster, etcdtui = simulate()
    cluster.machine_config.create_pool()
    if fault:
        inject(cluster, fault, NODE_3)
    etcdtui.wait(200)
    outage, events = watch_quorum(cluster), []
    user = make_user().at("pause pool", StepState.DONE, cluster.start_pool_update)
    user.at("hash", StepState.DONE, lambda: events.extend(cluster.machine_config.events))
    etcdtui.complete(etcdtui.plan(replace(REQUEST, exchange=not fault)), user)
    cluster.advance_until(lambda: cluster.machine_config.is_updated)
    assert not events and not outage


@CI
def test_login_that_may_not_pause_the_pool_is_refused_before_any_change(simulate):
    cluster, etcdtui = simulate(lose_node_without_update)
    cluster.api.errors["patch", "machineconfigpools"] = Forbidden("This login may not patch the pools.")
    with pytest.raises(NotAllowed, match="patch machineconfigpools"):
        etcdtui.plan(REQUEST)


@CI
def test_cluster_without_a_pool_is_replaced_although_the_pools_were_not_read(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.api.errors["list", "machineconfigpools"] = Forbidden("This login may not list the pools.")
    etcdtui.wait(10)
    plan = etcdtui.plan(REQUEST)
    assert "pause pool" in list_keys(plan)
    etcdtui.complete(plan, make_user())


@CI
def test_learner_that_the_operator_does_not_promote_is_promoted_before_a_voter_restarts(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    outage, cluster.operators.is_promotion_delayed = watch_quorum(cluster), True
    finished = etcdtui.complete(etcdtui.prepared, make_user())
    assert not outage and "etcdtui has promoted" in finished.message


@CI
def test_colleague_who_takes_the_run_over_resumes_the_pool(simulate):
    cluster, etcdtui = simulate(lose_first_node_of_update)
    etcdtui.take_backup()
    etcdtui.run(etcdtui.prepared, make_user().kill_at("old node", StepState.DONE))
    cluster.advance(900)
    _, colleague = simulate.start_on(cluster)
    colleague.wait(10)
    operations = colleague.operations
    interruption = operations.take_over(operations.find_foreign_run(), "prod")
    finished = colleague.run(operations.resume(interruption), make_user())
    assert finished.ending is Ending.DONE and not cluster.is_pool_paused


@CI
@pytest.mark.parametrize("when", ["before the plan", "after the plan"])
def test_pause_of_somebody_else_is_left_alone(simulate, when):
    cluster, etcdtui = simulate(lose_first_node_of_update)
    cluster.set_pool_paused(paused=True)
    etcdtui.wait(10)
    finished = etcdtui.complete(etcdtui.plan(REQUEST) if "before" in when else etcdtui.prepared, make_user())
    assert cluster.is_pool_paused and any(RESUME in task.message for task in finished.tasks)


def test_update_that_comes_up_after_the_plan_stops_the_run_and_names_the_pause(simulate):
    cluster, etcdtui = simulate(planned(OFF))
    cluster.start_pool_update()
    etcdtui.wait(30)
    finished = etcdtui.run(etcdtui.prepared, make_user())
    assert (
        finished.code is Refusal.UPDATE_RUNNING
        and PAUSE in finished.message
        and not list_cluster_changes(cluster)
    )


@CI
def test_pause_of_an_abandoned_run_is_a_finding_once_the_cluster_is_complete(simulate):
    cluster, etcdtui = simulate(lose_first_node_of_update)
    etcdtui.run(etcdtui.prepared, make_user().leave_at("scale", StepState.VERIFYING))
    (interruption,) = etcdtui.operations.list_interrupted_runs()
    etcdtui.operations.abandon(interruption, "The operator does the rest.")
    assert find_finding(assess(etcdtui), FindingCode.POOL_PAUSED) is None
    cluster.advance(1500)
    assert RESUME[:-2] in find_finding(assess(etcdtui), FindingCode.POOL_PAUSED).next_step
    cluster.set_pool_paused(paused=False)
    assert find_finding(assess(etcdtui), FindingCode.POOL_PAUSED) is None


@CI
@pytest.mark.parametrize("is_run_open", [True, False])
def test_update_of_one_of_two_voters_is_a_warning_whose_step_comes_first(simulate, is_run_open):
    cluster, etcdtui = simulate(planned(OFF, "secrets"), machines="none")
    if not is_run_open:
        etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "The hardware takes a week.")
    cluster.start_pool_update(first=NODE_2)
    assessment = assess(etcdtui, 30)
    finding = find_finding(assessment, FindingCode.UPDATE_NEEDS_VOTE)
    assert finding.severity is Severity.WARNING and NODE_2 in finding.summary
    assert assessment.next_steps[0].command == PAUSE


@CI
def test_routine_update_of_three_nodes_never_warns_of_an_outage(simulate):
    cluster, etcdtui = simulate()
    cluster.start_pool_update()
    etcdtui.wait(10)
    while not cluster.machine_config.is_updated:
        assert find_finding(assess(etcdtui, 15), FindingCode.UPDATE_NEEDS_VOTE) is None


@CI
def test_drain_that_only_the_lost_node_holds_back_is_announced_and_needs_the_phrase(simulate):
    cluster, etcdtui = simulate(machines="none")
    cluster.start_pool_update(first=NODE_2)
    cluster.hosts[NODE_3].end_etcd(1)
    cluster.advance_until(lambda: ("choose", NODE_2) in cluster.machine_config.events)
    inject(cluster, OFF, NODE_3)
    etcdtui.wait(200)
    plan = etcdtui.plan(REQUEST)
    assert f"when the update reboots {NODE_2}" in plan.outage.when
    etcdtui.run(plan, make_user().answers("remove", UserChoice.STOP))
    assert OUTAGE_PHRASE in list_phrases(etcdtui.user)


def test_update_that_only_a_node_shows_is_paused_too(simulate):
    cluster, etcdtui = simulate(lose_first_node_of_update)
    cluster.api.errors["list", "machineconfigpools"] = Forbidden("This login may not list the pools.")
    assert isinstance(etcdtui.wait(10).platform.pools, Unknown)
    etcdtui.run(etcdtui.plan(REQUEST), make_user().leave_at("old node", StepState.DONE))
    assert cluster.is_pool_paused


@CI
def test_last_page_says_that_a_pool_may_be_paused_if_the_pools_were_not_read(simulate):
    cluster, etcdtui = simulate(lose_first_node_of_update)
    cluster.set_pool_paused(paused=True)
    cluster.api.errors["list", "machineconfigpools"] = Forbidden("This login may not list the pools.")
    etcdtui.wait(10)
    finished = etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    (task,) = (task for task in finished.tasks if "Could not check the machine config pools" in task.message)
    assert cluster.is_pool_paused and "paused" in task.message
