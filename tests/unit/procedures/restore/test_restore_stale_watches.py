"""A test watch on the API shows whether clients notice the restore: it gets 410 Gone, or stays silent."""

from dataclasses import replace
from typing import Any, cast

import pytest

from etcdtui.errors import Forbidden, UnexpectedOutput
from etcdtui.openshift import watches
from etcdtui.openshift.watches import WatchResult
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps import report
from etcdtui.procedures.restore.steps.checks import final_checks, stale_watches
from etcdtui.text import format_number
from tests.support.restore.etcdctl_responses import make_decision_for_first_node
from tests.support.restore.fake_watch import EXPIRED_EVENT, FakeWatchApi
from tests.support.restore.final_step_context import evaluate_watchers_step
from tests.support.restore.quorum_builders import make_quorum_decision, make_quorum_survey
from tests.support.restore.sandbox import FakeReporter

BROKEN = {"type": "ERROR", "object": {"kind": "Status", "code": 500, "message": "etcdserver: no leader"}}
ADDED = {"type": "ADDED", "object": {"kind": "ConfigMap", "metadata": {"resourceVersion": "10500"}}}
FORBIDDEN = Forbidden("The API does not let us get configmaps: somebody lacks the right to watch.")
BUMPED = {"etcd": 1_000_000_800, "safe": 10_400}
EVERYWHERE = "on masternode1, masternode2 and masternode3"
NOT_BUMPED = {"etcd": 803, "safe": 10_400}


def run_test_watch(decision: RestoreTargets, context: FakeWatchApi) -> str:
    step = stale_watches.make_test_watch_step(decision)
    assert isinstance(step.action, LocalWork)
    result = step.action.run(cast(StepContext, context), cast(Reporter, FakeReporter()))
    assert result.allowed, "it decides nothing by itself"
    context.step_results["past"] = result
    return result.reason


def describe_remaining_tasks(decision: RestoreTargets, context: FakeWatchApi) -> str:
    return " ".join(final_checks.list_remaining_tasks(decision, cast(StepContext, context)))


def test_watch_starts_at_the_highest_revision_from_before_the_restore() -> None:
    context = FakeWatchApi([EXPIRED_EVENT], **BUMPED)
    decision = replace(make_decision_for_first_node(), highest_revision=10_000)
    message = run_test_watch(decision, context)
    assert (
        message == f"A watch from revision {format_number(10_400)} was answered with 410 Gone {EVERYWHERE}."
    )
    query = "watch=1&resourceVersion=10400&timeoutSeconds=3"
    assert context.requests == [f"/api/v1/namespaces/openshift-etcd/configmaps?{query}"] * 3


def test_clients_need_no_restart_if_the_revision_was_bumped_and_the_watch_gets_410_gone() -> None:
    decision, context = make_decision_for_first_node(), FakeWatchApi([EXPIRED_EVENT], **BUMPED)
    run_test_watch(decision, context)
    must_restart, message = evaluate_watchers_step(decision, context)
    assert not must_restart
    assert (
        f"revision {format_number(10_400)} was answered with 410 Gone {EVERYWHERE}, so clients relist"
        in message
    )
    assert "Restart" not in describe_remaining_tasks(decision, context)


def test_report_states_once_whether_clients_must_be_restarted() -> None:
    for events in ([EXPIRED_EVENT], []):
        decision, context = make_decision_for_first_node(), FakeWatchApi(events, **BUMPED)
        run_test_watch(decision, context)
        lines = list(report._format_report_lines(decision, context.view(), cast(StepContext, context)))
        (line,) = [candidate for candidate in lines if "etcd was first seen again at" in candidate]
        assert ("so clients relist" in line) is (events == [EXPIRED_EVENT])
        assert ("Restart clients" in line) is (events == [])


def test_writes_between_planning_and_stopping_are_counted_as_lost() -> None:
    """Hours can pass in between, so the prompt and the report must show the current loss."""
    decision, context = (
        replace(make_decision_for_first_node(), highest_revision=10_000),
        FakeWatchApi([EXPIRED_EVENT], **BUMPED),
    )
    lost = f"{format_number(10_400 - 800)} revisions: everything written since {decision.backup.when}"
    (step,) = [step for step in make_steps_for_decision(decision) if step.key == "begin"]
    assert step.make_gate is not None
    gate = step.make_gate(cast(StepContext, context))
    assert lost in gate.prompt and gate.phrase == decision.phrase
    assert f"- lost: {lost}" in report._format_report_lines(
        decision, context.view(), cast(StepContext, context)
    )
    context = FakeWatchApi([EXPIRED_EVENT], etcd=803)
    assert "You will lose 9,200 revisions: " in step.make_gate(cast(StepContext, context)).prompt


