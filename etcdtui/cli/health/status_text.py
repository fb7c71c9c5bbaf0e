"""Formats a cluster view as text or JSON for the status command. Pure."""

import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from etcdtui import text
from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.cli.health.next_steps import format_next_steps, format_step_details
from etcdtui.cli.name_fields import names_to_json
from etcdtui.cli.terminal_output import ColouredText, Tone
from etcdtui.guidance.next_step import NextStep
from etcdtui.model.assessment.assessment import Assessment, assess_cluster
from etcdtui.model.assessment.headline import describe_origin, format_member_count, format_reported_count
from etcdtui.model.backups.locations import Backup, LocationView
from etcdtui.model.cluster.health import HealthLevel, MemberHealth, MemberState
from etcdtui.model.cluster.invariants.checks import InvariantState
from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.storage.backup_inventory import find_latest_verified_backup, is_from_other_cluster
from etcdtui.model.cluster.topology import describe_fault_tolerance
from etcdtui.model.cluster.unread_sources import UnreadSource, list_unread_sources
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import NOT_READ_FINDING_KEY, Finding, Severity, group_findings_by_cause
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, lay_out_evidence, make_rows
from etcdtui.model.sources.origin import Origin
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import describe_unknown, get_seen
from etcdtui.procedures.reports.findings_json import finding_to_json, step_to_json

SCHEMA_VERSION = 1
MIN_NAME_WIDTH = 24  # columns
MAX_LOG_EVENTS = 8
MIN_STATE_WIDTH = 10
SEVERITY_SYMBOLS = {
    Severity.CRITICAL: ("✗", Tone.BAD),
    Severity.WARNING: ("▲", Tone.WARN),
    Severity.ADVICE: ("·", Tone.PLAIN),
    Severity.GOOD: ("✓", Tone.GOOD),
}
LEVEL_TONES = {
    HealthLevel.HEALTHY: Tone.GOOD,
    HealthLevel.DEGRADED: Tone.WARN,
    HealthLevel.NO_QUORUM: Tone.BAD,
    HealthLevel.UNKNOWN: Tone.WARN,
}


def choose_exit_code(assessment: Assessment, fail_on: str | None) -> int:
    """Return the health level, but 1 beside a doubtful vote. With ``fail_on``, findings decide on 0 or 1."""
    level = assessment.health.level
    if fail_on is None and level is HealthLevel.HEALTHY:
        return int(assessment.dependable_quorum.healthy < assessment.health.quorum.healthy)
    if fail_on is None or level in (HealthLevel.NO_QUORUM, HealthLevel.UNKNOWN):
        return int(level)
    failing = (Severity.CRITICAL, Severity(fail_on))
    return int(any(finding.severity in failing for finding in assessment.findings))


