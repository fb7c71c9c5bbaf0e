"""No wait of a restore ends, and no plan gets bolder, because a source was not read."""

import json
from dataclasses import replace

import pytest

from etcdtui.cli.runs.dry_run import dry_run_to_json, refusal_to_json
from etcdtui.cli.runs.plan_text import make_plan_event
from etcdtui.cli.session import print_refusal
from etcdtui.errors import Forbidden, NotAllowed, RequestTimedOut
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.locations import Location, LocationKind, LocationView
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.planning.restore_advice import advise_restore
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import UnknownReason
from etcdtui.monitoring.first_view import wait_before_deciding
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.backup.downloads.download_plan import DownloadRequest
from etcdtui.procedures.backup.downloads.fetch_plan import find_backup_by_stamp
from etcdtui.procedures.backup.recent_backup import check_fresh_backup
from etcdtui.procedures.engine.procedure import WARNING_FACT
from etcdtui.procedures.engine.remaining_tasks import NEXT_STEPS_FACT
from etcdtui.procedures.operator.goals import build_open_item_facts, check_control_plane_settled
from etcdtui.procedures.plan_lines import format_plan_lines
from etcdtui.procedures.restore.selection import find_backup
from etcdtui.procedures.restore.steps import running_rollout
from etcdtui.procedures.restore.steps.checks import final_checks
from etcdtui.procedures.restore.steps.checks.stale_watches import describe_loss
from etcdtui.procedures.restore.steps.running_rollout import WAIT_STEP_KEY
from etcdtui.procedures.states import StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, start_rollout
from tests.sim.user import User
from tests.support.clusters.api_facts import without_parts
from tests.support.procedures.fakes import FakeContext
from tests.support.restore.simulated import CONFIRMED, RESTORED, back_up, lose_quorum, plan_undo

pytestmark = pytest.mark.tier("ci")


def plan_restore(cluster, etcdtui):
    back_up(cluster, etcdtui)
    return etcdtui.plan_restore(host=NODE_1)


def expire_api(view):
    return replace(view, api=replace(view.api, read_at=view.now - 40))


def withhold(etcdtui, change):
    read_view = etcdtui.monitor.view
    etcdtui.monitor.view = lambda: change(read_view())


def make_rollout_checks(etcdtui):
    """Return the wait, and the check before the first stop once the wait has passed."""
    decision, monitor = etcdtui.prepared.decision, etcdtui.monitor
    monitor.get_fact = lambda step, name: name == running_rollout.WAS_IDLE_FACT
    checks = (
        running_rollout.make_wait_for_rollout_step(decision).goal.check,
        running_rollout.check_no_installer(decision, decision.stopped_nodes[0]),
    )
    return lambda: [check(monitor) for check in checks]


def set_partitioned(cluster, value):
    for host in cluster.hosts.values():
        host.is_partitioned = value


# -- The rollout before a restore


@pytest.mark.parametrize("is_api_outdated", [False, True])
def test_wait_for_a_rollout_outlasts_an_election_while_the_leader_restarts(simulate, is_api_outdated):
    cluster, etcdtui = simulate(plan_restore)
    start_rollout(cluster)
    states = []

    def hold_election():
        cluster.advance_until(lambda: not cluster.hosts[NODE_1].is_etcd_listening)
        assert not cluster.operators.rollout.is_done
        if is_api_outdated:
            withhold(etcdtui, expire_api)
        set_partitioned(cluster, True)
        cluster.advance(20)  # longer than the time between two polls
        set_partitioned(cluster, False)
        cluster.advance(20)
        vars(etcdtui.monitor).pop("view", None)

    user = User().answers(WAIT_STEP_KEY, *[UserChoice.WAIT] * 30)
    user.at(WAIT_STEP_KEY, StepState.VERIFYING, lambda: etcdtui.runtime.start_thread("fault", hold_election))
    user.at(WAIT_STEP_KEY, StepState.DONE, lambda: states.append(cluster.operators.rollout.is_done))
    etcdtui.run(etcdtui.prepared, user.leave_at(WAIT_STEP_KEY, StepState.DONE))
    assert states == [True] and any("was rolling out" in message for message in user.awaited)


@pytest.mark.tier("quick")
def test_rollout_that_was_seen_blocks_while_the_api_is_down_until_the_loss_of_quorum_lasts(simulate):
    cluster, etcdtui = simulate(plan_restore)
    run_checks = make_rollout_checks(etcdtui)
    for host in cluster.hosts.values():
        host.kubelet = "inactive"  # so no installer starts
    start_rollout(cluster)
    etcdtui.wait(0)
    cluster.api.is_unreachable = True
    etcdtui.wait(120)
    assert not any(result.allowed for result in run_checks())
    set_partitioned(cluster, True)
    etcdtui.wait(5)
    assert not any(result.allowed for result in run_checks())
    etcdtui.wait(running_rollout.LASTING_QUORUM_LOSS_SECONDS)
    assert all(result.allowed for result in run_checks())


