"""Estimates what compaction and defragmentation reclaim, and what to delete if that is not enough. Pure."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.etcd_versions import can_delete_over_quota
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.storage.database_usage import KeyGroup, SpaceUsage
from etcdtui.text import format_count, format_size, sanitize

TARGET_QUOTA_RATIO = 0.9  # above this share of the quota, the alarm would soon return
MAX_SUGGESTED_GROUPS = 3
MIN_GROUP_RATIO = 0.05  # share of the live data; deleting a smaller group would only do harm
_PLATFORM_NAMESPACE_PREFIXES = ("openshift", "kube-", "default")  # the cluster itself needs these
_OC_RESOURCE_NAMES = {"controllers": "replicationcontrollers", "accesstokens.oauth": "oauthaccesstokens"}


@dataclass(frozen=True, slots=True)
class SuggestedDeletion:
    """A group of keys that takes up much of the quota.

    ``command`` deletes the group, or only lists it if deleting all of it could break the cluster or a
    workload. It is empty if no command selects exactly these keys.
    """

    group: KeyGroup
    command: str

    @property
    def description(self) -> str:
        return (
            f"{sanitize(self.group.name)}: {format_size(self.group.live)}, "
            f"{format_count(self.group.keys, 'key')}"
        )


def find_lowest_quota(rows: Sequence[MemberHealth]) -> int | None:
    """Return the lowest quota, because one member that reaches its quota stops the whole cluster."""
    return min((row.quota for row in rows if row.quota), default=None)


def describe_reclaimable_space(space: SpaceUsage, quota: int | None) -> str:
    share = f", {space.size_after_defrag * 100 // quota} % of the quota" if quota else ""
    return (
        f"about {format_size(space.file - space.size_after_defrag)} "
        f"({format_size(space.size_after_defrag)} remains{share})"
    )


def advise_deletions(space: SpaceUsage, rows: Sequence[MemberHealth]) -> tuple[SuggestedDeletion, ...]:
    """Suggest deleting the largest groups until the rest fits into the quota, or nothing if it already fits.

    If no single group is large, suggest the kinds that are large across all namespaces.
    """
    quota = find_lowest_quota(rows)
    if not quota or not space.live:
        return ()
    # Some versions of etcd reject the deletes of oc while an alarm is active.
    can_use_oc = not any(
        row.status.alarms and not can_delete_over_quota(row.status.version) for row in rows if row.status
    )
    min_bytes = MIN_GROUP_RATIO * space.live
    large_groups = [group for group in space.groups if group.live >= min_bytes]
    largest_first = sorted(large_groups or space.kinds, key=lambda group: -group.live)
    excess = space.size_after_defrag - TARGET_QUOTA_RATIO * quota
    deletions: list[SuggestedDeletion] = []
    for group in largest_first[:MAX_SUGGESTED_GROUPS]:
        if excess >= 0 and group.live >= min_bytes:
            if large_groups:
                command = _make_cleanup_command(group, can_use_oc=can_use_oc)
            else:
                command = _make_list_command(group, "-A")
            # Only offer a command that can be displayed unchanged.
            deletions.append(SuggestedDeletion(group, command if sanitize(command, 1000) == command else ""))
            # Deleting a group also frees its share of the overhead.
            excess -= group.live * space.size_after_defrag / space.live
    return tuple(deletions)


def get_resource_name(kind: str) -> str:
    """Return the name that oc knows a kind by, given its name in etcd's keys."""
    return _OC_RESOURCE_NAMES.get(kind, kind)


def _make_list_command(group: KeyGroup, *scope_args: str) -> str:
    if not group.kubernetes:
        return ""
    return shlex.join(("oc", "get", get_resource_name(group.kind), *scope_args))


def _make_cleanup_command(group: KeyGroup, *, can_use_oc: bool) -> str:
    """Return a command that deletes the group, or only lists it if it holds objects that may be needed."""
    scope_args = ("-n", group.namespace) if group.namespace else ()
    if group.kubernetes and not _is_disposable(group):
        return _make_list_command(group, *scope_args)
    if group.kubernetes and can_use_oc and group.namespace:
        return shlex.join(("oc", "delete", group.kind, *scope_args, "--all"))
    # Always quote the prefix. If only part of a wrapped line were copied, a shorter prefix would delete more.
    prefix = group.prefix.replace("'", "'\\''")
    return f"etcdctl del --prefix -- '{prefix}'" if prefix else ""


def _is_disposable(group: KeyGroup) -> bool:
    """Return whether the group holds events or users' custom resources.

    Deleting a claim or a secret can destroy data that no etcd backup restores.
    """
    is_custom_resource = group.kind.count(".") > 1 and not group.kind.endswith((".k8s.io", ".openshift.io"))
    is_in_user_namespace = bool(group.namespace) and not group.namespace.startswith(
        _PLATFORM_NAMESPACE_PREFIXES
    )
    return group.kind == "events" or (is_custom_resource and is_in_user_namespace)