def status_to_json(assessment: Assessment) -> dict[str, Any]:
    """Return the status in the format that the manual's json page documents.

    Sizes are in bytes, ages in seconds and latencies in milliseconds.
    """
    view, health, findings = assessment.view, assessment.health, assessment.findings
    leader = health.leader
    version = get_seen(view.last_platform.version, None)
    platform_version = None if view.api.read_at is None else ""
    members = [_member_to_json(view, row) | _pasted_member_to_json(view, row) for row in health.members]
    leader_name = (leader.member.name or None) if leader else None
    last_verified = find_latest_verified_backup(view)
    return {
        "schema": SCHEMA_VERSION,
        **names_to_json(view),
        "at": view.now,
        "saved": origin_to_json(view.origin),
        "verdict": health.level.json_value,
        "headline": assessment.headline[0],
        "exit_code": choose_exit_code(assessment, None),
        "sentence": health.summary,
        "source": health.source,
        "age": _round_seconds(health.age),
        "voters": health.quorum.voters,
        "voters_well": health.quorum.healthy,
        "quorum": health.quorum.needed if health.quorum.voters else None,
        "can_lose": assessment.dependable_quorum.fault_tolerance,
        "leader": leader_name,
        "asked_through": view.query_host or None,
        "platform_version": version.version if version else platform_version,
        "rejecting_writes": bool(health.write_outage) or health.level is HealthLevel.NO_QUORUM,
        "invariants": [
            {
                "name": check.invariant,
                "state": check.state,
                "summary": check.summary,
                "evidence": list(check.details),
            }
            for check in health.invariants
        ],
        "members": members,
        "hosts": [_host_to_json(host, view.now) for host in view.hosts],
        "api": _api_to_json(view) if view.api_configured else None,
        "not_read": unread_to_json(view),
        "backups": [
            {
                "taken": backup.stamp,
                "host": backup.host,
                "directory": backup.directory,
                "files": [{"name": file.name, "size": file.size} for file in backup.files],
                "state": backup.completeness.value,
                "complete": backup.is_complete,
                "possibly_dirty": backup.dirty,
            }
            for backup in view.backups
        ],
        "places": [
            _location_to_json(location_view, view.now)
            for location_view in view.locations
            if not location_view.location.is_host
        ],
        "known_backups": [_backup_to_json(backup, view) for backup in view.known_backups],
        "last_proven": _backup_to_json(last_verified, view) if last_verified else None,
        "next_steps": [step_to_json(step) for step in assessment.next_steps],
        "findings": [finding_to_json(finding) for finding in findings],
    }


def origin_to_json(origin: Origin | None) -> dict[str, Any] | None:
    if origin is None:
        return None
    return {
        "kind": origin.kind.value,
        "time_estimated": origin.is_time_estimated,
        "problems": origin.problems,
        "left_out": origin.left_out,
    }


def unread_to_json(view: ClusterView) -> list[dict[str, Any]]:
    return unread_sources_to_json(list_unread_sources(view))


def unread_sources_to_json(sources: Iterable[UnreadSource]) -> list[dict[str, Any]]:
    return [
        {
            "source": source.kind.value,
            "name": source.name or None,
            "reason": source.unknown.reason.value,
            "sentence": describe_unknown([source.unknown]),
        }
        for source in sources
    ]


def format_status(
    assessment: Assessment, findings: Sequence[Finding] | None = None, log_review: LogReview | None = None
) -> Iterator[str]:
    """Yield the verdict, the members and the findings as lines, with untrusted text sanitized.

    ``findings`` are shown instead of those of the assessment.
    """
    view, health = assessment.view, assessment.health
    if health.source == "operator":
        voters = format_reported_count(view, health)
    elif health.level is HealthLevel.UNKNOWN or not health.quorum.voters:
        voters = ""  # a member that was not seen is not unhealthy
    elif health.write_outage:
        voters = f"{health.write_outage}, {format_member_count(health)}"
    else:
        voters = (
            f"{format_member_count(health)}, {describe_fault_tolerance(view, assessment.dependable_quorum)}"
        )
    label, level = assessment.headline
    name = text.sanitize(view.name)
    verdict = ColouredText(
        (name, Tone.STRONG), ": ", (label, LEVEL_TONES[level]), f", {voters}" if voters else ""
    )
    if view.origin is not None and view.origin.is_excerpt:
        yield from _format_excerpt(assessment, verdict, log_review)
        return
    yield verdict
    if view.origin is not None:
        yield ColouredText((f"  {describe_origin(view)}", Tone.MUTED))
    is_confirmed_healthy = health.level is HealthLevel.HEALTHY and health.source == "etcd"
    if not is_confirmed_healthy:  # otherwise the summary only repeats the first line
        yield f"  {text.sanitize(health.summary)}"
    yield from _format_member_table(assessment)
    # A single step is shown with its finding.
    steps = assessment.next_steps if len(assessment.next_steps) > 1 else ()
    shared_run = find_shared_run(view)  # its next step says where it is
    repeated_rows = make_rows("Step", shared_run.lock.progress.step) if shared_run else ()
    shown_steps = [step.message for step in steps]
    for finding in group_findings_by_cause(assessment.findings if findings is None else findings):
        if finding.code is FindingCode.HEALTHY:  # its checks are listed below
            continue
        step = finding.step.message if finding.step and finding.is_step_shown else ""
        is_new_step = bool(step) and not any(shown.endswith(step) for shown in shown_steps)
        if is_new_step and (finding.step in assessment.next_steps or health.source == "output"):
            shown_steps.append(step)
        evidence = tuple(
            row for row in finding.evidence if row.value != health.summary and row not in repeated_rows
        )
        yield from _format_finding(replace(finding, evidence=evidence, is_step_shown=is_new_step))
    if is_confirmed_healthy:
        for check in health.invariants:
            symbol = ("✓", Tone.GOOD) if check.state is InvariantState.HOLDS else ("?", Tone.WARN)
            yield ColouredText("  ", symbol, f" {text.sanitize(check.summary)}.")
    if view.platform.are_csrs_sampled:
        note = Advice(
            "Only a sample of the certificate requests was read. To list them all:",
            ShellCommand("oc get csr"),
        )
        yield ColouredText("  ", ("?", Tone.WARN), " ", note)
    if log_review is not None and log_review.start:
        yield from _format_log_review(log_review)
    yield from format_next_steps(steps)


