"""Formats a cluster view as text or JSON for the status command. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from etcdtui import text
from etcdtui.model.backups.locations import Backup, LocationView
from etcdtui.model.cluster.backup_inventory import foreign_to, last_proven
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.topology import tolerance
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.findings.headline import headline
from etcdtui.model.readings import Reading

SCHEMA = 1
SIGNS = {Severity.CRITICAL: "✗", Severity.WARNING: "▲", Severity.ADVICE: "·", Severity.GOOD: "●"}


def as_json(view: ClusterView, health: ClusterHealth, findings: tuple[Finding, ...]) -> dict[str, Any]:
    """Return the status in the format that the manual's json page documents.

    Sizes are in bytes, ages in seconds and latencies in milliseconds.
    """
    leader = health.leader
    api = view.api.value
    return {
        "schema": SCHEMA,
        "cluster": view.name,
        "at": view.now,
        "verdict": health.level.word,
        "exit_code": int(health.level),
        "sentence": health.sentence,
        "source": health.source,
        "age": _rounded(health.age),
        "voters": health.quorum.voters,
        "voters_well": health.quorum.healthy,
        "quorum": health.quorum.needed if health.quorum.voters else None,
        "can_lose": health.quorum.tolerance,
        "leader": leader.member.name if leader else None,
        "asked_through": view.speaking or None,
        "platform_version": api.version if api else None,
        "members": [_member(view, row) for row in health.members],
        "hosts": [_host(host, view.now) for host in view.hosts],
        "api": _source(view.api, view.now) if view.api_configured else None,
        "backups": [
            {
                "taken": backup.stamp,
                "host": backup.host,
                "directory": backup.directory,
                "files": [{"name": f.name, "size": f.size} for f in backup.files],
                "state": backup.completeness.value,
                "complete": backup.complete,
                "possibly_dirty": backup.dirty,
            }
            for backup in view.backups
        ],
        "places": [_place(seen, view.now) for seen in view.places if not seen.place.is_host],
        "known_backups": [_backup(backup, view) for backup in view.known_backups],
        "last_proven": _backup(last, view) if (last := last_proven(view)) else None,
        "findings": [
            {
                "code": finding.code,
                "cause": finding.cause,
                "alert": finding.alert,
                "severity": finding.severity.value,
                "subject": finding.subject,
                "sentence": finding.sentence,
                "evidence": finding.evidence,
                "next_step": finding.next_step,
            }
            for finding in findings
        ],
    }


def as_lines(view: ClusterView, health: ClusterHealth, findings: tuple[Finding, ...]) -> Iterator[str]:
    """Yield the verdict, the members and the findings as lines, with untrusted text sanitized."""
    quorum = health.quorum
    count = f"{quorum.healthy}/{quorum.voters}"
    if health.source == "operator":
        voters = f"etcd operator: {count} available"
    else:
        voters = f"{count} healthy, {tolerance(view, quorum)}"
    yield f"{text.clean(view.name)}: {headline(health, findings)[0]}, {voters}"
    yield f"  {text.clean(health.sentence)}"
    in_pods = [text.clean(host.name, 60) for host in view.hosts if _seen_in_pod(host)]
    if in_pods:
        yield f"  Reachable only through the API: {text.listed(in_pods)}."
    names = [text.clean(row.member.label, 60) for row in health.members]
    wide = max(24, *map(len, names)) if names else 24
    state = max([10, *(len(row.state.value) for row in health.members)])
    if names:
        yield f"  {'MEMBER':<{wide}} {'STATE':<{state}} {'ROLE':<9} {'VERSION':<8} {'DB':>6} LATENCY"
    for name, row in zip(names, health.members, strict=True):
        status = row.status
        yield (
            f"  {name:<{wide}} {row.state.value:<{state}} {row.role or '–':<9} "
            f"{status.version if status else '–':<8} {text.size(status.db_size if status else None):>6} "
            f"{_milliseconds(row)}"
        )
    for finding in findings:
        yield f"  {SIGNS[finding.severity]} {text.clean(finding.sentence)}"
        if finding.next_step:
            yield f"      → {text.clean(finding.next_step, 2000)}"
        if finding.evidence:
            yield f"      {text.clean(finding.evidence, 2000)}"
        if finding.alert:
            yield f"      Related alert: {finding.alert}"


def _member(view: ClusterView, row: MemberHealth) -> dict[str, Any]:
    status = row.status
    endpoint = row.endpoint
    return {
        "id": row.member.hex_id,
        "name": row.member.name,
        "state": row.state.value,
        "cause": seen.cause if (seen := get_diagnosis(view, row.member.id)) else None,
        "role": row.role or None,
        "learner": row.member.learner,
        "client_urls": list(row.member.client_urls),
        "peer_urls": list(row.member.peer_urls),
        "problem": row.problem.message if row.problem else None,
        "fault": row.problem.fault.value if row.problem else None,
        "current": row.current,
        "age": _rounded(row.age),
        "version": status.version if status else None,
        "db_size": status.db_size if status else None,
        "db_in_use": status.db_in_use if status else None,
        "raft_term": status.raft_term if status else None,
        "raft_index": status.raft_index if status else None,
        "raft_lag": row.lag,
        "revision": status.revision if status else None,
        "alarms": list(status.alarms) if status else [],
        "latency_ms": {
            "linearizable": _ms(endpoint.linearizable.last if endpoint else None),
            "serializable": _ms(endpoint.serializable.last if endpoint else None),
        },
        "asked_by": (endpoint.way.value or None) if endpoint else None,
        "pod_ready": f"{row.pod.ready}/{row.pod.containers}" if row.pod else None,
    }


def _host(host: HostView, now: float) -> dict[str, Any]:
    # In the configuration, the address "local" means this machine, which needs no transport.
    reach = "local" if host.address == "local" else host.reach.value
    known = {"name": host.name, "address": host.address, "reach": reach if host.link.at else None}
    return {**known, **_source(host.link, now)}


def _seen_in_pod(host: HostView) -> bool:
    return host.link.at is not None and host.link.problem is None and not host.reach.whole


def _place(seen: LocationView, now: float) -> dict[str, Any]:
    return {"kind": seen.place.kind.value, "name": seen.place.label, **_source(seen.sets, now)}


def _backup(backup: Backup, view: ClusterView) -> dict[str, Any]:
    return {
        "stamp": backup.stamp,
        "taken_at": backup.taken,
        "complete": backup.complete,
        "proven": backup.proven,
        "off_cluster": backup.off_cluster,
        "foreign": foreign_to(view, backup),
        "possibly_dirty": backup.dirty,
        "size": backup.size,
        "revision": backup.revision,
        "copies": [
            {
                "kind": copy.place.kind.value,
                "place": copy.place.label,
                "directory": copy.set.directory,
                "complete": copy.complete,
                "proven": copy.proven,
                "encrypted": copy.encrypted,
                "trouble": copy.trouble or None,
            }
            for copy in backup.copies
        ],
    }


def _source(reading: Reading[Any], now: float) -> dict[str, Any]:
    return {
        "answers": reading.problem is None and reading.at is not None,
        "problem": reading.problem.message if reading.problem else None,
        "age": _rounded(reading.age(now)),
    }


def _milliseconds(row: MemberHealth) -> str:
    last = row.endpoint.linearizable.last if row.endpoint else None
    return f"{text.milliseconds(last)} ms" if last is not None else ""


def _ms(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds * 1000, 2)


def _rounded(seconds: float | None) -> float | None:
    return None if seconds is None else round(seconds, 1)
