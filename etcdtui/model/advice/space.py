"""Estimates what compaction and defragmentation reclaim, and what to delete if that is not enough. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.etcd_versions import deletes_over_quota
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.space import Group, Space
from etcdtui.text import clean, counted, size

MARGIN = 0.9  # above this share of the quota, the alarm would soon return
MOST = 3
LARGE = 0.05  # share of the live data; deleting a smaller group would only do harm
_PLATFORM = ("openshift", "kube-", "default")  # the cluster itself needs these
_OC_NAMES = {"controllers": "replicationcontrollers", "accesstokens.oauth": "oauthaccesstokens"}


@dataclass(frozen=True, slots=True)
class Deletion:
    """A group of keys that takes up much of the quota.

    ``command`` deletes the group, or only lists it if deleting all of it could break the cluster or a
    workload. It is empty if no command selects exactly these keys.
    """

    group: Group
    command: str

    @property
    def sentence(self) -> str:
        return f"{clean(self.group.name)}: {size(self.group.live)}, {counted(self.group.keys, 'key')}"


def find_lowest_quota(rows: Sequence[MemberHealth]) -> int | None:
    """Return the lowest quota, because one member that reaches its quota stops the whole cluster."""
    return min((row.quota for row in rows if row.quota), default=None)


def describe_gain(space: Space, quota: int | None) -> str:
    share = f", {space.smallest * 100 // quota} % of the quota" if quota else ""
    return f"about {size(space.file - space.smallest)} ({size(space.smallest)} remains{share})"


def advise_deletions(space: Space, rows: Sequence[MemberHealth]) -> tuple[Deletion, ...]:
    """Suggest deleting the largest groups until the rest fits into the quota, or nothing if it already fits.

    If no single group is large, suggest the kinds that are large across all namespaces.
    """
    quota = find_lowest_quota(rows)
    if not quota or not space.live:
        return ()
    by_oc = not any(
        row.status.alarms and not deletes_over_quota(row.status.version) for row in rows if row.status
    )
    least = LARGE * space.live
    large = [group for group in space.groups if group.live >= least]
    excess, named = space.smallest - MARGIN * quota, []
    for group in sorted(large or space.kinds, key=lambda group: -group.live)[:MOST]:
        if excess >= 0 and group.live >= least:
            command = _make_command(group, by_oc=by_oc) if large else _list_objects(group, "-A")
            # Only offer a command that can be displayed unchanged.
            named.append(Deletion(group, command if clean(command, 1000) == command else ""))
            excess -= group.live * space.smallest / space.live
    return tuple(named)


def _list_objects(group: Group, *where: str) -> str:
    return (
        shlex.join(("oc", "get", _OC_NAMES.get(group.kind, group.kind), *where)) if group.kubernetes else ""
    )


def _make_command(group: Group, *, by_oc: bool) -> str:
    where = ("-n", group.namespace) if group.namespace else ()
    if group.kubernetes and not _is_disposable(group):
        return _list_objects(group, *where)
    if group.kubernetes and by_oc and group.namespace:
        return shlex.join(("oc", "delete", group.kind, *where, "--all"))
    # Always quote the prefix. If only part of a wrapped line were copied, a shorter prefix would delete more.
    prefix = group.prefix.replace("'", "'\\''")
    return f"etcdctl del --prefix -- '{prefix}'" if prefix else ""


def _is_disposable(group: Group) -> bool:
    """Return whether the group holds events or users' custom resources.

    Deleting a claim or a secret can destroy data that no etcd backup restores.
    """
    custom = group.kind.count(".") > 1 and not group.kind.endswith((".k8s.io", ".openshift.io"))
    return group.kind == "events" or (
        custom and bool(group.namespace) and not group.namespace.startswith(_PLATFORM)
    )
