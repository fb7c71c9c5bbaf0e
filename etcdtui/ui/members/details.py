"""Details of a member or a finding, as documents."""

import time
from collections.abc import Iterable
from typing import Any

from etcdtui import text
from etcdtui.advice_text import Advice
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.certificate_expiry import is_due_for_renewal
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.platform import Certificate, DiskSpace
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.pod_report import explain_old_pod_report
from etcdtui.model.cluster.storage.database_growth import estimate_growth
from etcdtui.model.cluster.view import (
    HOST_MAX_AGE_SECONDS,
    ClusterView,
    EndpointTransport,
    EndpointView,
)
from etcdtui.model.membership.members import UNKNOWN_ID, DiskMetrics
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import sanitize
from etcdtui.ui.documents.document import Document
from etcdtui.ui.finding_text import make_finding_entry, render_finding_evidence
from etcdtui.ui.members.database_chart import render_quota_bar, render_size_history
from etcdtui.ui.rendering.document_rows import (
    TITLE_WIDTH,
    make_heading,
    make_titled_row,
    make_titled_rows,
    render_error,
)
from etcdtui.ui.rendering.latency_bars import render_sparkline
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, fit_to_width
from etcdtui.ui.rendering.symbols import (
    SEVERITY_SYMBOLS,
    choose_member_symbol,
    describe_member_state,
    explain_etcdctl_fallback,
    format_age_if_stale,
    format_api_age_if_stale,
)
from etcdtui.ui.screen_state import ScreenState

DISK_WARNING_FRACTION = 0.9  # a disk that is fuller than this is highlighted


def make_member_document(state: ScreenState, member_id: int) -> Document | None:
    """Return the details of a member, or None if it is no longer in the member list."""
    row = state.health.find_member(member_id)
    if row is None:
        return None
    symbol, role = choose_member_symbol(state.assessment, row)
    # If the problem started before monitoring did, only a minimum duration is known.
    min_duration = ""
    if row.predates_monitoring:
        min_duration = f" {row.format_problem_duration(state.view.now)}".rstrip()
    name = sanitize(row.member.label, 200)
    short_name = state.short_names.get(name, name)
    title: Line = (
        (short_name, Role.STRONG),
        (f"  {symbol} {describe_member_state(state.assessment, row)}{min_duration}", role),
        (f"  {row.role}" if row.role else "", Role.PLAIN),
    )
    problem = row.problem
    error_paragraphs = (
        [*render_error(problem.message, problem.hint), Paragraph(())] if problem is not None else []
    )
    paragraphs = [
        *error_paragraphs,
        *([make_titled_row("Name", name)] if name != short_name else ()),
        *_render_identity(row),
        *_render_status(row, state),
    ]
    if (gap := state.view.host_gap) is not None:
        paragraphs += [*_render_pod(row, state), *_render_unread("Host and latency", gap)]
    else:
        paragraphs += [*make_heading("Latency"), *_render_latency(row)]
        paragraphs += [*_render_pod(row, state), *_render_host(row, state)]
    return Document(title, tuple(paragraphs))


def make_finding_document(state: ScreenState, key: str) -> Document | None:
    """Return the details of a finding, or None if it no longer exists."""
    finding = next((candidate for candidate in state.findings if candidate.key == key), None)
    if finding is None:
        return None
    symbol, role = SEVERITY_SYMBOLS[finding.severity]
    subject = f"  {sanitize(finding.subject)}" if finding.subject else ""
    paragraphs = [*make_finding_entry(finding).paragraphs, Paragraph(()), *render_finding_evidence(finding)]
    title = ((f"{symbol} {finding.severity.value}", role), (subject, Role.PLAIN))
    return Document(title, tuple(paragraphs), shows_members=True)


# Labels for faults whose value would sound odd before "for 12 s".
_FAULT_LABELS = {
    Fault.TLS: "TLS failing",
    Fault.LOGIN: "login refused",
    Fault.HOST_KEY: "host key not accepted",
    Fault.HOST_KEY_CHANGED: "different host key",
    Fault.NO_TOOLS: "a command failing",
    Fault.NO_QUORUM_READ: "no quorum read",
}


