"""Finds the surviving etcd data on all control plane hosts, from running members and from disks.

Nothing is stopped or copied. A host that does not respond in time is listed as unknown.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from urllib.parse import urlsplit

from etcdtui.errors import EtcdTuiError, InternalError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.probe import CrashPhase
from etcdtui.model.cluster.storage.surviving_data import (
    DataPosition,
    Survivor,
    find_current_database,
)
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import CanReturn, Cause
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.membership.members import EndpointStatus, Member, MemberList
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.monitoring.readiness import are_logins_finished, is_awaiting_login
from etcdtui.parallel import BackgroundCall, Failure, Finished, Outcome, Timeout, Value
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.restore.surveying.databases import (
    add_openshift_identity,
    find_own_member_ids,
    get_own_database_path,
    is_member_list_current,
    make_unlisted_entry,
    mark_foreign,
    read_database,
    read_moved_databases,
)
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
            partial(_read_own_database, cluster, host.name, on_progress),
            timeout,
            partial(_report_host_data, host, on_progress),
            cluster.runtime,
        )
        for host in hosts
    ]
    # A readable database does not show that etcd can start, and a vote does not show that it can be stopped.
    member_ids = [row.member.id for row in assess_cluster(cluster.view()).health.members]
    probes = diagnose_members(cluster, timeout, member_ids).probes
    all_data = [_make_host_data(host, call.wait()) for host, call in zip(hosts, calls, strict=True)]
    view = replace(cluster.view(), probes=probes)
    view = _add_stored_identity(view, all_data)
    all_data = [
        replace(data, foreign=data.foreign or data.is_from_other_cluster(view.openshift))
        for data in mark_foreign(all_data, find_own_member_ids(view, all_data))
    ]
    current_hosts = {host.name: host for host in view.hosts}
    member_list = view.members.value
    survivors = (
        replace(
            _make_survivor(view, member_list, current_hosts.get(host.name, host), data),
            path=get_own_database_path(cluster, host.name),
        )
        for host, data in zip(hosts, all_data, strict=True)
    )
    return view, (*survivors, *_list_members_without_host(view, member_list))


def _add_stored_identity(view: ClusterView, databases: Sequence[Survivor]) -> ClusterView:
    """Return the view with the OpenShift cluster and release of the hosts' data, if it lacks them."""
    current = find_current_database(databases, view.openshift)
    if current is None and view.is_cluster_id_cached:  # the cluster may have been reinstalled since
        current = find_current_database(databases, ClusterVersion())
    # Damaged databases count only if no other exists, and if they agree.
    identities = {database.openshift for database in ([current] if current else databases)}
    stored = [identity for identity in identities if identity and identity.cluster_id]
    if view.openshift.version or len(stored) != 1:
        return view
    if current is None and stored[0].is_different_cluster(view.openshift):
        return view
    return replace(view, stored_openshift=stored[0])


def start_moved_data_search(
    cluster: ClusterAccess, view: ClusterView, survivors: Sequence[Survivor]
) -> Callable[[], tuple[Survivor, ...]]:
    """Start reading the old databases on all hosts, and return the function that waits for them."""
    calls = [
        BackgroundCall(
            f"reading the old data of {host.name}",
            partial(read_moved_databases, cluster, host.name),
            SURVEY_TIMEOUT + view.login_allowance,
            runtime=cluster.runtime,
        )
        for host in view.hosts
    ]
    names = {survivor.host: survivor.name for survivor in survivors}

    def collect() -> tuple[Survivor, ...]:
        moved: list[Survivor] = []
        for host, call in zip(view.hosts, calls, strict=True):
            outcome = call.wait()
            if isinstance(outcome, Value):
                moved += outcome.value
            else:
                moved.append(make_unlisted_entry(host.name, _describe_failure(host, outcome)))
        named = (replace(database, name=names.get(database.host, database.name)) for database in moved)
        # An interrupted restore may have moved every member's data aside.
        has_own_data = any(survivor.member_ids and not survivor.is_empty for survivor in survivors)
        own_ids = find_own_member_ids(view, survivors if has_own_data else moved)
        return mark_foreign(named, own_ids or {id_ for survivor in survivors for id_ in survivor.member_ids})

    return collect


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


