"""Fallback where the gateway pipe cannot be used: the same facts from etcdctl, more slowly."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.errors import (
    CommandFailed,
    TimedOut,
    UnexpectedOutput,
)
from etcdtui.etcd import commands
from etcdtui.etcd import etcdctl_output as answers
from etcdtui.etcd.stderr_causes import choose_error, explain
from etcdtui.model.members import EndpointStatus, MemberList
from etcdtui.model.problems import Fault, Problem
from etcdtui.monitoring.hosts.query_host import QueryHost

TIMEOUT = 8.0  # seconds; etcdctl gives up after its own two for each command


@dataclass(frozen=True, slots=True)
class EtcdctlReading:
    """One query. ``took`` (seconds) includes etcdctl's own connection set-up, so it is no latency."""

    status: EndpointStatus
    took: float | None
    problem: Problem | None
    members: MemberList | None


def ask_etcdctl(query_host: QueryHost, url: str) -> EtcdctlReading:
    """Raises the error for etcdctl's cause (ConnectionRefused, TlsFailed …), and as ``Runner.run``."""
    # A rollout changes the container's ID minutes before the access to etcd is read again.
    access = query_host.access.client(query_host.sudo).lasting
    completed = query_host.runner.run(commands.endpoint_status_json(access, [url]), timeout=TIMEOUT)
    statuses = answers.endpoint_statuses(completed.out()) if completed.stdout.strip() else {}
    status = statuses.get(url)
    if status is None:
        cause = explain(completed.err())
        kind = choose_error(cause) if cause else CommandFailed
        if cause and cause.fault is Fault.NO_QUORUM_READ:  # "context deadline exceeded", and nothing else
            kind = TimedOut
        raise kind(
            f"etcdctl on {query_host.host} got no status from {url}: "
            f"{cause.message if cause else 'no reason given'}.",
            cause.hint if cause else "",
        )
    took, problem = (
        _health(query_host, access, url) if status.leader_id and not status.learner else (None, None)
    )
    if not status.leader_id:
        problem = Problem(Fault.NO_LEADER, "No leader: no read can be confirmed.")
    listed = query_host.runner.run(commands.member_list_json(access, [url]), timeout=TIMEOUT)
    try:
        members = answers.member_list(listed.out()) if listed.ok else None
    except UnexpectedOutput:
        members = None
    return EtcdctlReading(status, took, problem, members)


def _health(
    query_host: QueryHost, access: commands.ClientAccess, url: str
) -> tuple[float | None, Problem | None]:
    completed = query_host.runner.run(commands.endpoint_health_json(access, [url]), timeout=TIMEOUT)
    try:
        health = next((h for h in answers.endpoint_health(completed.out()) if h.endpoint == url), None)
    except UnexpectedOutput:
        health = None
    if health is not None and health.healthy:
        return health.took, None
    words = health.error if health and health.error else "no reason given"
    return None, explain(completed.err()) or Problem(Fault.NO_QUORUM_READ, f"endpoint health: {words}.")
