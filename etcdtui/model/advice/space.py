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
_PLATFORM = ("openshift", "kube-", "default")  # beginnings of namespaces that the cluster itself needs


@dataclass(frozen=True, slots=True)
class Deletion:
    """A group that takes much of the quota. ``command`` only lists it where deleting all of it would break
    the cluster, and is empty where no command selects just these keys."""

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
    """The largest groups, until the rest fits into the quota; none if it fits as it is."""
    quota = find_lowest_quota(rows)
    if not quota or not space.live:
        return ()
    by_oc = not any(
        row.status.alarms and not deletes_over_quota(row.status.version) for row in rows if row.status
    )
    excess, named = space.smallest - MARGIN * quota, []
    for group in sorted(space.groups, key=lambda group: -group.live)[:MOST]:
        if excess >= 0 and group.live:
            named.append(Deletion(group, _make_command(group, by_oc=by_oc)))
            excess -= group.live * space.smallest / space.live
    return tuple(named)


def _make_command(group: Group, *, by_oc: bool) -> str:
    where = ("-n", group.namespace) if group.namespace else ()
    vital = group.kind != "events" and (not group.namespace or group.namespace.startswith(_PLATFORM))
    if group.kubernetes and vital:
        command = shlex.join(("oc", "get", group.kind, *where))
    elif group.kubernetes and by_oc and group.namespace:
        command = shlex.join(("oc", "delete", group.kind, *where, "--all"))
    else:
        # Always in quotes: copied from a wrapped line, a part of the prefix would delete more.
        prefix = group.prefix.replace("'", "'\\''")
        command = f"etcdctl del --prefix -- '{prefix}'" if prefix else ""
    return command if clean(command, 1000) == command else ""  # as shown, it would select other keys
