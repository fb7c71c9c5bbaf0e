"""Finds the surviving etcd data on all control plane hosts, from running members and from disks.

Nothing is stopped or copied. A host that does not respond in time is listed as unknown.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, InternalError, NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.surviving_data import DataPosition, Survivor
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import FATAL_DATA_CAUSES
from etcdtui.model.membership.members import EndpointStatus, Member, MemberList
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.monitoring.readiness import are_logins_finished, is_awaiting_login
from etcdtui.parallel import BackgroundCall, Finished, Outcome, Timeout, Value
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.remote.etcd_data import DatabaseOnDisk, read_database_position
from etcdtui.text import format_number

LOGIN_POLL_INTERVAL = 0.2  # seconds
SURVEY_TIMEOUT = 30.0  # seconds for all hosts together


@dataclass(frozen=True, slots=True)
class SurveyProgress:
    """The progress of the survey of one host or, if ``host`` is empty, of the backup locations."""

    host: str
    message: str
    finished: bool = False
    failed: bool = False


SurveyProgressCallback = Callable[[SurveyProgress], None]
"""May be called from any thread, even after the survey has finished."""


def ignore_progress(_: SurveyProgress) -> None:
    """Ignore all progress."""


@dataclass(frozen=True, slots=True)
class _HostData:
    """The database on a host's disk, or the reason why it could not be read."""

    on_disk: DatabaseOnDisk | None = None
    error: str = ""
    absent: bool = False
    may_be_intact: bool = True  # if its data could not be read


def find_survivors(
    cluster: ClusterAccess,
    timeout: float = SURVEY_TIMEOUT,
    on_progress: SurveyProgressCallback = ignore_progress,
) -> tuple[ClusterView, tuple[Survivor, ...]]:
    """Return a survivor for every host and every member, including unknown ones.

    The view that they were determined from is returned too, so that the loss is computed from the same data.
    """
    _wait_for_logins(cluster, on_progress)
    timeout += cluster.view().login_allowance
    hosts = cluster.view().hosts
    calls = [
        BackgroundCall(
            f"reading the data of {host.name}",
            partial(_read_database, cluster, host.name, on_progress),
            timeout,
            partial(_report_host_data, host, on_progress),
            cluster.runtime,
        )
        for host in hosts
    ]
    # Probe the members too, because a readable database does not mean that etcd can start.
    probes = diagnose_members(cluster, timeout).probes
    all_data = [_make_host_data(host, call.wait()) for host, call in zip(hosts, calls, strict=True)]
    view = replace(cluster.view(), probes=probes)
    current_hosts = {host.name: host for host in view.hosts}
    member_list = view.members.value
    survivors = (
        _make_survivor(view, member_list, current_hosts.get(host.name, host), data)
        for host, data in zip(hosts, all_data, strict=True)
    )
    return view, (*survivors, *_list_members_without_host(view, member_list))


def _wait_for_logins(cluster: ClusterAccess, on_progress: SurveyProgressCallback) -> None:
    """Wait for slow logins, because a restore treats a host without SSH as lost."""
    view = cluster.view()
    if not is_awaiting_login(view):
        return
    for login in view.pending_logins:
        on_progress(SurveyProgress(login.host, f"Waiting for {login.waiting_for}."))
    deadline = cluster.runtime.monotonic() + view.login_allowance
    while not are_logins_finished(cluster.view()) and cluster.runtime.monotonic() < deadline:
        cluster.runtime.sleep(LOGIN_POLL_INTERVAL)


def _read_database(
    cluster: ClusterAccess, host_name: str, on_progress: SurveyProgressCallback
) -> DatabaseOnDisk:
    layout = cluster.get_layout(host_name)
    on_progress(SurveyProgress(host_name, "Reading its data in place."))
    return read_database_position(cluster.runner(host_name), layout.sudo, layout.resolve(layout.data))


def _make_host_data(host: HostView, outcome: Outcome[DatabaseOnDisk]) -> _HostData:
    if isinstance(outcome, Value):
        return _HostData(outcome.value)
    if isinstance(outcome, Timeout):
        return _HostData(error="It did not respond in time.")
    if isinstance(outcome.error, NotFound):
        return _HostData(error=outcome.error.message, absent=True, may_be_intact=False)
    if isinstance(outcome.error, DamagedDatabase):
        return _HostData(error=outcome.error.message, may_be_intact=False)
    return _HostData(error=describe_read_failure(host, outcome.error))


