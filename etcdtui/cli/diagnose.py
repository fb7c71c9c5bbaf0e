"""The diagnose command, which reports what is wrong with each member and why, even if it is only slow."""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import load_cluster_config, make_cluster, print_probe_error
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.cli.session import (
    EXIT_OK,
    EXIT_PARTIAL,
    SOURCES_TIMEOUT,
    find_member,
    list_members,
    wait_for_sources,
)
from etcdtui.guidance.current_hints import format_cli_command, get_hint_style
from etcdtui.terminal_output import ColouredText, Tone, print_wrapped, wrap_for_terminal
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.diagnosis.report import DiagnosisReport
    from etcdtui.model.membership.members import Member

# Seconds. A first result is due after 15, and a busy machine needs the rest to start and to print.
FIRST_RESULT_SECONDS = 13.0
DIAGNOSE_TIMEOUT = 35.0  # seconds; an overloaded cluster is slow to show why it is overloaded


def register(commands: Commands, shared: SharedOptions) -> None:
    """Add the ``diagnose`` command."""
    command = commands.add_parser(
        "diagnose",
        parents=[shared.cluster, shared.json],
        description="Find out why a member is down or slow, and show the evidence and the next step.",
        examples=("etcdtui diagnose", "etcdtui diagnose masternode3"),
        codes={0: "no problem was found", 1: "a problem was found", 3: "the state is unknown"},
    )
    command.add_argument("node", metavar="NODE", nargs="?", help="the node to diagnose (default: all)")
    command.add_argument(
        "--audit", action="store_true", help="read the audit log to find the account behind large requests"
    )
    command.set_defaults(run=_run_diagnose_command, error_exit_code=EXIT_UNKNOWN)


def _run_diagnose_command(options: argparse.Namespace) -> int:
    """Diagnose the selected members, print the diagnoses with problems first, and return the exit code."""
    from etcdtui.monitoring.evidence_collection import EvidenceCollection

    cluster = make_cluster(load_cluster_config(options))
    cluster.start()
    try:
        select_members = partial(_select_members, node=options.node)
        wait_for_all = partial(wait_for_sources, cluster, SOURCES_TIMEOUT, SOURCES_TIMEOUT)
        collection = EvidenceCollection(cluster, select_members, wait_for_all, print_probe_error)
        collection.start(DIAGNOSE_TIMEOUT, audit=options.audit)
        if not collection.wait(FIRST_RESULT_SECONDS):
            view = collection.get_view()
            diagnoses = _diagnose_members(view, select_members(view)) if view.members.value else []
            if options.audit or not _is_conclusive(diagnoses):
                _print_first_result(view, diagnoses)
                collection.wait(None)
        view = collection.get_view()
    finally:
        cluster.close()
    diagnoses = _diagnose_members(view, select_members(view))
    _print_diagnoses(view, diagnoses, as_json=options.json)
    return _choose_exit_code(diagnoses)


def _select_members(view: ClusterView, node: str | None) -> Sequence[Member]:
    """Return the members to diagnose. Their IDs change when etcd's own list replaces a provisional one."""
    return [find_member(view, node)] if node else list_members(view)


def _is_conclusive(diagnoses: Sequence[DiagnosisReport]) -> bool:
    """Return whether a problem was found, and the cause of every problem is certain."""
    from etcdtui.model.diagnosis.causes import Confidence

    problems = [diagnosis for diagnosis in diagnoses if diagnosis.has_problem]
    return bool(problems) and all(diagnosis.confidence is Confidence.CERTAIN for diagnosis in problems)


def _print_first_result(view: ClusterView, diagnoses: Sequence[DiagnosisReport]) -> None:
    """Print what is known so far to standard error, so that standard output has only the final result."""
    from etcdtui.model.diagnosis.causes import SLOW_CAUSES

    known = []
    for diagnosis in diagnoses:
        known.append(f"  {diagnosis.headline} ({diagnosis.confidence})")
        # Only for a member that still serves, because advice about a failed one needs all the evidence.
        if diagnosis.cause in SLOW_CAUSES and diagnosis.next_leader_id is None:
            known.append(f"    → {_describe_next_step(view, diagnosis)}")
    lines = ["Some checks are slow to finish. Known so far:", *(known or ["  No member has responded."])]
    for line in lines:
        print_wrapped(sanitize(line, 1000), sys.stderr)