def _format_reading_status(reading: Reading[Any], view: ClusterView) -> Span:
    """Describe how old a reading is, and its current problem if it has one."""
    now = view.now
    if reading.problem is not None:
        description = _FAULT_LABELS.get(reading.problem.fault, reading.problem.fault.value)
        if reading.failing_since is not None:
            description += f" for {text.format_short_duration(now - reading.failing_since)}"
        if reading.read_at is not None:
            description += f"; last known {text.format_short_duration(reading.age(now))} ago"
        return description, Role.WARN
    if reading.read_at is None:
        return "still unknown", Role.MUTED
    seconds = reading.age(now) or 0.0
    if seconds >= 1:
        return f"{text.format_short_duration(seconds)} ago", Role.MUTED
    return "as saved" if view.origin else "live", Role.MUTED


def _mute_if_stale(paragraphs: Iterable[Paragraph], is_stale: bool) -> list[Paragraph]:
    """Return the paragraphs, muted if they are stale. That includes their warnings."""
    if not is_stale:
        return list(paragraphs)
    return [
        Paragraph(tuple((span_text, Role.MUTED) for span_text, _ in paragraph.line), paragraph.indent)
        for paragraph in paragraphs
    ]


def _render_identity(row: MemberHealth) -> list[Paragraph]:
    member = row.member
    voting = "no (learner)" if member.learner else "yes"
    return [
        make_titled_row("Member ID", member.listed_id or "unknown"),
        *make_titled_rows("Client URLs", member.client_urls),
        *make_titled_rows("Peer URLs", member.peer_urls),
        make_titled_row("Voting", voting if member.listed else "unknown"),
    ]


def _render_status(row: MemberHealth, state: ScreenState) -> list[Paragraph]:
    if row.endpoint is None:
        return [*make_heading("Status"), make_titled_row("", "It has no client URL to query.", Role.MUTED)]
    note, role = _format_reading_status(row.endpoint.status, state.view)
    status = row.status
    if status is None:
        return make_heading("Status", note, role)
    database = text.format_size(status.db_size or None)
    if status.db_size and status.db_in_use:  # A pasted table has 0 for each number that it lacks.
        free_share = 1 - status.db_in_use / status.db_size
        database += f", in use {text.format_size(status.db_in_use)} ({free_share:.0%} unused)"
    index, applied = (
        text.format_number(number or None) for number in (status.raft_index, status.raft_applied)
    )
    rows = [
        make_titled_row("Version", sanitize(status.version)),
        make_titled_row("Leader", _name_leader(state, status.leader_id)),
        make_titled_row("Database", database),
        *_render_size_charts(state.view, status.db_size, row.quota),
        make_titled_row("Raft term", str(status.raft_term or "–")),
        make_titled_row("Raft index", f"{index}, applied {applied}"),
        make_titled_row(
            "Behind leader", "–" if row.lag is None else text.format_count(row.lag, "entry", "entries")
        ),
        make_titled_row("Revision", text.format_number(status.revision or None)),
        make_titled_row("Alarms", ", ".join(status.alarms) or "none"),
    ]
    if status.errors:
        rows += make_titled_rows("Errors", status.errors)
    transport_row = make_titled_row("Queried via", _describe_transport(row.endpoint, state.view))
    return [*make_heading("Status", note, role), *_mute_if_stale(rows, not row.is_current), transport_row]


def _name_leader(state: ScreenState, leader_id: int) -> str:
    if leader_id in (0, UNKNOWN_ID):
        return "none known"
    leader = state.health.find_member(leader_id)
    return (
        replace_names(sanitize(leader.member.label, 200), state.short_names) if leader else f"{leader_id:x}"
    )


