"""Queries a member with etcdctl. This is the slower fallback for when the gateway pipe cannot be used."""

from dataclasses import dataclass

from etcdtui.errors import (
    TimedOut,
    UnexpectedOutput,
)
from etcdtui.etcd import commands, etcdctl_output
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed

ETCDCTL_TIMEOUT = 8.0  # seconds; etcdctl's own timeout is 2 s per command


@dataclass(frozen=True, slots=True)
class EtcdctlReading:
    """The result of one query. ``duration`` is in seconds and includes connection setup, so it is not a
    latency.
    """

    status: EndpointStatus
    duration: float | None
    problem: SourceFailure | None
    members: MemberList | None


def query_with_etcdctl(query_host: QueryHost, url: str) -> EtcdctlReading:
    """Query the status, health and member list of the endpoint at ``url``.

    Raises the error that matches etcdctl's failure, such as ConnectionRefused or TlsFailed, and the errors of
    ``Runner.run``.
    """
    from etcdtui.etcd.stderr_causes import choose_error_class

    # Avoid the container ID: a rollout changes it minutes before the access details are read again.
    access = query_host.access.make_client_access(query_host.sudo).with_container_lookup
    etcdctl = EtcdctlClient(query_host.runner, access, ETCDCTL_TIMEOUT)
    try:
        status = etcdctl.read_status(url, ignore_exit_code=True)
    except EtcdctlFailed as error:
        if error.cause is None:
            raise
        error_type = choose_error_class(error.cause)
        if error.cause.fault is Fault.NO_QUORUM_READ:  # "context deadline exceeded", and nothing else
            error_type = TimedOut
        raise error_type(error.message, error.hint) from error
    duration: float | None = None
    problem: SourceFailure | None = None
    if status.leader_id and not status.learner:
        duration, problem = _check_endpoint_health(etcdctl, url)
    if not status.leader_id:
        problem = SourceFailure(Fault.NO_LEADER, "No leader, so quorum reads are not possible.")
    try:
        members = etcdctl.list_members(url)
    except EtcdctlFailed, UnexpectedOutput:
        members = None
    return EtcdctlReading(status, duration, problem, members)


def _check_endpoint_health(etcdctl: EtcdctlClient, url: str) -> tuple[float | None, SourceFailure | None]:
    """Run ``etcdctl endpoint health``. Return its duration in seconds if it passed, or else the problem."""
    from etcdtui.etcd.stderr_causes import find_cause

    completed = etcdctl.run_unchecked(commands.make_endpoint_health_command(etcdctl.access, [url]))
    try:
        entries = etcdctl_output.parse_endpoint_health(completed.stdout_text())
        health = next((entry for entry in entries if entry.endpoint == url), None)
    except UnexpectedOutput:
        health = None
    if health is not None and health.healthy:
        return health.took, None
    reason = health.error if health and health.error else "no reason given"
    known_cause = find_cause(completed.stderr_text())
    return None, known_cause or SourceFailure(Fault.NO_QUORUM_READ, f"endpoint health: {reason}.")