def _read_own_database(
    cluster: ClusterAccess, host_name: str, on_progress: SurveyProgressCallback
) -> Survivor:
    on_progress(SurveyProgress(host_name, "Reading its data in place."))
    database = read_database(cluster, host_name, get_own_database_path(cluster, host_name))
    view = cluster.view()
    if view.openshift.version and is_member_list_current(view):
        return database
    return add_openshift_identity(cluster, database)


def _make_host_data(host: HostView, outcome: Outcome[Survivor]) -> Survivor:
    if isinstance(outcome, Value):
        return outcome.value
    return Survivor(host.name, host.name, error=_describe_failure(host, outcome), unreadable=True)


def _describe_failure(host: HostView, outcome: Failure | Timeout) -> str:
    if isinstance(outcome, Timeout):
        return "It did not respond in time."
    return describe_read_failure(host, outcome.error)


def _report_host_data(
    host: HostView, on_progress: SurveyProgressCallback, outcome: Finished[Survivor]
) -> None:
    data = _make_host_data(host, outcome)
    if data.position:
        on_progress(SurveyProgress(host.name, f"Its data is at revision {format_number(data.revision)}."))
    else:
        on_progress(SurveyProgress(host.name, data.error, failed=not data.has_no_data))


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
    view: ClusterView, member_list: MemberList | None, host: HostView, disk: Survivor
) -> Survivor:
    """Describe the data on one host, from its running member and from its disk."""
    member = find_member_on_host(view, host)
    endpoint = view.find_endpoint(member) if member else None
    status = endpoint.status.get_if_fresh(view.now, endpoint.max_age) if endpoint else None
    name = member.label if member else host.node or host.name
    survivor = replace(disk, name=name)
    if status is None or endpoint is None:
        diagnosis = assess_cluster(view).get_diagnosis(member.id) if member else None
        # It may not have applied its own promotion, and would then start as a learner.
        is_stored_as_learner = disk.position is not None and name in disk.position.learners
        # A saved member list may be older than its promotion.
        is_listed_as_learner = (
            member is not None
            and member.learner
            and not (disk.position and disk.position.shows_voter(member.id))
        )
        return replace(
            survivor,
            cannot_start=diagnosis is not None and diagnosis.cause.info.can_return is CanReturn.FATAL_DATA,
            needs_new_log=diagnosis is not None and _may_crash_on_log(diagnosis),
            is_learner=is_stored_as_learner or is_listed_as_learner,
        )
    listed_cluster_id = member_list.cluster_id if member_list else 0
    has_other_id = bool(listed_cluster_id and status.cluster_id and status.cluster_id != listed_cluster_id)
    return Survivor(
        name=name,
        host=host.name,
        running=True,
        position=_merge_positions(status, disk.position),
        # A member that has a leader writes faster than its file can be read.
        last_write_time=disk.last_write_time or (endpoint.status.read_at if status.leader_id else None),
        openshift=disk.openshift,
        has_read_errors=disk.has_read_errors,
        size=disk.size or status.db_size,
        current_term=status.raft_term,
        foreign=survivor.foreign or has_other_id,
        cannot_start=status.member_id in status.corrupt_members,
        is_learner=status.learner,
    )


def _may_crash_on_log(diagnosis: DiagnosisReport) -> bool:
    """Return whether etcd's write-ahead log is damaged, or it crashes on an entry or for no known reason."""
    return diagnosis.cause is Cause.CRASH_LOOP or any(
        entry.name == "wal" or (entry.site and entry.site.phase is CrashPhase.APPLYING)
        for entry in diagnosis.log_entries
    )


def _merge_positions(status: EndpointStatus, disk: DataPosition | None) -> DataPosition:
    """Combine a running member's status with its data on disk, which alone has the term and the members."""
    if disk is None:
        return DataPosition(status.raft_applied, status.revision)
    index, revision = max(status.raft_applied, disk.index or 0), max(status.revision, disk.revision)
    return replace(disk, index=index, revision=revision)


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
        if member.started
        else Survivor(member.label, "", error="It never started, so it has no data.", has_no_data=True)
        for member in members
        if member.id not in hosted_ids
    )
