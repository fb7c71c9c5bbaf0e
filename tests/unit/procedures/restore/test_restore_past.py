"""A test watch on the API shows whether clients notice the restore: it gets 410 Gone, or stays silent."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, cast

import pytest

from etcdtui.errors import Forbidden, UnexpectedOutput
from etcdtui.openshift import watches
from etcdtui.openshift.watches import WatchResult
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.steps import final_checks, report, run_script, stale_watches
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_number
from tests.support.restore.back import decided
from tests.support.restore.end import watchers
from tests.support.restore.past import GONE, Asked
from tests.support.restore.quorum import decided as quorum
from tests.support.restore.quorum import seen
from tests.support.restore.steps import Quiet

BROKEN = {"type": "ERROR", "object": {"kind": "Status", "code": 500, "message": "etcdserver: no leader"}}
ADDED = {"type": "ADDED", "object": {"kind": "ConfigMap", "metadata": {"resourceVersion": "10500"}}}
FORBIDDEN = Forbidden("The API does not let us get configmaps: somebody lacks the right to watch.")
RAISED = {"etcd": 1_000_000_800, "safe": 10_400}
AS_IT_WAS = {"etcd": 803, "safe": 10_400}


def listened(told: RestoreTargets, context: Asked) -> str:
    (step,) = stale_watches.make_test_watch_steps(told)
    assert isinstance(step.action, LocalWork)
    found = step.action.run(cast(StepContext, context), cast(Reporter, Quiet()))
    assert found.allowed, "it decides nothing by itself"
    context.ended["past"] = found
    return found.reason


def left(told: RestoreTargets, context: Asked) -> str:
    return " ".join(final_checks.list_remaining_tasks(told, cast(StepContext, context)))


def test_the_highest_revision_of_before_is_watched_for_a_few_seconds() -> None:
    context = Asked([GONE], **RAISED)
    told = replace(decided(), highest_revision=10_000)
    said = listened(told, context)
    assert said == f"A watch from revision {format_number(10_400)} was answered with 410 Gone."
    assert context.asked == [("/api/v1/namespaces/openshift-etcd/configmaps", 10_400, 3)]


def test_raised_and_gone_whoever_watched_lists_anew() -> None:
    told, context = decided(), Asked([GONE], **RAISED)
    listened(told, context)
    gate, said = watchers(told, context)
    assert gate.kind is GateKind.NONE
    assert (
        f"a watch from revision {format_number(10_400)} was answered with 410 Gone, so clients relist" in said
    )
    assert "Restart" not in left(told, context)


def test_the_report_says_once_whether_anybody_is_left_behind() -> None:
    for said in ([GONE], []):
        told, context = decided(), Asked(said, **RAISED)
        listened(told, context)
        lines = list(report._format_report_lines(told, context.view(), cast(StepContext, context)))
        (line,) = [one for one in lines if "etcd restarted at" in one]
        assert ("so clients relist" in line) is (said == [GONE])
        assert ("operators (delete" in line) is (said == [])


def test_what_was_written_between_the_plan_and_the_stop_is_counted_as_lost() -> None:
    """Hours can pass in between, so the prompt and the report must show the current loss."""
    told, context = replace(decided(), highest_revision=10_000), Asked([GONE], **RAISED)
    lost = f"{format_number(10_400 - 800)} revisions: everything written since {told.backup.when}"
    (step,) = [step for step in run_script.make_restore_script_steps(told) if step.key == "restore"]
    assert step.make_gate is not None
    gate = step.make_gate(cast(StepContext, context))
    assert lost in gate.prompt and gate.phrase == told.phrase
    assert f"- lost: {lost}" in report._format_report_lines(told, context.view(), cast(StepContext, context))
    context = Asked([GONE], etcd=803)
    assert "You will lose 9,200 revisions: " in step.make_gate(cast(StepContext, context)).prompt


def test_a_backup_with_a_higher_revision_than_the_present_data_loses_no_negative_number() -> None:
    """Such a backup dates from before an earlier restore."""
    told = replace(decided(), highest_revision=500)
    uncounted = f"everything written since {told.backup.when}"
    assert told.backup.revision > 600
    context = Asked([GONE], etcd=803, safe=600)
    assert stale_watches.describe_current_loss(told, cast(StepContext, context)) == uncounted
    later = Asked([GONE], etcd=803, safe=10_400)
    assert "revisions" in stale_watches.describe_current_loss(told, cast(StepContext, later))
    told = replace(told, counted=False)
    assert stale_watches.describe_current_loss(told, cast(StepContext, later)) == uncounted


@pytest.mark.parametrize(
    ("said", "words"),
    [
        ([], "stayed silent for 3 s"),
        ([ADDED, ADDED], "received changes instead of 410 Gone"),
        ([BROKEN], "was answered with an error (500: etcdserver: no leader)"),
    ],
)
def test_raised_and_nobody_is_told_is_behind_with_the_reason(said: list[dict[str, Any]], words: str) -> None:
    told, context = decided(), Asked(said, **RAISED)
    listened(told, context)
    gate, sentence = watchers(told, context)
    assert gate.kind is GateKind.CONFIRM
    assert (
        f"was raised above that, but a watch from revision {format_number(10_400)} {words}, so clients do not"
        in sentence
    )
    assert "operators (delete" in left(told, context)


def test_not_raised_is_behind_whatever_a_watch_is_told_by_now() -> None:
    told, context = replace(decided(), highest_revision=10_000), Asked([GONE], **AS_IT_WAS)
    listened(told, context)
    gate, sentence = watchers(told, context)
    assert gate.kind is GateKind.CONFIRM and "it was not raised above that" in sentence
    assert "410 Gone, which does not help clients that reconnected earlier" in sentence
    context = Asked([], **AS_IT_WAS)
    listened(told, context)
    gate, sentence = watchers(told, context)
    assert gate.kind is GateKind.CONFIRM and "stayed silent for 3 s." in sentence


@pytest.mark.parametrize(
    "refused",
    [FORBIDDEN, [{"kind": "ConfigMapList", "items": []}], UnexpectedOutput("It answered with no object.")],
    ids=["forbidden", "no watch", "garbage"],
)
def test_where_it_cannot_be_tried_the_revisions_decide_and_that_is_said(refused: Any) -> None:
    for revisions, kind in ((RAISED, GateKind.NONE), (AS_IT_WAS, GateKind.CONFIRM)):
        told, context = replace(decided(), highest_revision=10_000), Asked(refused, **revisions)
        assert "was not tried out: " in listened(told, context)
        gate, sentence = watchers(told, context)
        assert gate.kind is kind and "was not tried out: " in sentence


def test_an_error_that_quotes_other_answers_is_still_not_tried() -> None:
    context = Asked(Forbidden("A watch from revision 5 stayed silent, it said."), **RAISED)
    listened(decided(), context)
    assert (
        stale_watches.assess_stale_watches(decided(), cast(StepContext, context)).watch_result
        is WatchResult.UNTRIED
    )


def test_where_no_revision_of_before_is_known_the_api_is_not_asked() -> None:
    told, context = replace(decided(), highest_revision=0), Asked([GONE], etcd=803)
    assert "no earlier revision is known" in listened(told, context)
    assert context.asked == []


def test_a_survivor_that_had_everything_leaves_nobody_behind_although_nothing_is_told() -> None:
    told, context = quorum(seen(900, 950, 900)), Asked([], etcd=951, safe=950)
    listened(told, context)
    assert watchers(told, context)[0].kind is GateKind.NONE


def test_without_an_api_nothing_is_tried() -> None:
    assert stale_watches.make_test_watch_steps(replace(decided(), api=False)) == ()


def test_the_first_error_counts_and_what_is_no_watch_is_none() -> None:
    assert watches.classify_watch_events([ADDED, GONE]) == (WatchResult.GONE, "")
    assert watches.classify_watch_events([]) == (WatchResult.SILENT, "")
    with pytest.raises(UnexpectedOutput, match="unexpected response to a watch"):
        watches.classify_watch_events([{"type": "ADDED"}])
