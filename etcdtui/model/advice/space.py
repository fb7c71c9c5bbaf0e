"""What compaction and defragmentation gain, and what must be deleted where that is too little. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.etcd_versions import deletes_over_quota
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.space import Group, Space
from etcdtui.text import clean, counted, size

MARGIN = 0.9  # of the quota; above this, the alarm would soon return
MOST = 3  # groups that are named
LARGE = 0.05  # of the live data; deleting a smaller group would only do harm
_PLATFORM = ("openshift", "kube-", "default")  # beginnings of namespaces that the cluster itself needs
_OC_NAMES = {"controllers": "replicationcontrollers", "accesstokens.oauth": "oauthaccesstokens"}


@dataclass(frozen=True, slots=True)
class Deletion:
    """A group that takes much of the quota. ``command`` only lists it where deleting all of it could break
    the cluster or a workload, and is empty where no command selects just these keys."""

    group: Group
    command: str

    @property
    def sentence(self) -> str:
        return f"{clean(self.group.name)}: {size(self.group.live)}, {counted(self.group.keys, 'key')}"


def find_lowest_quota(rows: Sequence[MemberHealth]) -> int | None:
    """One member at its quota stops the whole cluster."""
    return min((row.quota for row in rows if row.quota), default=None)


def describe_gain(space: Space, quota: int | None) -> str:
    share = f", {space.smallest * 100 // quota} % of the quota" if quota else ""
    return f"about {size(space.file - space.smallest)}; {size(space.smallest)} stay{share}"


def advise_deletions(space: Space, rows: Sequence[MemberHealth]) -> tuple[Deletion, ...]:
    """The largest groups, until the rest fits into the quota; none if it fits as it is. Where no group is
    large, the kinds that are large over all namespaces."""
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
            named.append(
                Deletion(group, command if clean(command, 1000) == command else "")
            )  # as it is shown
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
    # Always in quotes: copied from a wrapped line, a part of the prefix would delete more.
    prefix = group.prefix.replace("'", "'\\''")
    return f"etcdctl del --prefix -- '{prefix}'" if prefix else ""


def _is_disposable(group: Group) -> bool:
    """Events, and custom resources of users. With a claim or a secret goes what no etcd backup restores."""
    custom = group.kind.count(".") > 1 and not group.kind.endswith((".k8s.io", ".openshift.io"))
    return group.kind == "events" or (
        custom and bool(group.namespace) and not group.namespace.startswith(_PLATFORM)
    )