def test_api_failure_without_a_known_rollout_is_waited_out_and_then_named(simulate):
    cluster, etcdtui = simulate(plan_restore)
    run_checks = make_rollout_checks(etcdtui)
    cluster.api.is_unreachable = True
    etcdtui.wait(5)
    assert not any(result.allowed for result in run_checks())
    etcdtui.wait(running_rollout.LASTING_API_FAILURE_SECONDS)
    wait, precheck = run_checks()
    assert wait.allowed and precheck.allowed and "Could not check the etcd operator's status" in wait.reason


@pytest.mark.parametrize("reason", [UnknownReason.PENDING, UnknownReason.OUTDATED])
def test_late_status_of_the_operator_ends_no_wait_for_a_rollout(simulate, reason):
    _, etcdtui = simulate(plan_restore)
    withhold(etcdtui, lambda view: without_parts(view, ApiPart.ETCD_OPERATOR, reason=reason))
    assert not any(result.allowed for result in make_rollout_checks(etcdtui)())


def test_restore_that_was_planned_without_quorum_does_not_wait_for_the_api(simulate):
    _, etcdtui = simulate(CONFIRMED)  # a new process, for which the API has only just failed
    etcdtui.prepared = etcdtui.prepared.plan
    wait_before_deciding(etcdtui.monitor)
    assert all(result.allowed for result in make_rollout_checks(etcdtui)())


def test_host_that_does_not_answer_ends_no_wait_for_an_installer(simulate):
    cluster, etcdtui = simulate(plan_restore)
    inject(cluster, "off", NODE_3, settle_seconds=0)
    wait = running_rollout.make_wait_for_rollout_step(etcdtui.prepared.decision).goal.check
    assert not wait(etcdtui.monitor).allowed


def test_restored_member_is_not_restarted_while_the_other_members_are_not_read(simulate):
    view = simulate()[1].wait(20)
    node = assess_cluster(view).nodes[0]
    assert not list_obstacles(view, Action.RESTART_RESTORED, node)
    view = replace(view, endpoints=(view.find_endpoint(node.row.member),))
    assert find_blocker(list_obstacles(view, Action.RESTART_RESTORED, node)).code is Refusal.STALE_DATA


# -- The waits at the end


def check_settled(etcdtui):
    etcdtui.wait(0)
    return check_control_plane_settled(etcdtui.monitor, etcdtui.monitor.get_api_client().get(ETCD_PATH))


@pytest.mark.parametrize("part", [ApiPart.PODS, ApiPart.OPERATORS])
def test_control_plane_has_not_settled_while_a_part_of_the_api_is_late(simulate, part):
    _, etcdtui = simulate(plan_restore)
    assert check_settled(etcdtui).allowed
    withhold(etcdtui, lambda view: without_parts(view, part))
    result = check_settled(etcdtui)
    assert not result.allowed and part.subject in result.reason
    view = etcdtui.monitor.view()
    assert part.subject in final_checks.describe_unready_pods_and_operators(etcdtui.prepared.decision, view)


def test_failed_list_of_operators_is_waited_for_and_a_forbidden_one_is_named(simulate):
    cluster, etcdtui = simulate(plan_restore)
    cluster.api.errors["list", "clusteroperators"] = RequestTimedOut("No answer.")
    assert not check_settled(etcdtui).allowed
    cluster.api.errors["list", "clusteroperators"] = Forbidden("Forbidden.")
    result = check_settled(etcdtui)
    assert result.allowed and "the cluster operators" in result.facts[WARNING_FACT]


def test_last_page_says_that_the_operator_was_not_read(simulate):
    view = simulate(plan_restore)[1].monitor.view()
    assert not build_open_item_facts(view)
    (step,) = build_open_item_facts(without_parts(view, ApiPart.ETCD_OPERATOR))[NEXT_STEPS_FACT]
    assert "the etcd operator's status" in step


# -- Losses


def advise(etcdtui):
    survey = etcdtui.operations.survey_for_restore()
    return advise_restore(survey.view, survey.survivors, survey.view.known_backups)


def test_loss_is_a_lower_bound_while_a_host_without_quorum_is_not_read(simulate):
    _, etcdtui = simulate(lose_quorum)
    (gap,) = advise(etcdtui).gaps
    decision = etcdtui.plan_restore().decision
    for loss in (gap.loss, decision.lost, describe_loss(decision, decision.highest_revision)):
        assert loss.startswith("at least ")
    assert any("Newest known data" in line for line in advise(etcdtui).survivor_descriptions)


