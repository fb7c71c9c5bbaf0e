"""The diagnose command, which reports what is wrong with each member and why, even if it is only slow."""

from __future__ import annotations

import argparse
import json
import threading
import time
from collections.abc import Callable, Iterator, Sequence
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
from etcdtui.terminal_output import wrap_for_terminal
from etcdtui.text import join_with_and, sanitize

if TYPE_CHECKING:
    from etcdtui.model.cluster.probe import MemberProbeResult
    from etcdtui.model.cluster.view import ClusterView
    from etcdtui.model.diagnosis.report import DiagnosisReport
    from etcdtui.model.membership.members import Member
    from etcdtui.monitoring import Cluster

# Seconds. The result is due after 15, and a busy machine needs the rest to start the program and to print.
DIAGNOSE_TIMEOUT = 13.0
_SLOW_SOURCES_TIMEOUT = 4.0  # seconds for sources other than the members, such as a host that is off
_STOPPED_HEAD_START_SECONDS = 3.0  # for the probes of stopped members
_MIN_PROBE_SECONDS = 4.0  # of the total, so that a slow profile does not use it up
_PROFILE_CHECK = "the load of the hosts"
_INVARIANTS_CHECK = "the checks of the whole cluster"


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
    deadline = time.monotonic() + DIAGNOSE_TIMEOUT
    cluster = make_cluster(load_cluster_config(options))
    cluster.start()
    try:
        _select_members(_wait_for_members(cluster, deadline), options.node)  # refuse an unknown name early
        view = _collect_evidence(cluster, options.node, deadline, audit=options.audit)
        return _print_diagnoses(view, _select_members(view, options.node), as_json=options.json)
    finally:
        cluster.close()


def _select_members(view: ClusterView, node: str | None) -> Sequence[Member]:
    """Return the members to diagnose. Their IDs change when etcd's own list replaces a provisional one."""
    return [find_member(view, node)] if node else list_members(view)


def _get_seconds_left(deadline: float) -> float:
    return max(0.0, deadline - time.monotonic())


def _wait_for_members(cluster: Cluster, deadline: float) -> ClusterView:
    """Wait for all sources, but for slow ones only until the members have been queried."""
    from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
    from etcdtui.monitoring.readiness import has_verdict

    wait = partial(wait_for_sources, cluster, SOURCES_TIMEOUT, SOURCES_TIMEOUT)
    _start("waiting for the sources", wait).wait(_SLOW_SOURCES_TIMEOUT)
    cluster.wait(has_verdict, _get_seconds_left(deadline - _MIN_PROBE_SECONDS / 2))
    # If the first query host is the faulty one, the members are about to be queried from another.
    return cluster.wait(
        lambda view: not view.query_host or assess_cluster_health(view).level is not HealthLevel.UNKNOWN,
        _get_seconds_left(deadline - 1.5 * _MIN_PROBE_SECONDS),
    )


