"""The one list of a cluster's backups, and queries about it: the latest reliable one, and pending uploads.

Every command and page starts from ``list_own_backups``, so that they agree on which backups exist. Whatever
calls a backup recent also asks ``describe_outdating_event``, because a restore or an update outdates a backup
of any age.
"""

import re
from collections import defaultdict
from collections.abc import Iterable
from functools import lru_cache

from etcdtui.advice_text import Advice
from etcdtui.model.backups.file_names import make_safe_name
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.identity_key import IdentityKey
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_count, join_with_and, sanitize

MIN_MEMBERS_WITH_SPARE = 3  # a smaller cluster is left with one member by a single removal
_DATE_PATTERN = re.compile(r"20\d\d[-_/.]?\d\d[-_/.:T\d]*")  # a job may make a directory for each night


def list_own_backups(view: ClusterView) -> tuple[Backup, ...]:
    """Return this cluster's backups in all locations, newest first. Every rule about backups starts here.

    A backup that is packed, unverified or of unknown origin is included, since it has only not been read.
    Parts of a backup and backups of another cluster are not. A packed one is left out while its unpacked
    files are within reach, and a doubted one until it is read. ``view.known_backups`` has all of these, for
    listings and for lookups by name.
    """
    own, _ = _split_known_backups(view)
    return own


def list_doubted_backups(view: ClusterView) -> tuple[Backup, ...]:
    """Return the unread backups in stores that may be this cluster's or another's, newest first."""
    _, doubted = _split_known_backups(view)
    return doubted


def describe_doubted_backups(view: ClusterView) -> str:
    """Say that there are such backups, and how to settle the newest, or return ""."""
    if not (doubted := list_doubted_backups(view)):
        return ""
    newest, *older = doubted
    others = f" The same is true of {format_count(len(older), 'older backup')}." if older else ""
    return Advice(
        f"{newest.stamp} {sanitize(join_with_and(newest.location_phrases))} has not been read, and may be "
        f"another cluster's.{others} To find out, run:",
        view.hints.format_cli_command("verify", newest.stamp),
    )


def is_outside_own_directory(copy: BackupCopy, storage_name: str) -> bool:
    """Return whether the copy is in a part of a store that any cluster's job may write to."""
    if copy.location.kind is not LocationKind.STORE:
        return False
    return not f"{copy.file_set.directory}/".startswith(f"{make_safe_name(storage_name)}/")


def is_from_other_cluster(view: ClusterView, backup: Backup) -> bool | None:
    """Return whether the backup belongs to a different cluster than the viewed one, or None if unknown."""
    return backup.is_foreign_to(get_cluster_identity(view))


def get_cluster_identity(view: ClusterView) -> RunningCluster:
    """Return the name, members and IDs that identify the viewed cluster."""
    member_list = view.members.value
    etcd_id = f"{member_list.cluster_id:x}" if member_list and member_list.cluster_id else ""
    members = member_list.members if member_list else ()
    return RunningCluster(view.storage_name, members, view.openshift, etcd_id, view.stored_member_ids)


def find_unavailable_locations(view: ClusterView) -> frozenset[Location]:
    """Return the locations that cannot be listed right now. What is known about them is from an earlier
    listing.
    """
    unavailable_hosts = (
        host
        for host in view.hosts
        if host.link.problem or host.facts.problem or not _has_complete_listing(host)
    )
    host_locations = {Location(LocationKind.HOST, host.name) for host in unavailable_hosts}
    other_locations = {
        listing.location
        for listing in view.locations
        if not listing.location.is_host and not listing.is_listed
    }
    return frozenset(host_locations | other_locations)


def _has_complete_listing(host: HostView) -> bool:
    return host.facts.value is None or host.facts.value.has_host_access


def describe_searched_directories(view: ClusterView) -> str:
    """Return a sentence that lists the directories searched on the hosts. It is shown when no backup was
    found.
    """
    host_facts = [host.facts.value for host in view.hosts if host.facts.value is not None]
    directories = dict.fromkeys(directory for facts in host_facts for directory in facts.searched_directories)
    searched = f"Searched {sanitize(join_with_and(list(directories)))} on the hosts." if directories else ""
    return f"{searched} {_describe_reported_backup(view)}".strip()


def describe_searched_stores(view: ClusterView) -> str:
    """Like ``describe_searched_directories``, for the stores that could be listed."""
    if view.origin is not None:  # the release that saved the files may have searched less
        return ""
    stores = [x for x in view.locations if x.location.kind is LocationKind.STORE and x.is_listed]
    names = [f"“{sanitize(store.location.name)}”" for store in stores if not store.search_gap]
    searched = f"Searched {join_with_and(names)}, except links and hidden directories." if names else ""
    return " ".join(filter(None, (searched, *(sanitize(store.search_gap, 500) for store in stores))))


