"""The diagnose command, which reports what is wrong with each member and why, even if it is only slow."""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from etcdtui.cli.cluster import load_cluster_config, make_cluster, print_probe_error
from etcdtui.cli.options import EXIT_UNKNOWN, Commands, SharedOptions
from etcdtui.cli.session import (
    ETCD_CONNECT_TIMEOUT,
    EXIT_OK,
    EXIT_PARTIAL,
    SOURCES_TIMEOUT,
    find_member,
    list_members,
    wait_for_sources,
)
from etcdtui.guidance.current_hints import format_cli_command, get_hint_style
from etcdtui.terminal_output import wrap_for_terminal
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.diagnosis.report import DiagnosisReport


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
    from etcdtui.model.cluster.member_state import build_member_rows
    from etcdtui.model.cluster.probe import MemberProbeResult
    from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
    from etcdtui.model.diagnosis.report import Cause, Confidence, diagnose_member
    from etcdtui.monitoring.diagnoses import diagnose_members

    cluster = make_cluster(load_cluster_config(options))
    cluster.start()
    try:
        wait_for_sources(cluster, SOURCES_TIMEOUT, ETCD_CONNECT_TIMEOUT)
        view = cluster.view()
        members = [find_member(view, options.node)] if options.node else list_members(view)
        # Profile first, because the processes of the other probes would show up as load.
        cluster.collect_profile()
        if options.audit:
            cluster.read_audit()
        view = cluster.view()
        explained_ids = {
            member_id
            for member_id, bottleneck in find_bottlenecks(view).items()
            if bottleneck.confidence is not Confidence.UNSURE
        }
        # A slow cluster is slow to answer probes, so skip them if the profile explains every symptom.
        is_explained_by_profile = bool(explained_ids) and all(
            row.is_healthy or row.member.id in explained_ids for row in build_member_rows(view)
        )
        if not is_explained_by_profile:
            view = diagnose_members(
                cluster, extra_ids=[member.id for member in members], on_error=print_probe_error
            )
    finally:
        cluster.close()
    # A member that was not probed is diagnosed with an empty probe result.
    empty_probe = MemberProbeResult(started_at=view.profile.at if view.profile else view.now, duration=0.0)
    empty_probes = {member.id: empty_probe for member in members}
    view = replace(view, probes={**empty_probes, **view.probes})
    diagnoses = [diagnose_member(view, member.id, view.probes[member.id]) for member in members]
    diagnoses = [_mark_unsure_if_unmeasured(view, diagnosis) for diagnosis in diagnoses]
    diagnoses.sort(
        key=lambda diagnosis: (
            not diagnosis.has_problem,
            diagnosis.cause is Cause.WAITING_FOR_MEMBER,
            diagnosis.name,
        )
    )
    if options.json:
        diagnoses_json = [_diagnosis_to_json(view, diagnosis) for diagnosis in diagnoses]
        print(json.dumps({"cluster": view.name, "diagnoses": diagnoses_json}, indent=2))
    else:
        for diagnosis in diagnoses:
            for line in _format_diagnosis(view, diagnosis):
                print(wrap_for_terminal(sanitize(line, 1000)))
    return _choose_exit_code(diagnoses)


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
    """Mark a healthy diagnosis as unsure if the member's performance could not be measured."""
    from etcdtui.model.diagnosis.causes import Confidence

    profile = view.profile.find_member(diagnosis.member_id) if view.profile else None
    if diagnosis.has_problem or profile is None or profile.problem is None:
        return diagnosis
    summary = f"{diagnosis.name} is responding, but its speed could not be measured"
    return replace(
        diagnosis, summary=summary, confidence=Confidence.UNSURE, reasons=(profile.problem.message,)
    )


def _describe_next_step(view: ClusterView, diagnosis: DiagnosisReport) -> str:
    """Return what to do about the diagnosed member, or "" if it has no problem."""
    from etcdtui.guidance.next_step import NextStepKind
    from etcdtui.model.advice.next_step import choose_next_step
    from etcdtui.model.cluster.health import assess_cluster_health
    from etcdtui.model.diagnosis.causes import CLIENT_LOAD_CAUSES, format_default_step

    health = assess_cluster_health(view)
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
    }


def _format_diagnosis(view: ClusterView, diagnosis: DiagnosisReport) -> Iterator[str]:
    from etcdtui.model.diagnosis.causes import Confidence

    if not diagnosis.has_problem:
        if diagnosis.confidence is Confidence.UNSURE:
            yield f"? {diagnosis.headline}: {diagnosis.reasons[0]}"
        else:
            yield f"● {diagnosis.headline}"
        return
    yield f"✗ {diagnosis.headline} ({diagnosis.confidence})"
    yield f"  → {_describe_next_step(view, diagnosis)}"
    yield from (f"    {evidence}" for evidence in diagnosis.reasons)
    if diagnosis.alternative_causes:
        yield f"    not ruled out: {join_with_and([cause.label for cause in diagnosis.alternative_causes])}"