def test_lost_revisions_are_not_counted_if_the_backup_has_a_higher_revision_than_the_data() -> None:
    """Such a backup dates from before an earlier restore."""
    decision = replace(make_decision_for_first_node(), highest_revision=500)
    uncounted = f"everything written since {decision.backup.when}"
    assert decision.backup.revision > 600
    context = FakeWatchApi([EXPIRED_EVENT], etcd=803, safe=600)
    assert stale_watches.describe_current_loss(decision, cast(StepContext, context)) == uncounted
    later = FakeWatchApi([EXPIRED_EVENT], etcd=803, safe=10_400)
    assert "revisions" in stale_watches.describe_current_loss(decision, cast(StepContext, later))
    decision = replace(decision, counted=False)
    assert stale_watches.describe_current_loss(decision, cast(StepContext, later)) == uncounted


@pytest.mark.parametrize(
    ("events", "expected"),
    [
        ([], "stayed silent"),
        ([ADDED, ADDED], "received changes instead of 410 Gone"),
    ],
)
def test_clients_must_be_restarted_if_the_watch_gets_no_410_despite_a_revision_bump(
    events: list[dict[str, Any]], expected: str
) -> None:
    decision, context = make_decision_for_first_node(), FakeWatchApi(events, **BUMPED)
    run_test_watch(decision, context)
    must_restart, message = evaluate_watchers_step(decision, context)
    assert must_restart
    assert (
        f"was raised above that, but a watch from revision {format_number(10_400)} {expected} {EVERYWHERE}, "
        "so clients do not" in message
    )
    assert "Operators: delete" in describe_remaining_tasks(decision, context)


def test_clients_must_be_restarted_without_a_revision_bump_whatever_the_watch_returns() -> None:
    decision, context = (
        replace(make_decision_for_first_node(), highest_revision=10_000),
        FakeWatchApi([EXPIRED_EVENT], **NOT_BUMPED),
    )
    run_test_watch(decision, context)
    must_restart, message = evaluate_watchers_step(decision, context)
    assert must_restart and "it was not raised above that" in message
    assert f"410 Gone {EVERYWHERE}, which does not help clients that reconnected earlier" in message
    context = FakeWatchApi([], **NOT_BUMPED)
    run_test_watch(decision, context)
    must_restart, message = evaluate_watchers_step(decision, context)
    assert must_restart and f"stayed silent {EVERYWHERE}." in message


@pytest.mark.parametrize(
    "refused",
    [
        FORBIDDEN,
        [{"kind": "ConfigMapList", "items": []}],
        UnexpectedOutput("It answered with no object."),
        [BROKEN],
    ],
    ids=["forbidden", "no watch", "garbage", "server error"],
)
def test_revisions_alone_decide_whether_clients_need_a_restart_if_the_watch_cannot_be_tested(
    refused: Any,
) -> None:
    for revisions, expected in ((BUMPED, False), (NOT_BUMPED, True)):
        decision, context = (
            replace(make_decision_for_first_node(), highest_revision=10_000),
            FakeWatchApi(refused, **revisions),
        )
        assert f"was not tried out {EVERYWHERE}: " in run_test_watch(decision, context)
        must_restart, message = evaluate_watchers_step(decision, context)
        assert must_restart is expected and f"was not tried out {EVERYWHERE}: " in message


def test_watch_error_counts_as_untested_even_if_its_text_resembles_a_result() -> None:
    context = FakeWatchApi(Forbidden("A watch from revision 5 stayed silent, it said."), **BUMPED)
    run_test_watch(make_decision_for_first_node(), context)
    assert (
        stale_watches.assess_stale_watches(
            make_decision_for_first_node(), cast(StepContext, context)
        ).watch_result
        is WatchResult.UNTRIED
    )


def test_watch_is_not_tested_if_no_earlier_revision_is_known() -> None:
    decision, context = (
        replace(make_decision_for_first_node(), highest_revision=0, earlier_revision=0),
        FakeWatchApi([EXPIRED_EVENT], etcd=803),
    )
    assert "no earlier revision is known" in run_test_watch(decision, context)
    assert context.requests == []


def test_clients_need_no_restart_after_a_lossless_quorum_restore_even_if_the_watch_is_silent() -> None:
    decision, context = (
        make_quorum_decision(make_quorum_survey(900, 950, 900)),
        FakeWatchApi([], etcd=951, safe=950),
    )
    run_test_watch(decision, context)
    assert not evaluate_watchers_step(decision, context)[0]


def test_one_silent_api_server_requires_restarts_and_is_found_without_a_kubeconfig() -> None:
    decision, context = (
        make_decision_for_first_node(),
        FakeWatchApi([EXPIRED_EVENT], **BUMPED),
    )
    context.set_response("masternode1", FORBIDDEN)
    context.set_response("masternode2", [])
    assert run_test_watch(decision, context).endswith("stayed silent on masternode2.")
    assert evaluate_watchers_step(decision, context)[0]


def test_watch_events_are_classified_and_malformed_events_are_rejected() -> None:
    assert watches.classify_watch_events([ADDED, EXPIRED_EVENT]) == (WatchResult.GONE, "")
    assert watches.classify_watch_events([]) == (WatchResult.SILENT, "")
    with pytest.raises(UnexpectedOutput, match="unexpected response to a watch"):
        watches.classify_watch_events([{"type": "ADDED"}])
