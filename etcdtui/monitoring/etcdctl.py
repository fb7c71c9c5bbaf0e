"""Queries a member with etcdctl. This is the slower fallback for when the gateway pipe cannot be used."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.errors import (
    CommandFailed,
    TimedOut,
    UnexpectedOutput,
)
from etcdtui.etcd import commands, etcdctl_output
from etcdtui.etcd.stderr_causes import choose_error_class, find_cause
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.monitoring.hosts.query_host import QueryHost

ETCDCTL_TIMEOUT = 8.0  # seconds; etcdctl's own timeout is 2 s per command


@dataclass(frozen=True, slots=True)
class EtcdctlReading:
    """The result of one query. ``duration`` is in seconds and includes connection setup, so it is not a
    latency.
    """

    status: EndpointStatus
    duration: float | None
    problem: Problem | None
    members: MemberList | None


def query_with_etcdctl(query_host: QueryHost, url: str) -> EtcdctlReading:
    """Query the status, health and member list of the endpoint at ``url``.

    Raises the error that matches etcdctl's failure, such as ConnectionRefused or TlsFailed, and the errors of
    ``Runner.run``.
    """
    # Avoid the container ID: a rollout changes it minutes before the access details are read again.
    access = query_host.access.make_client_access(query_host.sudo).with_container_lookup
    completed = query_host.runner.run(
        commands.make_endpoint_status_command(access, [url]), timeout=ETCDCTL_TIMEOUT
    )
    statuses = (
        etcdctl_output.parse_endpoint_statuses(completed.stdout_text()) if completed.stdout.strip() else {}
    )
    status = statuses.get(url)
    if status is None:
        cause = find_cause(completed.stderr_text())
        error_type = choose_error_class(cause) if cause else CommandFailed
        if cause and cause.fault is Fault.NO_QUORUM_READ:  # "context deadline exceeded", and nothing else
            error_type = TimedOut
        raise error_type(
            f"etcdctl on {query_host.host} got no status from {url}: "
            f"{cause.message if cause else 'no reason given'}.",
            cause.hint if cause else "",
        )
    duration: float | None = None
    problem: Problem | None = None
    if status.leader_id and not status.learner:
        duration, problem = _check_endpoint_health(query_host, access, url)
    if not status.leader_id:
        problem = Problem(Fault.NO_LEADER, "No leader, so quorum reads are not possible.")
    list_result = query_host.runner.run(
        commands.make_member_list_command(access, [url]), timeout=ETCDCTL_TIMEOUT
    )
    try:
        members = etcdctl_output.parse_member_list(list_result.stdout_text()) if list_result.ok else None
    except UnexpectedOutput:
        members = None
    return EtcdctlReading(status, duration, problem, members)


def _check_endpoint_health(
    query_host: QueryHost, access: commands.ClientAccess, url: str
) -> tuple[float | None, Problem | None]:
    completed = query_host.runner.run(
        commands.make_endpoint_health_command(access, [url]), timeout=ETCDCTL_TIMEOUT
    )
    try:
        health = next(
            (
                entry
                for entry in etcdctl_output.parse_endpoint_health(completed.stdout_text())
                if entry.endpoint == url
            ),
            None,
        )
    except UnexpectedOutput:
        health = None
    if health is not None and health.healthy:
        return health.took, None
    reason = health.error if health and health.error else "no reason given"
    return None, find_cause(completed.stderr_text()) or Problem(
        Fault.NO_QUORUM_READ, f"endpoint health: {reason}."
    )