def _format_excerpt(assessment: Assessment, verdict: str, log_review: LogReview | None) -> Iterator[str]:
    """Begin with what a paste or a log shows. The missing verdict comes last."""
    health = assessment.health
    has_verdict = health.level is not HealthLevel.UNKNOWN
    if has_verdict:
        yield verdict
    is_quoting = any(finding.code is FindingCode.QUOTED_MESSAGE for finding in assessment.findings)
    if health.source in ("output", "operator") and (has_verdict or not is_quoting):
        yield f"  {text.sanitize(health.summary)}"
    findings = sorted(group_findings_by_cause(assessment.findings), key=_rank_in_excerpt)
    shown_steps: list[NextStep] = []
    shown_cautions: set[str] = set()
    for finding in (finding for finding in findings if finding.code is not FindingCode.HEALTHY):
        step, is_last = finding.step, finding.key == NOT_READ_FINDING_KEY
        if is_last:
            yield from _format_excerpt_log(assessment, log_review)
        is_new_step = step is not None and not any(
            shown.message.endswith(step.message) or (is_last and shown.command == step.command)
            for shown in shown_steps
        )
        shown_steps += filter(None, [step])
        caution = "" if finding.caution in shown_cautions else finding.caution
        shown_cautions.add(caution)
        evidence = tuple(row for row in finding.evidence if row.value != health.summary)
        summary = f"{verdict}. {finding.summary}" if is_last and not has_verdict else finding.summary
        yield from _format_finding(
            replace(finding, summary=summary, evidence=evidence, caution=caution, is_step_shown=is_new_step)
        )


def _rank_in_excerpt(finding: Finding) -> tuple[bool, bool]:
    return finding.code is FindingCode.NOT_READ, finding.key == NOT_READ_FINDING_KEY


def _format_excerpt_log(assessment: Assessment, review: LogReview | None) -> Iterator[str]:
    """Leave out a single event, which its finding already describes."""
    has_finding = any(finding.code is FindingCode.LOGGED_HARM for finding in assessment.findings)
    if review is not None and review.start and (len(review.events) > 1 or not has_finding):
        yield from _format_log_review(review)
    if (origin := assessment.view.origin) is not None and not origin.is_file_time:
        yield ColouredText((f"  {describe_origin(assessment.view)}", Tone.MUTED))