def _diagnose_members(view: ClusterView, members: Sequence[Member]) -> list[DiagnosisReport]:
    """Return the diagnosis of each member, with the members that cause a problem first."""
    from etcdtui.model.diagnosis.causes import SLOW_CAUSES
    from etcdtui.model.diagnosis.report import Cause, diagnose_member

    diagnoses = [diagnose_member(view, member.id, view.probes[member.id]) for member in members]
    diagnoses = [_mark_unsure_if_unmeasured(view, diagnosis) for diagnosis in diagnoses]
    diagnoses.sort(
        key=lambda diagnosis: (
            not diagnosis.has_problem,
            diagnosis.cause is Cause.WAITING_FOR_MEMBER,
            diagnosis.cause in SLOW_CAUSES,
            diagnosis.name,
        )
    )
    return diagnoses


def _print_diagnoses(view: ClusterView, diagnoses: Sequence[DiagnosisReport], *, as_json: bool) -> None:
    if as_json:
        diagnoses_json = [_diagnosis_to_json(view, diagnosis) for diagnosis in diagnoses]
        print(json.dumps({"cluster": view.name, "diagnoses": diagnoses_json}, indent=2))
    else:
        for diagnosis in diagnoses:
            for line, tone in _format_diagnosis(view, diagnosis):
                print(wrap_for_terminal(ColouredText((sanitize(line, 1000), tone))))


def _choose_exit_code(diagnoses: list[DiagnosisReport]) -> int:
    """Return 1 if a problem was found, 3 if the state of a member is unknown, and 0 otherwise."""
    from etcdtui.model.diagnosis.report import Cause, Confidence

    inconclusive_causes = (Cause.STILL_PROBING, Cause.CANNOT_PROBE)
    if any(diagnosis.has_problem and diagnosis.cause not in inconclusive_causes for diagnosis in diagnoses):
        return EXIT_PARTIAL
    if any(diagnosis.has_problem or diagnosis.confidence is Confidence.UNSURE for diagnosis in diagnoses):
        return EXIT_UNKNOWN
    return EXIT_OK


def _mark_unsure_if_unmeasured(view: ClusterView, diagnosis: DiagnosisReport) -> DiagnosisReport:
    """Mark a healthy diagnosis as unsure if the member's performance or its host was not checked in time."""
    from etcdtui.model.diagnosis.causes import Confidence
    from etcdtui.model.diagnosis.check_names import INVARIANTS_CHECK, LOAD_CHECK
    from etcdtui.monitoring.readiness import are_invariants_checked

    cluster_checks = [LOAD_CHECK] if view.profile is None else []
    if not are_invariants_checked(view):
        cluster_checks.append(INVARIANTS_CHECK)
    unfinished = dict.fromkeys((*diagnosis.unfinished_checks, *cluster_checks))
    diagnosis = replace(diagnosis, unfinished_checks=tuple(unfinished))
    if diagnosis.has_problem:
        return diagnosis
    profile = view.profile.find_member(diagnosis.member_id) if view.profile else None
    if profile is not None and profile.problem is not None:
        summary = f"{diagnosis.name} is responding, but its speed could not be measured"
        reason = profile.problem.message
    elif cluster_checks or (diagnosis.unfinished_checks and diagnosis.confidence is not Confidence.CERTAIN):
        summary = f"{diagnosis.name} is responding, but was not fully checked"
        reason = _describe_unfinished_checks(diagnosis)
    else:
        return diagnosis
    return replace(diagnosis, summary=summary, confidence=Confidence.UNSURE, reasons=(reason,))