def _render_size_charts(view: ClusterView, size: int, quota: int | None) -> Iterable[Paragraph]:
    """Render the share of the quota in use, and the size over the days that have backups."""
    if not quota:
        return (make_titled_row("Quota", "unknown"),)
    charts = (
        ("Quota", render_quota_bar(size, quota)),
        ("History", render_size_history(estimate_growth(view, size, quota))),
    )
    return [
        Paragraph(((fit_to_width(title, TITLE_WIDTH), Role.MUTED), *line), TITLE_WIDTH)
        for title, line in charts
        if line
    ]


def _describe_transport(endpoint: EndpointView, view: ClusterView) -> str:
    if endpoint.transport is EndpointTransport.ETCDCTL and not view.hosts:
        return "etcdctl"
    host = sanitize(endpoint.gateway_host or view.query_host, 100) or "no host at the moment"
    if endpoint.transport is EndpointTransport.ETCDCTL:
        return f"{host}, using etcdctl: {explain_etcdctl_fallback(view)}"
    return f"{host}, over a persistent connection" if endpoint.transport is EndpointTransport.PIPE else host


def _render_latency(row: MemberHealth) -> list[Paragraph]:
    """Render a member's quorum and local read latencies with their bars, then its disk metrics."""
    if row.endpoint is None:
        return []
    if row.endpoint.transport is EndpointTransport.ETCDCTL and not row.endpoint.linearizable.samples:
        took = text.format_milliseconds(row.endpoint.health_check_duration)
        return [
            make_titled_row(
                "quorum read", f"– not measured; etcdctl took {took} ms including connection setup"
            )
        ]
    paragraphs: list[Paragraph] = []
    for title, series in (("quorum read", row.endpoint.linearizable), ("local", row.endpoint.serializable)):
        statistics = {
            "last": series.last,
            "p50": series.percentile(0.5),
            "p99": series.percentile(0.99),
            "max": series.percentile(1.0),
        }
        numbers = "  ".join(f"{name} {text.format_milliseconds(value)}" for name, value in statistics.items())
        failed_count = sum(1 for sample in series.samples if sample is None)
        failure_note = f"  {failed_count} of {len(series.samples)} failed" if failed_count else ""
        paragraphs.append(
            Paragraph(
                (
                    (fit_to_width(title, TITLE_WIDTH), Role.MUTED),
                    (numbers, Role.PLAIN),
                    (f" ms{failure_note}", Role.MUTED),
                ),
                TITLE_WIDTH,
            )
        )
        paragraphs.append(Paragraph(((" " * TITLE_WIDTH, Role.PLAIN), *render_sparkline(series, 40))))
    return [
        *paragraphs,
        *_mute_if_stale(_render_disk_metrics(row.endpoint.metrics.value), not row.is_current),
    ]


def _render_disk_metrics(metrics: DiskMetrics | None) -> list[Paragraph]:
    if metrics is None:
        return []
    window = (
        f" over {text.format_short_duration(metrics.window)}"
        if metrics.window is not None
        else " since it started"
    )
    fsync = text.format_milliseconds(metrics.fsync_p99)
    commit = text.format_milliseconds(metrics.commit_p99)
    peers = f"long-term round trip p99 {text.format_milliseconds(metrics.peer_rtt_p99)} ms"
    if metrics.leader_changes is not None:
        peers += f", {text.format_count(metrics.leader_changes, 'leader change')} since it started"
    return [
        make_titled_row("disk", f"fsync p99 {fsync} ms, commit p99 {commit} ms{window}"),
        make_titled_row("peers", peers),
    ]


def _render_unread(heading: str, unknown: Unknown) -> list[Paragraph]:
    return [*make_heading(heading), make_titled_row("", f"Not read: {unknown.explanation}.", Role.MUTED)]


