"""What to do when a diagnosis rests on something that was not read: wait for its source, or reach it."""

from collections.abc import Sequence

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import cite_hint
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, RecommendedAction
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, UnknownReason, advise_on_rejected_login, describe_unknown


def advise_waiting_for_answer(view: ClusterView) -> str:
    """Return the step for a source that is late."""
    command = view.hints.format_cli_command("status --timeout 60")  # by then, it has answered or failed
    return view.hints.choose_wording("Wait for the answer.", Advice("Ask again, and wait longer:", command))


def describe_missing_evidence(view: ClusterView, unknowns: Sequence[Unknown]) -> str:
    """Return a phrase such as "the nodes (no answer yet)". If the whole API is missing, name that instead."""
    gap, parts = view.api_gap, [unknown for _, unknown in view.platform.iter_unknown_parts()]
    return describe_unknown(gap if gap is not None and unknown in parts else unknown for unknown in unknowns)


def diagnose_unread(view: ClusterView, summary: str, unknowns: Sequence[Unknown]) -> Diagnosis:
    """Return a diagnosis that says what is missing. ``unknowns`` are parts of the API, or late hosts."""
    summary = f"{summary}, because {describe_missing_evidence(view, unknowns)} could not be read"
    reasons = {unknown.reason for unknown in unknowns if not unknown.is_late}
    if not reasons:
        return Diagnosis(Cause.NOT_READ, summary, confidence=Confidence.UNSURE, based_on_timeout=True)
    if UnknownReason.NOT_SAVED in reasons:
        step: str = Advice("Check the live cluster:", view.hints.format_cli_command("status"))
    elif UnknownReason.NOT_CONFIGURED in reasons:
        step = "Open the cluster with a kubeconfig: the etcd operator adds the members through the API"
    elif advice := advise_on_rejected_login(unknowns):
        step = advice
    elif UnknownReason.FORBIDDEN in reasons:
        step = "Check again with a login that can read it"
    elif view.api_gap is None:
        step = cite_hint("Find out why that request fails", view.hints.format_cli_command("doctor"), "")
    elif view.api_gap.problem is not None and view.api_gap.problem.fault is Fault.SILENT:
        step = "The API has not answered in time. Check again, and if it stays silent, make it reachable"
    else:
        step = "Make the API reachable: the etcd operator adds the members through it"
    return Diagnosis(Cause.NOT_READ, summary, (), Confidence.UNSURE, step, advice=RecommendedAction.REPAIR)