def _describe_unfinished_checks(diagnosis: DiagnosisReport) -> str:
    from etcdtui.model.diagnosis.check_names import describe_checks

    return f"checks that did not finish: {describe_checks(diagnosis.unfinished_checks)}"


def _describe_next_step(view: ClusterView, diagnosis: DiagnosisReport) -> str:
    """Return what to do about the diagnosed member, or "" if it has no problem."""
    from etcdtui.guidance.next_step import NextStepKind
    from etcdtui.model.advice.next_step import choose_next_step
    from etcdtui.model.assessment.assessment import assess_cluster
    from etcdtui.model.diagnosis.causes import CLIENT_LOAD_CAUSES, format_default_step

    health = assess_cluster(view).health
    row = health.find_member(diagnosis.member_id)
    if row is None or not diagnosis.has_problem:
        return ""
    if diagnosis.cause in CLIENT_LOAD_CAUSES and view.audit is None:
        return format_default_step(diagnosis.cause, get_hint_style())
    next_step = choose_next_step(view, health, row)
    if next_step.kind is NextStepKind.REPAIR and health.find_member(next_step.member_id or 0) is row:
        command = format_cli_command("fix", row.member.label, "--dry-run")
        return f"{diagnosis.step}. To see the plan, run: {command}"
    return next_step.message


def _diagnosis_to_json(view: ClusterView, diagnosis: DiagnosisReport) -> dict[str, Any]:
    return {
        "member": diagnosis.name,
        "id": format(diagnosis.member_id, "x"),
        "cause": diagnosis.cause,
        "certainty": diagnosis.confidence,
        "summary": diagnosis.headline,
        "evidence": diagnosis.reasons,
        "culprits": [{"kind": culprit.kind, "name": culprit.name} for culprit in diagnosis.culprits],
        "rivals": diagnosis.alternative_causes,
        "next_step": _describe_next_step(view, diagnosis),
        "ruled_out": diagnosis.ruled_out,
        "unfinished": diagnosis.unfinished_checks,
        "host_evidence": [
            {"topic": observation.topic, "checked": bool(observation.lines), "lines": observation.lines}
            for observation in diagnosis.host_observations
        ],
    }


def _format_diagnosis(view: ClusterView, diagnosis: DiagnosisReport) -> Iterator[tuple[str, Tone]]:
    """Yield each line of a diagnosis with its tone. The text is not sanitized yet."""
    from etcdtui.model.diagnosis.causes import SLOW_CAUSES, Confidence
    from etcdtui.model.diagnosis.host_evidence_text import format_observations

    if not diagnosis.has_problem:
        if diagnosis.confidence is Confidence.UNSURE:
            yield f"? {diagnosis.headline}", Tone.WARN
            yield f"    {diagnosis.reasons[0]}", Tone.PLAIN
        else:
            yield f"● {diagnosis.headline}", Tone.GOOD
        return
    tone = Tone.WARN if diagnosis.cause in SLOW_CAUSES else Tone.BAD
    yield f"✗ {diagnosis.headline} ({diagnosis.confidence})", tone
    yield f"  → {_describe_next_step(view, diagnosis)}", Tone.ACTION
    yield from ((f"    {evidence}", Tone.PLAIN) for evidence in diagnosis.reasons)
    if diagnosis.alternative_causes:
        labels = [cause.label for cause in diagnosis.alternative_causes]
        yield f"    not ruled out: {join_with_and(labels)}", Tone.PLAIN
    if diagnosis.ruled_out:
        yield f"    ruled out: {join_with_and(diagnosis.ruled_out)}", Tone.MUTED
    if diagnosis.unfinished_checks:
        yield f"    {_describe_unfinished_checks(diagnosis)}", Tone.WARN
    if diagnosis.host_observations:
        yield "  Evidence from its host:", Tone.STRONG
    for topic, line in format_observations(diagnosis.host_observations):
        yield f"    {topic:<14}{line}", Tone.PLAIN
