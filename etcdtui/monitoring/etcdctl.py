"""Queries a member with etcdctl. This is the slower fallback for when the gateway pipe cannot be used."""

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

TIMEOUT = 8.0  # seconds; etcdctl's own timeout is 2 s per command


@dataclass(frozen=True, slots=True)
class EtcdctlReading:
    """The result of one query. ``duration`` is in seconds and includes connection setup, so it is not a
    latency.
    """

    status: EndpointStatus
    took: float | None
    problem: Problem | None
    members: MemberList | None


def ask_etcdctl(query_host: QueryHost, url: str) -> EtcdctlReading:
    """Query the status, health and member list of the endpoint at ``url``.

    Raises the error that matches etcdctl's failure, such as ConnectionRefused or TlsFailed, and the errors of
    ``Runner.run``.
    """
    # Avoid the container ID: a rollout changes it minutes before the access details are read again.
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
    took: float | None = None
    problem: Problem | None = None
    if status.leader_id and not status.learner:
        took, problem = _health(query_host, access, url)
    if not status.leader_id:
        problem = Problem(Fault.NO_LEADER, "No leader, so quorum reads are not possible.")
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
