"""Details of a member, a finding or the latencies, as documents."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

from etcdtui import text
from etcdtui.model.advice.database_growth import growth
from etcdtui.model.cluster.certificate_expiry import is_due
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.platform import Certificate, DiskSpace
from etcdtui.model.cluster.view import FRESH_API, FRESH_HOST, ClusterView, EndpointView, Transport
from etcdtui.model.members import DiskMetrics
from etcdtui.model.problems import Fault
from etcdtui.model.readings import Reading
from etcdtui.model.write_keys import WriteKey
from etcdtui.text import clean
from etcdtui.ui.documents.document import Document
from etcdtui.ui.finding_text import in_full
from etcdtui.ui.members.database_chart import history, quota_bar
from etcdtui.ui.messages import FindingChosen, LatencyChosen
from etcdtui.ui.rendering.document_rows import TITLES, failure, heading, titled, titled_each
from etcdtui.ui.rendering.latency_bars import NO_LATENCY, SCALE, spark
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, Span, fit
from etcdtui.ui.rendering.symbols import SEVERITY, STATE, aged, asked_through, state_words, why_etcdctl
from etcdtui.ui.screen_state import ScreenState

WHAT_LATENCY_MEANS = (
    ("quorum read", "confirmed by a quorum, like the API server's reads"),
    ("local", "answered by the member alone"),
    ("both slow", "suspect that member; if only quorum reads are slow, suspect the leader or the network"),
    ("disk", "recommended: fsync (WAL) below 10 ms, commit below 25 ms"),
)


def describer(chosen: FindingChosen | LatencyChosen) -> Callable[[ScreenState], Document | None]:
    """Return the function that builds the document for the chosen subject from a screen state."""
    if isinstance(chosen, FindingChosen):
        return partial(finding_document, key=chosen.key)
    return latency_document


def member_document(state: ScreenState, member_id: int) -> Document | None:
    """Return the details of a member, or None if it is no longer in the member list."""
    row = state.health.member(member_id)
    if row is None:
        return None
    sign, role = STATE[row.state]
    at_least = f" {row.lasted(state.view.now)}".rstrip() if row.found_so else ""
    title: Line = (
        (clean(row.member.label, 200), Role.STRONG),
        (f"  {sign} {state_words(row, state.view.now)}{at_least}", role),
        (f"  {row.role}" if row.role else "", Role.PLAIN),
    )
    problem = row.problem
    trouble = [*failure(problem.message, problem.hint), Paragraph(())] if problem is not None else []
    parts = [
        *trouble,
        *_identity(row),
        *_status(row, state),
        *heading("Latency"),
        *_latency(row),
        *_host(row, state),
    ]
    return Document(title, tuple(parts))


def finding_document(state: ScreenState, key: str) -> Document | None:
    """Return the details of a finding, or None if it no longer exists."""
    finding = next((f for f in state.findings if f.key == key), None)
    if finding is None:
        return None
    sign, role = SEVERITY[finding.severity]
    subject = f"  {clean(finding.subject)}" if finding.subject else ""
    paragraphs: list[Paragraph] = []
    for paragraph in in_full(finding):
        paragraphs += [paragraph, Paragraph(())]
    return Document(((f"{sign} {finding.severity.value}", role), (subject, Role.PLAIN)), tuple(paragraphs))


def latency_document(state: ScreenState) -> Document:
    """Return the latency page, with longer bars, all percentiles and an explanation."""
    parts = [Paragraph(((SCALE, Role.MUTED),)), *_seen_from(state.view), Paragraph(())]
    for row in state.health.members:
        if row.endpoint is not None:
            parts += [
                Paragraph(((clean(row.member.label, 100), Role.STRONG),)),
                *_latency(row),
                Paragraph(()),
            ]
    parts += heading("What it means")
    parts += [titled(title, words) for title, words in WHAT_LATENCY_MEANS]
    return Document((("Latency", Role.STRONG), (" · linearizable read, ms", Role.PLAIN)), tuple(parts))


def _seen_from(view: ClusterView) -> list[Paragraph]:
    if not view.speaking:
        return []
    words = f"Members are queried {asked_through(view)}."
    if any(endpoint.way is Transport.ETCDCTL for endpoint in view.endpoints):
        words += f" etcdctl is used because: {why_etcdctl(view)}. {NO_LATENCY}"
    return [Paragraph(((words, Role.PLAIN),))]


# Labels for faults whose value would sound odd before "for 12 s".
_FAULTS = {
    Fault.TLS: "TLS failing",
    Fault.LOGIN: "login refused",
    Fault.HOST_KEY: "host key not accepted",
    Fault.OTHER_HOST: "different host key",
    Fault.NO_TOOLS: "a command failing",
    Fault.NO_QUORUM_READ: "no quorum read",
}


def _source(reading: Reading[Any], now: float) -> Span:
    """Describe how old a reading is, and its current problem if it has one."""
    if reading.problem is not None:
        since = f" for {text.age(now - reading.since)}" if reading.since is not None else ""
        old = f"; last known {text.age(reading.age(now))} ago" if reading.at is not None else ""
        return f"{_FAULTS.get(reading.problem.fault, reading.problem.fault.value)}{since}{old}", Role.WARN
    if reading.at is None:
        return "not known yet", Role.MUTED
    seconds = reading.age(now) or 0.0
    return "live" if seconds < 1 else f"{text.age(seconds)} ago", Role.MUTED


def _faded(paragraphs: Iterable[Paragraph], old: bool) -> list[Paragraph]:
    """Return the paragraphs, muted if they are stale. That includes their warnings."""
    if not old:
        return list(paragraphs)
    return [Paragraph(tuple((words, Role.MUTED) for words, _ in p.line), p.indent) for p in paragraphs]


def _identity(row: MemberHealth) -> list[Paragraph]:
    member = row.member
    return [
        titled("Member ID", member.hex_id),
        *titled_each("Client URLs", member.client_urls),
        *titled_each("Peer URLs", member.peer_urls),
        titled("Voting", "no (learner)" if member.learner else "yes"),
    ]


def _status(row: MemberHealth, state: ScreenState) -> list[Paragraph]:
    if row.endpoint is None:
        return [*heading("Status"), titled("", "It has no client URL to query.", Role.MUTED)]
    note, role = _source(row.endpoint.status, state.view.now)
    status = row.status
    if status is None:
        return heading("Status", note, role)
    free = 1 - status.db_in_use / status.db_size if status.db_size else 0.0
    rows = [
        titled("Version", clean(status.version)),
        titled("Leader", f"{status.leader_id:x}" if status.leader_id else "none known"),
        titled(
            "Database",
            f"{text.size(status.db_size)}, in use {text.size(status.db_in_use)} ({free:.0%} unused)",
        ),
        *_size_pictures(state.view, status.db_size, row.quota),
        titled("Raft term", str(status.raft_term)),
        titled(
            "Raft index", f"{text.grouped(status.raft_index)}, applied {text.grouped(status.raft_applied)}"
        ),
        titled("Behind leader", "–" if row.lag is None else text.counted(row.lag, "entry", "entries")),
        titled("Revision", text.grouped(status.revision)),
        titled("Alarms", ", ".join(status.alarms) or "none"),
        *(titled_each("Errors", status.errors) if status.errors else []),
    ]
    asked = titled("Queried via", _way(row.endpoint, state.view))
    return [*heading("Status", note, role), *_faded(rows, not row.current), asked]


def _size_pictures(view: ClusterView, size: int, quota: int | None) -> Iterable[Paragraph]:
    """Render the share of the quota in use, and the size over the days that have backups."""
    if not quota:
        return (titled("Quota", "unknown"),)
    pictures = (("Quota", quota_bar(size, quota)), ("History", history(growth(view, size, quota))))
    return [Paragraph(((fit(title, TITLES), Role.MUTED), *line), TITLES) for title, line in pictures if line]


def _way(endpoint: EndpointView, view: ClusterView) -> str:
    host = clean(view.speaking, 100) or "no host at the moment"
    if endpoint.way is Transport.ETCDCTL:
        return f"{host}, using etcdctl: {why_etcdctl(view)}"
    return f"{host}, over a persistent connection" if endpoint.way is Transport.PIPE else host


def _latency(row: MemberHealth) -> list[Paragraph]:
    if row.endpoint is None:
        return []
    if row.endpoint.way is Transport.ETCDCTL and not row.endpoint.linearizable.samples:
        took = text.milliseconds(row.endpoint.took)
        return [titled("quorum read", f"– not measured; etcdctl took {took} ms including connection setup")]
    out: list[Paragraph] = []
    for title, series in (("quorum read", row.endpoint.linearizable), ("local", row.endpoint.serializable)):
        numbers = "  ".join(
            f"{name} {text.milliseconds(value)}"
            for name, value in (
                ("last", series.last),
                ("p50", series.percentile(0.5)),
                ("p99", series.percentile(0.99)),
                ("max", series.percentile(1.0)),
            )
        )
        failed = sum(1 for sample in series.samples if sample is None)
        lost = f"  {failed} of {len(series.samples)} failed" if failed else ""
        out.append(
            Paragraph(
                ((fit(title, TITLES), Role.MUTED), (numbers, Role.PLAIN), (f" ms{lost}", Role.MUTED)), TITLES
            )
        )
        out.append(Paragraph(((" " * TITLES, Role.PLAIN), *spark(series, 40))))
    return [*out, *_faded(_metrics(row.endpoint.metrics.value), not row.current)]


def _metrics(metrics: DiskMetrics | None) -> list[Paragraph]:
    if metrics is None:
        return []
    window = f" over {text.age(metrics.window)}" if metrics.window is not None else " since it started"
    fsync, commit = text.milliseconds(metrics.fsync_p99), text.milliseconds(metrics.commit_p99)
    peers = f"round trip p99 {text.milliseconds(metrics.peer_rtt_p99)} ms"
    if metrics.leader_changes is not None:
        peers += f", {text.counted(metrics.leader_changes, 'leader change')} since it started"
    return [titled("disk", f"fsync p99 {fsync} ms, commit p99 {commit} ms{window}"), titled("peers", peers)]


def _host(row: MemberHealth, state: ScreenState) -> list[Paragraph]:
    now = state.view.now
    out: list[Paragraph] = []
    if row.pod is not None:
        pod = row.pod
        note, role = _source(state.view.api, now)
        waiting = f", {clean(pod.waiting)}" if pod.waiting else ""
        out += heading("Pod", note, role)
        ready = f"{pod.ready}/{pod.containers}, {clean(pod.phase)}, {pod.restarts} restarts{waiting}"
        rows = [titled("Name", clean(pod.name)), titled("Ready", ready)]
        out += _faded(rows, aged(state.view.api, now, FRESH_API) != "")
    if row.host is None:
        return [*out, *heading("Host"), titled("", "No host of this name is known.", Role.MUTED)]
    host = row.host
    link, link_role = _source(host.link, now)
    out += heading("Host")
    role = link_role if host.link.problem else Role.PLAIN
    trip = f"{text.milliseconds(host.link.value)} ms, " if host.link.value is not None else ""
    out.append(titled(host.reach.name_shown, f"{clean(host.address)}, {trip}{link}", role))
    if host.link.problem is not None:
        out.append(titled("", clean(host.link.problem.message, 1000), Role.WARN))
    facts = host.facts.value
    note, role = _source(host.facts, now)
    out.append(titled("Last checked", note, role))
    if facts is None:
        return out
    if not facts.whole:
        key = WriteKey.BACKUP.shown(state.view.read_only)
        note = f"Only etcd's pod is visible. To see backups and jobs, take a backup ({key})."
        out.append(titled("", note))
    offset = facts.clock_offset
    rows = [
        _disk("Data disk", facts.data_disk),
        _disk("Backup disk", facts.backup_disk),
        titled("Clock", "–" if offset is None else f"{offset:+.2f} s relative to this machine"),
        *titled_each("Manifests", facts.manifests),
    ]
    for n, certificate in enumerate(sorted(facts.certificates, key=lambda c: c.not_after)):
        rows.append(_certificate("Certificates" if n == 0 else "", certificate, now))
    return [*out, *_faded(rows, aged(host.facts, now, FRESH_HOST) != "")]


def _disk(title: str, disk: DiskSpace | None) -> Paragraph:
    if disk is None:
        return titled(title, "–", Role.MUTED)
    inodes = f", {text.grouped(disk.inodes_free)} inodes" if disk.inodes_free is not None else ""
    free = f"{text.size(disk.free)} of {text.size(disk.total)} free{inodes}"
    return titled(title, f"{free}  {clean(disk.path)}", Role.WARN if disk.used_share > 0.9 else Role.PLAIN)


def _certificate(title: str, certificate: Certificate, now: float) -> Paragraph:
    left = certificate.not_after - now
    ends = time.strftime("%Y-%m-%d", time.gmtime(certificate.not_after))
    words = f"expired {text.age(-left)} ago" if left <= 0 else f"{text.age(left)} left"
    if left <= 0:
        role = Role.BAD
    elif is_due(certificate, now):
        role = Role.WARN
    else:
        role = Role.PLAIN
    return titled(title, f"{ends}  {words}  {clean(certificate.path.rsplit('/', 1)[-1])}", role)