def _report_host_data(
    host: HostView, on_progress: SurveyProgressCallback, outcome: Finished[DatabaseOnDisk]
) -> None:
    data = _make_host_data(host, outcome)
    if data.on_disk:
        revision = format_number(data.on_disk.position.revision)
        on_progress(SurveyProgress(host.name, f"Its data is at revision {revision}."))
    else:
        on_progress(SurveyProgress(host.name, data.error, failed=not data.absent))


def is_host_reachable(host: HostView) -> bool:
    """Return whether a restore can work on the host. Any other host must be confirmed to be off."""
    return host.link.problem is None and host.link.read_at is not None


def describe_read_failure(host: HostView, error: EtcdTuiError) -> str:
    """Explain why a host could not be read.

    If neither SSH nor the API reaches it, say so, because the last of the two errors alone would mislead.
    """
    is_unreachable = host.link.problem is not None and not host.access_method.has_host_access
    if is_unreachable and not isinstance(error, InternalError):
        return f"{host.name} is unreachable."
    return error.message


def _make_survivor(
    view: ClusterView, member_list: MemberList | None, host: HostView, data: _HostData
) -> Survivor:
    """Describe the data on one host, from its running member and from its disk."""
    disk = data.on_disk
    member = find_member_on_host(view, host)
    endpoint = view.find_endpoint(member) if member else None
    status = endpoint.status.get_if_fresh(view.now, endpoint.max_age) if endpoint else None
    clock_offset = host.facts.value.clock_offset if host.facts.value else None
    position = _merge_positions(status, disk.position if disk else None)
    listed_ids: set[int] = set()
    if member_list:
        listed_ids = {listed_member.id for listed_member in member_list.members if listed_member.listed}
    stored_ids = set(position.members) if position else set()
    # The data is from another cluster if it shares no member with this one, or has another cluster ID.
    foreign = bool(listed_ids and stored_ids and listed_ids.isdisjoint(stored_ids))
    if status is not None and member_list is not None and member_list.cluster_id and status.cluster_id:
        foreign = foreign or status.cluster_id != member_list.cluster_id
    diagnosis = assess_cluster(view).get_diagnosis(member.id) if member and status is None else None
    written_at: float | None
    if disk:
        written_at = disk.modified_at - (clock_offset or 0.0)
        size_bytes = disk.size
    else:
        written_at = endpoint.status.read_at if status and endpoint else None
        size_bytes = status.db_size if status else 0
    is_corrupt = status is not None and status.member_id in status.corrupt_members
    return Survivor(
        name=member.label if member else host.node or host.name,
        host=host.name,
        running=status is not None,
        position=position,
        last_write_time=written_at,
        size=size_bytes,
        current_term=status.raft_term if status else None,
        foreign=foreign,
        error="" if position else data.error,
        has_no_data=position is None and data.absent,
        unreadable=position is None and data.may_be_intact,
        cannot_start=is_corrupt or (diagnosis is not None and diagnosis.cause in FATAL_DATA_CAUSES),
    )


def _merge_positions(status: EndpointStatus | None, disk: DataPosition | None) -> DataPosition | None:
    """Combine a running member's status with its data on disk.

    The status takes precedence, but only the data on disk has the term.
    """
    if status is None:
        return disk
    if disk is None:
        return DataPosition(status.raft_applied, status.revision)
    return DataPosition(
        max(status.raft_applied, disk.index or 0),
        max(status.revision, disk.revision),
        disk.term,
        disk.members,
        disk.version,
    )


def find_member_on_host(view: ClusterView, host: HostView) -> Member | None:
    """Return the member on a host. It is found by name or, failing that, by a unique address."""
    member_list = view.members.value
    members = member_list.members if member_list else ()
    for member in members:
        if view.is_name_owner(member) and member.name and member.name in (host.node, host.name):
            return member
    is_address_shared = any(
        other_host is not host and other_host.address == host.address for other_host in view.hosts
    )
    if is_address_shared:
        return None
    members_by_address = [
        member
        for member in members
        if any(urlsplit(url).hostname == host.address for url in member.peer_urls)
    ]
    return members_by_address[0] if len(members_by_address) == 1 else None


def _list_members_without_host(view: ClusterView, member_list: MemberList | None) -> tuple[Survivor, ...]:
    """Return a survivor for each member whose host is unknown."""
    hosted_members = [find_member_on_host(view, host) for host in view.hosts]
    hosted_ids = {member.id for member in hosted_members if member}
    members = member_list.members if member_list else ()
    return tuple(
        Survivor(member.label, "", error="Its SSH host is unknown. Add it to clusters.toml.")
        for member in members
        if member.id not in hosted_ids
    )