def _describe_reported_backup(view: ClusterView) -> str:
    """Quote what the etcd operator says about its own backup, if a host that may have it was not searched."""
    all_facts = [host.facts.value for host in view.hosts]
    if all_facts and all(facts and facts.has_host_access for facts in all_facts):
        return ""
    messages = (operator.recent_backup for operator in view.last_platform.seen_operators)
    message = next(filter(None, messages), "")
    return (
        f"The etcd operator reports a backup from before an update: {sanitize(message, 300)}."
        if message
        else ""
    )


def find_latest_verified_backup(
    view: ClusterView, *, off_cluster: bool = False, allow_forced: bool = False
) -> Backup | None:
    """Return the newest verified backup of this cluster.

    With ``off_cluster``, consider only backups that have a verified copy outside the cluster. Backups that
    may be dirty (taken with --force) need ``allow_forced``, and those of unknown age are never returned.
    """
    reliable_backups = (
        backup
        for backup in _list_own_verified_backups(view)
        if (allow_forced or not backup.dirty) and backup.age(view.now) is not None
    )
    return next((backup for backup in reliable_backups if backup.is_off_cluster or not off_cluster), None)


def find_latest_current_backup(
    view: ClusterView, *, off_cluster: bool = False, allow_forced: bool = False
) -> Backup | None:
    """Like ``find_latest_verified_backup``, but never an outdated one. Only this can be fresh."""
    backup = find_latest_verified_backup(view, off_cluster=off_cluster, allow_forced=allow_forced)
    return None if backup is None or describe_outdating_event(view, backup) else backup


def describe_outdating_event(view: ClusterView, backup: Backup) -> str:
    """Return what has made the backup outdated whatever its age, as a phrase to follow "from before", or "".

    A release that is unknown outdates nothing. A restore asks about it.
    """
    if _is_from_before_restore(view, backup):
        return "a restore"
    saved = backup.description.openshift.version if backup.description else ""
    running = view.openshift.version
    saved_version, running_version = parse_version(saved), parse_version(running)
    # If the backup's release is the later one, the view has not yet seen the update.
    if saved != running and saved_version and running_version and saved_version <= running_version:
        return f"the update from {sanitize(saved, 40)} to {sanitize(running, 40)}"
    return ""


def _is_from_before_restore(view: ClusterView, backup: Backup) -> bool:
    """Return whether a member shows that a restore or an undo has changed its data since."""
    member_list = view.member_list
    statuses = (endpoint.status.get_if_fresh(view.now, endpoint.max_age) for endpoint in view.endpoints)
    newest = max(filter(None, statuses), key=lambda status: (status.is_leader, status.revision), default=None)
    if isinstance(member_list, Unknown) or newest is None or backup.revision is None:
        return False
    member_ids = {member.id for member in member_list.members}
    if newest.member_id not in member_ids:
        return False  # the list is outdated
    has_same_etcd_id = backup.manifest is not None and backup.manifest.cluster_id == f"{newest.cluster_id:x}"
    if backup.member_ids and member_ids.isdisjoint(backup.member_ids) and not has_same_etcd_id:
        return True  # a restore from a snapshot changes every ID
    # A quorum restore keeps one member and raises the revision, whereas a write takes a raft entry.
    is_last_of_its_members = len(member_ids) == 1 and len(backup.member_ids) >= MIN_MEMBERS_WITH_SPARE
    return is_last_of_its_members or newest.revision - backup.revision > newest.raft_index


def find_pending_uploads(view: ClusterView, stores: Iterable[str]) -> tuple[tuple[Backup, str], ...]:
    """Return (backup, store name) for each verified local backup that still has to be uploaded, newest first.

    A store needs every backup of this cluster that is newer than its newest complete one, and always the
    newest local backup. Stores that cannot be listed are skipped because their contents are unknown.
    """
    available_locations = {listing.location for listing in view.locations if listing.is_listed}
    own_backups = IdentityKey(_list_own_verified_backups(view))
    all_backups = IdentityKey(view.known_backups)
    requested_stores = [Location(LocationKind.STORE, name) for name in stores]
    available_stores = [store for store in requested_stores if store in available_locations]
    return tuple(
        (backup, store.name)
        for store in available_stores
        for backup in _find_backups_missing_from_store(store, own_backups, all_backups)
    )


def choose_download_source(view: ClusterView, backup: Backup, *, from_hosts: bool) -> BackupCopy | None:
    """Return the best complete remote copy to download the backup from, or a packed one.

    Copies on hosts are considered only with ``from_hosts``, because downloading one writes a manifest to the
    host.
    """
    copies = [
        copy
        for copy in backup.copies
        if copy.is_packed
        or (copy.is_complete and copy.location != LOCAL_MACHINE and (from_hosts or not copy.location.is_host))
    ]
    unavailable_locations = find_unavailable_locations(view)

    def preference_key(copy: BackupCopy) -> tuple[bool, bool, bool, bool]:
        """Prefer available locations, then hosts, then verified copies, then unencrypted ones."""
        return (
            copy.location in unavailable_locations,
            not copy.location.is_host,
            not copy.is_verified,
            copy.encrypted,
        )

    return min(copies, key=preference_key, default=None)


# Every redraw needs the results below, so they are cached and recomputed only when the backups change.