def _format_log_review(review: LogReview) -> Iterator[str]:
    from etcdtui.procedures.reports.history.build import build_log_history  # only for saved files

    def format_time(at: float) -> str:
        return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(at))

    title = f"  {'Incomplete logs' if review.gaps else 'Logs'} since {format_time(review.start)} UTC: "
    yield ColouredText((title, Tone.STRONG), review.verdict)
    events = build_log_history(review)[::-1]
    if earlier := events[:-MAX_LOG_EVENTS]:
        yield ColouredText((f"      ({text.format_count(len(earlier), 'earlier event')})", Tone.MUTED))
    rows = (
        EvidenceRow(format_time(event.start), text.sanitize(event.describe(event.end)))
        for event in events[-MAX_LOG_EVENTS:]
    )
    yield from format_evidence(tuple(rows), indent=6)


def _format_member_table(assessment: Assessment) -> Iterator[str]:
    health = assessment.health
    if not health.members or health.source == "output":  # A finding lists pasted members.
        return
    names = [text.sanitize(row.member.label, 60) for row in health.members]
    name_width = max([MIN_NAME_WIDTH, *map(len, names)])
    state_width = max([MIN_STATE_WIDTH, *(len(row.state.value) for row in health.members)])
    titles = (
        f"  {'MEMBER':<{name_width}} {'STATE':<{state_width}} {'ROLE':<9} {'VERSION':<8} {'DB':>6} LATENCY"
    )
    yield ColouredText((titles, Tone.MUTED))
    for name, row in zip(names, health.members, strict=True):
        version = text.sanitize(row.status.version, 40) if row.status else "–"
        db_size = text.format_size(row.status.db_size if row.status else None)
        yield ColouredText(
            f"  {name:<{name_width}} ",
            (f"{assessment.describe_state(row):<{state_width}}", _choose_member_tone(assessment, row)),
            f" {row.role or '–':<9} {version:<8} {db_size:>6} {_format_latency(row)}",
        )


def _choose_member_tone(assessment: Assessment, row: MemberHealth) -> Tone:
    if assessment.is_awaiting_quorum(row):
        return Tone.WARN
    if row.state is MemberState.HEALTHY:
        return Tone.GOOD
    return (
        Tone.WARN if row.is_healthy or row.state in (MemberState.UNKNOWN, MemberState.LEARNER) else Tone.BAD
    )


def _format_finding(finding: Finding) -> Iterator[str]:
    symbol, tone = SEVERITY_SYMBOLS[finding.severity]
    yield ColouredText((f"  {symbol} {text.sanitize(finding.summary)}", tone))
    if finding.next_step:
        yield ColouredText((Advice("      →", text.sanitize(finding.next_step, 2000)), Tone.ACTION))
    if finding.step and finding.step.message in finding.next_step:
        yield from format_step_details(finding.step, indent=8)
    yield from format_evidence(finding.evidence_with_alert, indent=6)


def format_evidence(rows: EvidenceRows, *, indent: int) -> Iterator[ColouredText]:
    for cells in lay_out_evidence(rows):
        line = ColouredText(
            (" " * indent + cells.label, Tone.MUTED),
            (cells.value, Tone.WARN if cells.is_over_limit else Tone.PLAIN),
            (cells.limit, Tone.MUTED),
        )
        line.text_column = indent + len(cells.label)
        yield line