def _collect_evidence(cluster: Cluster, node: str | None, deadline: float, *, audit: bool) -> ClusterView:
    """Probe the members and profile the cluster, and return the view with all that arrives in time.

    The work is started in the order of its importance, because the parts compete on a busy host, and because
    the processes of a probe would show up in the profile as load.
    """
    from etcdtui.model.cluster.measurements.slowness import may_be_running
    from etcdtui.model.cluster.member_state import build_member_rows
    from etcdtui.monitoring.diagnoses import probe_members
    from etcdtui.monitoring.readiness import are_invariants_checked

    probes: dict[int, MemberProbeResult] = {}

    def probe(member_ids: set[int]) -> None:
        seconds = _get_seconds_left(deadline)
        probes.update(probe_members(cluster, member_ids, seconds, print_probe_error, keep_partial=True))

    def profile_and_read_audit() -> None:
        cluster.collect_profile()
        if audit:
            cluster.read_audit()

    rows = build_member_rows(cluster.view())
    stopped_ids = {row.member.id for row in rows if not may_be_running(row)}
    probing = _start("probing stopped members", partial(probe, stopped_ids))
    probing.wait(min(_STOPPED_HEAD_START_SECONDS, _get_seconds_left(deadline - _MIN_PROBE_SECONDS)))
    profiling = _start("taking a profile", profile_and_read_audit)
    profiling.wait(_get_seconds_left(deadline - _MIN_PROBE_SECONDS))
    if not _is_explained_by_profile(cluster.view(), stopped_ids):
        unhealthy_ids = {row.member.id for row in build_member_rows(cluster.view()) if not row.is_healthy}
        selected_ids = {member.id for member in _select_members(cluster.view(), node)}
        probe((unhealthy_ids | selected_ids) - stopped_ids)
    probing.wait()  # it ends at the deadline
    # Reading the audit logs was requested explicitly, and has a timeout of its own.
    profiling.wait(None if audit else _get_seconds_left(deadline))
    return replace(cluster.wait(are_invariants_checked, _get_seconds_left(deadline)), probes=probes)


def _start(activity: str, work: Callable[[], None]) -> threading.Event:
    """Start the work in the background, and return an event that is set when it has ended."""
    from etcdtui.parallel import BackgroundCall

    finished = threading.Event()
    BackgroundCall(activity, work, on_finished=lambda outcome: finished.set())
    return finished


def _is_explained_by_profile(view: ClusterView, probed_ids: set[int]) -> bool:
    """Return whether the profile explains every other symptom. A slow cluster is slow to answer probes."""
    from etcdtui.model.cluster.member_state import build_member_rows
    from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
    from etcdtui.model.diagnosis.causes import Confidence

    explained_ids = {
        member_id
        for member_id, bottleneck in find_bottlenecks(view).items()
        if bottleneck.confidence is not Confidence.UNSURE
    }
    return bool(explained_ids) and all(
        row.is_healthy or row.member.id in explained_ids | probed_ids for row in build_member_rows(view)
    )


def _print_diagnoses(view: ClusterView, members: Sequence[Member], *, as_json: bool) -> int:
    """Print the diagnosis of each member, and return the exit code."""
    from etcdtui.model.cluster.probe import MemberProbeResult
    from etcdtui.model.diagnosis.causes import SLOW_CAUSES
    from etcdtui.model.diagnosis.report import Cause, diagnose_member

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
            diagnosis.cause in SLOW_CAUSES,
            diagnosis.name,
        )
    )
    if as_json:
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
    """Mark a healthy diagnosis as unsure if the member's performance or its host was not checked in time."""
    from etcdtui.model.diagnosis.causes import Confidence
    from etcdtui.monitoring.readiness import are_invariants_checked

    cluster_checks = [_PROFILE_CHECK] if view.profile is None else []
    if not are_invariants_checked(view):
        cluster_checks.append(_INVARIANTS_CHECK)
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
    return f"no result in time for {join_with_and(diagnosis.unfinished_checks)}"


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
        "ruled_out": diagnosis.ruled_out,
        "unfinished": diagnosis.unfinished_checks,
        "host_evidence": [
            {"topic": observation.topic, "checked": bool(observation.lines), "lines": observation.lines}
            for observation in diagnosis.host_observations
        ],
    }


def _format_diagnosis(view: ClusterView, diagnosis: DiagnosisReport) -> Iterator[str]:
    from etcdtui.model.diagnosis.causes import Confidence
    from etcdtui.model.diagnosis.host_evidence_text import format_observations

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
    if diagnosis.ruled_out:
        yield f"    ruled out: {join_with_and(diagnosis.ruled_out)}"
    if diagnosis.unfinished_checks:
        yield f"    {_describe_unfinished_checks(diagnosis)}"
    if diagnosis.host_observations:
        yield "  Evidence from its host:"
    for topic, line in format_observations(diagnosis.host_observations):
        yield f"    {topic:<14}{line}"
