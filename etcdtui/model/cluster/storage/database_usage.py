"""What takes up space in a database. Sizes are the bytes of keys and values as etcd stores them."""

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class KeyGroup:
    """The keys of one kind in one namespace. ``history`` is the size of older revisions and deleted keys."""

    kind: str  # with its API group, as oc takes it: scanreports.audit.example.com
    namespace: str
    keys: int
    live: int
    history: int
    prefix: str = ""  # selects exactly these keys; empty if no prefix does
    kubernetes: bool = True

    @property
    def name(self) -> str:
        return f"{self.kind} in {self.namespace}" if self.namespace else self.kind


def sum_groups(kind: str, groups: Sequence[KeyGroup]) -> KeyGroup:
    return KeyGroup(
        kind,
        namespace="",
        keys=sum(group.keys for group in groups),
        live=sum(group.live for group in groups),
        history=sum(group.history for group in groups),
    )


@dataclass(frozen=True, slots=True)
class KeySize:
    """One key, with the number and total size of the revisions that were counted."""

    key: str
    size: int
    revisions: int = 1


@dataclass(frozen=True, slots=True)
class SpaceUsage:
    """The space usage of one database, with each list sorted largest first.

    ``used`` is the size of the pages that are not free.
    """

    file: int
    used: int
    groups: tuple[KeyGroup, ...]
    largest: tuple[KeySize, ...] = ()  # by their current values
    rewritten: tuple[KeySize, ...] = ()  # by their older revisions

    @property
    def kinds(self) -> list[KeyGroup]:
        """The totals by kind across all namespaces. A kind may be small in each but large overall."""
        by_kind: dict[str, list[KeyGroup]] = {}
        for group in self.groups:
            by_kind.setdefault(group.kind, []).append(group)
        sums = (sum_groups(kind, groups) for kind, groups in by_kind.items())
        return sorted(sums, key=lambda group: group.live + group.history, reverse=True)

    @property
    def keys(self) -> int:
        return sum(group.keys for group in self.groups)

    @property
    def live(self) -> int:
        return sum(group.live for group in self.groups)

    @property
    def history(self) -> int:
        return sum(group.history for group in self.groups)

    @property
    def overhead(self) -> int:
        """The bytes of indexes, leases and the unused parts of pages."""
        return self.used - self.live - self.history

    @property
    def free(self) -> int:
        return self.file - self.used

    @property
    def size_after_defrag(self) -> int:
        """Estimated size after compaction and defragmentation: live data with their share of the overhead."""
        stored = self.live + self.history
        return self.used * self.live // stored if stored else self.used


@dataclass(frozen=True, slots=True)
class GroupGrowth:
    """The change of a group's live keys and bytes."""

    group: KeyGroup
    keys: int
    size: int


def compare_groups(before: SpaceUsage, after: SpaceUsage) -> tuple[GroupGrowth, ...]:
    """Return the groups that changed, from the largest growth to the largest shrinkage."""
    previous_groups = {(group.kind, group.namespace): group for group in before.groups}
    empty_group = KeyGroup("", "", keys=0, live=0, history=0)
    changes = []
    for group in after.groups:
        previous = previous_groups.pop((group.kind, group.namespace), empty_group)
        changes.append(GroupGrowth(group, group.keys - previous.keys, group.live - previous.live))
    # The groups that are left over no longer exist.
    changes += [GroupGrowth(group, -group.keys, -group.live) for group in previous_groups.values()]
    nonzero_changes = [change for change in changes if change.keys or change.size]
    return tuple(sorted(nonzero_changes, key=lambda change: -change.size))