def _render_pod(row: MemberHealth, state: ScreenState) -> list[Paragraph]:
    pod = row.pod
    view = state.view
    if pod is None:
        pods = view.platform.pods
        if isinstance(pods, Unknown) and view.api_configured:
            return _render_unread("Pod", pods)
        return []
    own_reading = view.last_platform.readings.get(ApiPart.PODS)
    reading = own_reading if own_reading is not None and view.api.problem is None else view.api
    note, role = _format_reading_status(reading, view)
    waiting = f", {sanitize(pod.waiting)}" if pod.waiting else ""
    ready = f"{pod.ready}/{pod.containers}, {sanitize(pod.phase)}, {pod.restarts} restarts{waiting}"
    if reason := explain_old_pod_report(view, row):
        ready = f"last reported as {ready}; {reason}"
    rows = [make_titled_row("Name", sanitize(pod.name)), make_titled_row("Ready", ready)]
    is_stale = bool(reason or format_api_age_if_stale(view, ApiPart.PODS))
    return [*make_heading("Pod", note, role), *_mute_if_stale(rows, is_stale)]


def _render_host(row: MemberHealth, state: ScreenState) -> list[Paragraph]:
    """Render the connection to the member's host, then its disks, clock, manifests and certificates."""
    now = state.view.now
    paragraphs = make_heading("Host")
    host = row.host
    if host is None:
        return [*paragraphs, make_titled_row("", "No host of this name is known.", Role.MUTED)]
    link, link_role = _format_reading_status(host.link, state.view)
    role = link_role if host.link.problem else Role.PLAIN
    round_trip = f"{text.format_milliseconds(host.link.value)} ms, " if host.link.value is not None else ""
    paragraphs.append(
        make_titled_row(host.access_method.label, f"{sanitize(host.address)}, {round_trip}{link}", role)
    )
    if host.link.problem is not None:
        paragraphs.append(make_titled_row("", sanitize(host.link.problem.message, 1000), Role.WARN))
    facts = host.facts.value
    note, role = _format_reading_status(host.facts, state.view)
    paragraphs.append(make_titled_row("Last checked", note, role))
    if facts is None:
        return paragraphs
    if not facts.has_host_access:
        key = get_hint_style().format_write_key(WriteKey.BACKUP, state.view.read_only)
        note = Advice("Only etcd's pod is visible.", cite_hint("To see backups and jobs, take a backup", key))
        paragraphs.append(make_titled_row("", note))
    offset = facts.clock_offset
    rows = [
        _render_disk_space("Data disk", facts.data_disk),
        _render_disk_space("Backup disk", facts.backup_disk),
        make_titled_row("Clock", "–" if offset is None else f"{offset:+.2f} s relative to this machine"),
        *make_titled_rows("Manifests", facts.manifests if facts.has_host_access else ("not visible",)),
    ]
    certificates = sorted(facts.certificates, key=lambda certificate: certificate.not_after)
    for i, certificate in enumerate(certificates):
        rows.append(_render_certificate("Certificates" if i == 0 else "", certificate, now))
    is_stale = bool(format_age_if_stale(host.facts, now, HOST_MAX_AGE_SECONDS))
    return [*paragraphs, *_mute_if_stale(rows, is_stale)]


def _render_disk_space(title: str, disk: DiskSpace | None) -> Paragraph:
    if disk is None:
        return make_titled_row(title, "–", Role.MUTED)
    inodes = f", {text.format_number(disk.inodes_free)} inodes" if disk.inodes_free is not None else ""
    free = f"{text.format_size(disk.free)} of {text.format_size(disk.total)} free{inodes}"
    role = Role.WARN if disk.used_fraction > DISK_WARNING_FRACTION else Role.PLAIN
    return make_titled_row(title, f"{free}  {sanitize(disk.path)}", role)


def _render_certificate(title: str, certificate: Certificate, now: float) -> Paragraph:
    seconds_left = certificate.not_after - now
    expiry_date = time.strftime("%Y-%m-%d", time.gmtime(certificate.not_after))
    if seconds_left <= 0:
        description = f"expired {text.format_short_duration(-seconds_left)} ago"
        role = Role.BAD
    else:
        description = f"{text.format_short_duration(seconds_left)} left"
        role = Role.WARN if is_due_for_renewal(certificate, now) else Role.PLAIN
    file_name = certificate.path.rsplit("/", 1)[-1]
    return make_titled_row(title, f"{expiry_date}  {description}  {sanitize(file_name)}", role)