def _list_own_verified_backups(view: ClusterView) -> tuple[Backup, ...]:
    """Return the verified backups of this cluster, newest first."""
    return _filter_own_verified_backups(IdentityKey(list_own_backups(view)), get_cluster_identity(view))


def _split_known_backups(view: ClusterView) -> tuple[tuple[Backup, ...], tuple[Backup, ...]]:
    backups = IdentityKey(view.known_backups)
    return _split_backups(backups, get_cluster_identity(view), find_unavailable_locations(view))


@lru_cache(maxsize=16)
def _split_backups(
    backups: IdentityKey[tuple[Backup, ...]], cluster: RunningCluster, unavailable: frozenset[Location]
) -> tuple[tuple[Backup, ...], tuple[Backup, ...]]:
    """Return this cluster's backups, and the doubted ones."""
    candidates = [
        backup for backup in backups.value if backup.has_both_files and not backup.is_foreign_to(cluster)
    ]
    doubted = _find_doubted_backups(candidates, backups.value, cluster)
    doubted_ids = set(map(id, doubted))
    own = [backup for backup in candidates if id(backup) not in doubted_ids]
    unpacked = {
        (backup.stamp, backup.dirty)
        for backup in own
        for copy in backup.copies
        if copy.is_complete and copy.is_usable and copy.location not in unavailable
    }

    def is_distinct(backup: Backup) -> bool:
        return not (backup.is_packed and (backup.stamp, backup.dirty) in unpacked)

    return tuple(filter(is_distinct, own)), tuple(filter(is_distinct, doubted))


def _find_doubted_backups(
    candidates: Iterable[Backup], all_backups: Iterable[Backup], cluster: RunningCluster
) -> list[Backup]:
    """Jobs of several clusters may share a store. What lies there outside this cluster's directory counts
    once it has been read, or once all that was read in its job's directory has turned out to be ours.
    """

    def identify_job(copy: BackupCopy) -> tuple[Location, str]:
        return copy.location, _DATE_PATTERN.sub("", copy.file_set.directory)

    answers: dict[tuple[Location, str], set[bool]] = defaultdict(set)
    for backup in all_backups:
        for copy in backup.copies:
            if (
                is_outside_own_directory(copy, cluster.name)
                and (is_foreign := backup.is_foreign_to(cluster)) is not None
            ):
                answers[identify_job(copy)].add(is_foreign)
    return [
        backup
        for backup in candidates
        if backup.description is None
        and all(
            is_outside_own_directory(copy, cluster.name) and answers[identify_job(copy)] != {False}
            for copy in backup.copies
        )
    ]


@lru_cache(maxsize=16)
def _filter_own_verified_backups(
    backups: IdentityKey[tuple[Backup, ...]], cluster: RunningCluster
) -> tuple[Backup, ...]:
    return tuple(
        backup for backup in backups.value if backup.is_verified and backup.is_foreign_to(cluster) is False
    )


@lru_cache(maxsize=32)
def _find_backups_missing_from_store(
    store: Location,
    own_backups: IdentityKey[tuple[Backup, ...]],
    all_backups: IdentityKey[tuple[Backup, ...]],
) -> tuple[Backup, ...]:
    """Return the verified local backups that ``store`` still needs. The lists are sorted newest first."""

    def has_verified_local_copy(backup: Backup) -> bool:
        """An upload needs the manifest beside the files."""
        copy = backup.find_copy(LOCAL_MACHINE)
        is_own = copy is not None and copy.manifest is not None and not copy.manifest.is_external
        return is_own and copy is not None and copy.is_verified

    def is_in_store(backup: Backup) -> bool:
        copy = backup.find_copy(store)
        return copy is not None and _is_fully_uploaded(copy)

    local_backups = [backup for backup in own_backups.value if has_verified_local_copy(backup)]
    uploaded_backups = [backup for backup in all_backups.value if is_in_store(backup)]
    # A dirty backup (taken with --force) does not replace a clean one, so it never counts as the newest.
    newest_uploaded_time = max(
        (backup.taken_at or 0.0 for backup in uploaded_backups if not backup.dirty), default=0.0
    )
    newest_local_backup = next((backup for backup in local_backups if not backup.dirty), None)
    return tuple(
        backup
        for backup in local_backups
        if not is_in_store(backup)
        and (backup is newest_local_backup or (backup.taken_at or 0.0) > newest_uploaded_time)
    )


def find_all_pending_uploads(view: ClusterView) -> tuple[tuple[Backup, str], ...]:
    """Return the pending uploads for every monitored store."""
    store_names = tuple(
        listing.location.name for listing in view.locations if listing.location.kind is LocationKind.STORE
    )
    return find_pending_uploads(view, store_names)


def _is_fully_uploaded(copy: BackupCopy) -> bool:
    """Return whether the snapshot, the resources archive and the manifest have all been uploaded.

    An invalid manifest counts as uploaded, because uploading it again would change nothing.
    """
    return copy.is_complete and (
        copy.manifest is not None or bool(copy.manifest_error) or copy.manifest_unread
    )