def test_backup_that_is_ahead_of_the_only_readable_member_has_an_unknown_loss(simulate):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_1].is_partitioned = True
    etcdtui.wait(60)
    back_up(cluster, etcdtui)
    inject(cluster, "off", NODE_2, NODE_3, settle_seconds=0)
    etcdtui.wait(60)
    (gap,) = advise(etcdtui).gaps
    assert (gap.loss, gap.revisions) == ("an unknown number of writes", None)
    assert f"{NODE_2} and {NODE_3} may have more" in gap.description


def test_loss_is_exact_with_quorum_although_a_host_is_not_read(simulate):
    cluster, etcdtui = simulate(plan_restore)
    inject(cluster, "off", NODE_3, settle_seconds=0)
    etcdtui.wait(60)
    assert "at least" not in advise(etcdtui).gaps[0].loss + etcdtui.plan_restore().decision.lost


# -- Listings


@pytest.mark.tier("quick")
def test_missing_backup_is_reported_with_the_store_that_was_not_listed(simulate):
    _, etcdtui = simulate()
    view = etcdtui.monitor.view()
    assert advise_restore(view, (), ()).backup_descriptions == ("No backup is known.",)
    view = replace(view, locations=(*view.locations, LocationView(Location(LocationKind.STORE, "nas"))))
    advice = advise_restore(view, (), ())
    messages = [advice.reason, *advice.backup_descriptions, check_fresh_backup(FakeContext(view)).reason]
    for find, stamp in ((find_backup, None), (find_backup, "1"), (find_backup_by_stamp, "1")):
        with pytest.raises(NotAllowed) as refusal:
            find(view, stamp)
        messages.append(refusal.value.message)
    assert [message for message in messages if "nas could not be listed" not in message] == []


def test_download_does_not_call_a_backup_gone_from_a_host_that_was_not_read(simulate):
    _, etcdtui = simulate()
    view = etcdtui.wait(20)
    view = replace(view, hosts=tuple(replace(host, facts=Reading()) for host in view.hosts))
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.operations.plan(DownloadRequest("2026-09-21_020000", NODE_1), view)
    assert refusal.value.code is Refusal.STALE_DATA


# -- Plans


def test_plan_of_a_cluster_that_was_read_in_full_has_no_line_about_it(simulate):
    _, etcdtui = simulate(plan_restore)
    for plan in (etcdtui.prepared, etcdtui.plan(BackupRequest())):
        assert not plan.unread_summary and make_plan_event(plan)["not_read"] == []


# The machine set is named only while a Machine may be missing.
@pytest.mark.parametrize(
    "part", [part for part in ApiPart if part not in (ApiPart.MACHINE_SET, ApiPart.ENDPOINTS)]
)
def test_backup_and_restore_plans_name_a_part_of_the_api_that_was_not_read(simulate, part):
    _, etcdtui = simulate(plan_restore)
    withhold(etcdtui, lambda view: without_parts(view, part))
    for plan in (etcdtui.plan_restore(), etcdtui.plan(BackupRequest())):
        assert [line for line in format_plan_lines(plan) if line.text.startswith(f"Not read  {part.subject}")]
        assert [item["name"] for item in dry_run_to_json(plan, {})["not_read"]] == [part.value]


def test_both_restores_name_the_api_and_the_host_that_were_not_read(simulate):
    _, etcdtui = simulate(lose_quorum, release="4.19")
    for plan in (etcdtui.plan_restore(), etcdtui.plan_quorum_restore()):
        unread = [(item["source"], item["name"]) for item in make_plan_event(plan)["not_read"]]
        assert unread == [("api", None), ("host", NODE_3)]
        assert not plan.decision.lost.startswith("nothing")


def test_undo_names_the_host_that_was_not_read(simulate):
    cluster, etcdtui = simulate(RESTORED)
    inject(cluster, "off", NODE_3, settle_seconds=0)
    etcdtui.wait(60)
    assert NODE_3 in [source.name for source in plan_undo(etcdtui, etcdtui.prepared.plan).unread]


def test_refusal_lists_what_was_not_read(simulate, capsys):
    view = without_parts(simulate()[1].wait(20), ApiPart.NODES)
    refusal = NotAllowed("No.")
    print_refusal(refusal, view, as_json=True)
    for report in (json.loads(capsys.readouterr().out), refusal_to_json(refusal, view)):
        assert [(item["name"], item["reason"]) for item in report["not_read"]] == [
            ("nodes", "not-answered-yet")
        ]
    print_refusal(refusal, view, as_json=False)
    assert "not read  the nodes (no answer yet)" in capsys.readouterr().out
