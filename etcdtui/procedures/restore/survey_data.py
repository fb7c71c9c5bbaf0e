"""Finds the surviving etcd data on all control plane hosts, from running members and from disks.

Nothing is stopped or copied. A host that does not respond in time is listed as unknown.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, NotFound
from etcdtui.etcd.snapshot.bbolt import DamagedDatabase
from etcdtui.model.advice.surviving_data import DataPosition, Survivor
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import FATAL_DATA_CAUSES
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.membership.members import EndpointStatus, Member, MemberList
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.remote.etcd_data import DatabaseOnDisk, read_database_position
from etcdtui.text import format_number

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


@dataclass(slots=True)
class _HostQuery:
    host: HostView
    on_disk: DatabaseOnDisk | None = None
    error: str = "It did not respond in time."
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
    queries = [_HostQuery(host) for host in cluster.view().hosts]
    threads = [
        threading.Thread(
            target=_read_host_data, args=(cluster, query, on_progress), name="survivor", daemon=True
        )
        for query in queries
    ]
    for thread in threads:
        thread.start()
    deadline = time.monotonic() + timeout
    # Probe the members too, because a readable database does not mean that etcd can start.
    probes = diagnose_members(cluster, timeout).probes
    for thread in threads:
        thread.join(max(0.0, deadline - time.monotonic()))
    view = replace(cluster.view(), probes=probes)
    current_hosts = {host.name: host for host in view.hosts}
    for query in queries:
        query.host = current_hosts.get(query.host.name, query.host)
    member_list = view.members.value
    return view, (
        *(_make_survivor(view, member_list, query) for query in queries),
        *_list_members_without_host(view, member_list),
    )


def _read_host_data(cluster: ClusterAccess, query: _HostQuery, on_progress: SurveyProgressCallback) -> None:
    layout, name = cluster.get_layout(query.host.name), query.host.name
    on_progress(SurveyProgress(name, "Reading its data in place."))
    try:
        query.on_disk = read_database_position(
            cluster.runner(query.host.name), layout.sudo, layout.resolve(layout.data)
        )
    except NotFound as exc:
        query.error = exc.message
        query.absent = True
        query.may_be_intact = False
    except DamagedDatabase as exc:
        query.error = exc.message
        query.may_be_intact = False
    except EtcdTuiError as exc:
        query.error = describe_read_failure(query.host, exc)
    on_disk = query.on_disk
    message = (
        f"Its data is at revision {format_number(on_disk.position.revision)}." if on_disk else query.error
    )
    on_progress(SurveyProgress(name, message, failed=on_disk is None and not query.absent))


def describe_read_failure(host: HostView, error: EtcdTuiError) -> str:
    """Explain why a host could not be read.

    If neither SSH nor the API reaches it, say so, because the last of the two errors alone would mislead.
    """
    is_unreachable = host.link.problem is not None and not host.access_method.has_host_access
    return f"{host.name} is unreachable." if is_unreachable else error.message


def _make_survivor(view: ClusterView, member_list: MemberList | None, query: _HostQuery) -> Survivor:
    host, disk = query.host, query.on_disk
    member = find_member_on_host(view, host)
    endpoint = view.find_endpoint(member) if member else None
    status = endpoint.status.get_if_fresh(view.now, endpoint.max_age) if endpoint else None
    clock_offset = host.facts.value.clock_offset if host.facts.value else None
    position = _merge_positions(status, disk.position if disk else None)
    listed_ids = (
        {listed_member.id for listed_member in member_list.members if listed_member.listed}
        if member_list
        else set()
    )
    stored_ids = set(position.members) if position else set()
    foreign = bool(listed_ids and stored_ids and not listed_ids & stored_ids)
    if status is not None and member_list is not None and member_list.cluster_id and status.cluster_id:
        foreign = foreign or status.cluster_id != member_list.cluster_id
    diagnosis = get_diagnosis(view, member.id) if member and status is None else None
    written_at: float | None
    if disk:
        written_at = disk.modified_at - (clock_offset or 0.0)
        size_bytes = disk.size
    else:
        written_at = endpoint.status.read_at if status and endpoint else None
        size_bytes = status.db_size if status else 0
    return Survivor(
        name=member.label if member else host.node or host.name,
        host=host.name,
        running=status is not None,
        position=position,
        last_write_time=written_at,
        size=size_bytes,
        current_term=status.raft_term if status else None,
        foreign=foreign,
        error="" if position else query.error,
        has_no_data=position is None and query.absent,
        unreadable=position is None and query.may_be_intact,
        cannot_start=diagnosis is not None and diagnosis.cause in FATAL_DATA_CAUSES,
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
    """Return the member on a host, found by name, or else by an address that is unique among hosts and
    members.
    """
    member_list = view.members.value
    members = member_list.members if member_list else ()
    name_holders = (member for member in members if view.is_name_owner(member))
    member_by_name = next(
        (member for member in name_holders if member.name and member.name in (host.node, host.name)), None
    )
    if member_by_name is not None or any(
        other_host is not host and other_host.address == host.address for other_host in view.hosts
    ):
        return member_by_name
    members_by_address = [
        member
        for member in members
        if any(urlsplit(url).hostname == host.address for url in member.peer_urls)
    ]
    return members_by_address[0] if len(members_by_address) == 1 else None


def _list_members_without_host(view: ClusterView, member_list: MemberList | None) -> tuple[Survivor, ...]:
    """Return a survivor for each member whose host is unknown."""
    hosted_ids = {member.id for host in view.hosts if (member := find_member_on_host(view, host))}
    return tuple(
        Survivor(member.label, "", error="Its SSH host is unknown. Add it to clusters.toml.")
        for member in (member_list.members if member_list else ())
        if member.id not in hosted_ids
    )