def _member_to_json(view: ClusterView, row: MemberHealth) -> dict[str, Any]:
    from etcdtui.model.cluster.pod_report import explain_old_pod_report

    status = row.status
    endpoint = row.endpoint
    diagnosis = assess_cluster(view).get_diagnosis(row.member.id) if row.member.id else None
    return {
        "id": row.member.listed_id,
        "name": row.member.name,
        "state": row.state.value,
        "cause": diagnosis.cause if diagnosis else None,
        "role": row.role or None,
        "learner": row.member.learner,
        "client_urls": list(row.member.client_urls),
        "peer_urls": list(row.member.peer_urls),
        "problem": row.problem.message if row.problem else None,
        "fault": row.problem.fault.value if row.problem else None,
        "current": row.is_current,
        "age": _round_seconds(row.age),
        "version": status.version if status else None,
        "db_size": status.db_size if status else None,
        "db_in_use": status.db_in_use if status else None,
        "raft_term": status.raft_term if status else None,
        "raft_index": status.raft_index if status else None,
        "raft_applied": status.raft_applied if status else None,
        "raft_lag": row.lag,
        "revision": status.revision if status else None,
        "alarms": list(status.alarms) if status else [],
        "latency_ms": {
            "linearizable": _to_milliseconds(endpoint.linearizable.last if endpoint else None),
            "serializable": _to_milliseconds(endpoint.serializable.last if endpoint else None),
        },
        "asked_by": (endpoint.transport.value or None) if endpoint else None,
        "pod_ready": f"{row.pod.ready}/{row.pod.containers}"
        if row.pod and not explain_old_pod_report(view, row)
        else None,
    }


def _pasted_member_to_json(view: ClusterView, row: MemberHealth) -> dict[str, Any]:
    """Return what a table shows of the member, with null where the view has only a placeholder."""
    shown = view.pasted.find_member(row.member.id) if view.pasted else None
    if shown is None:
        return {}
    names = ("version", "db_size", "db_in_use", "raft_term", "raft_index", "raft_applied")
    state = row.state
    if not shown.fault and (shown.is_learner or shown.alarms):  # Its other answers may be missing.
        state = MemberState.LEARNER if shown.is_learner else MemberState.ALARM
    return {
        **{name: getattr(shown, name) for name in names},
        "id": shown.hex_id,
        "state": state.value,
        "problem": shown.status_failure or shown.health_failure or None,
        "fault": row.problem.fault.value if row.problem and shown.fault else None,
        "alarms": list(shown.alarms),
        "revision": (row.status and row.status.revision) or None,
    }


def _host_to_json(host: HostView, now: float) -> dict[str, Any]:
    # In the configuration, the address "local" means this machine, which needs no transport.
    reach = "local" if host.address == "local" else host.access_method.value
    fields = {"name": host.name, "address": host.address, "reach": reach if host.link.read_at else None}
    return {**fields, **_reading_to_json(host.link, now)}


def _location_to_json(location_view: LocationView, now: float) -> dict[str, Any]:
    return {
        "kind": location_view.location.kind.value,
        "name": location_view.location.name,
        **_reading_to_json(location_view.copies, now),
    }


def _backup_to_json(backup: Backup, view: ClusterView) -> dict[str, Any]:
    return {
        "stamp": backup.stamp,
        "taken_at": backup.taken_at,
        "complete": backup.is_complete,
        "packed": backup.is_packed,
        "proven": backup.is_verified,
        "off_cluster": backup.is_off_cluster,
        "foreign": is_from_other_cluster(view, backup),
        "possibly_dirty": backup.dirty,
        "size": backup.size,
        "revision": backup.revision,
        "copies": [
            {
                "kind": copy.location.kind.value,
                "place": copy.location.name,
                "directory": copy.file_set.directory,
                "complete": copy.is_complete,
                "proven": copy.is_verified,
                "encrypted": copy.encrypted,
                "trouble": copy.manifest_error or None,
            }
            for copy in backup.copies
        ],
    }


def _api_to_json(view: ClusterView) -> dict[str, Any]:
    return {**_reading_to_json(view.api, view.now), "via": view.api_route.host or None}


def _reading_to_json(reading: Reading[Any], now: float) -> dict[str, Any]:
    return {
        "answers": reading.problem is None and reading.read_at is not None,
        "problem": reading.problem.message if reading.problem else None,
        "age": _round_seconds(reading.age(now)),
    }


def _format_latency(row: MemberHealth) -> str:
    latency = row.endpoint.linearizable.last if row.endpoint else None
    return f"{text.format_milliseconds(latency)} ms" if latency is not None else ""


def _to_milliseconds(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds * 1000, 2)


def _round_seconds(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds, 1)
