"""What takes up space in a database. Sizes are the bytes of keys and values as etcd stores them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Group:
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


def add_groups(kind: str, groups: Sequence[Group]) -> Group:
    live, history = sum(one.live for one in groups), sum(one.history for one in groups)
    return Group(kind, "", sum(one.keys for one in groups), live, history)


@dataclass(frozen=True, slots=True)
class KeySize:
    """One key, with the number and total size of the revisions that were counted."""

    key: str
    size: int
    revisions: int = 1


@dataclass(frozen=True, slots=True)
class Space:
    """The space usage of one database, with each list sorted largest first.

    ``used`` is the size of the pages that are not free.
    """

    file: int
    used: int
    groups: tuple[Group, ...]
    largest: tuple[KeySize, ...] = ()  # by their current values
    rewritten: tuple[KeySize, ...] = ()  # by their older revisions

    @property
    def kinds(self) -> list[Group]:
        """The totals by kind across all namespaces. A kind may be small in each but large overall."""
        by_kind: dict[str, list[Group]] = {}
        for group in self.groups:
            by_kind.setdefault(group.kind, []).append(group)
        sums = (add_groups(kind, groups) for kind, groups in by_kind.items())
        return sorted(sums, key=lambda group: -group.live - group.history)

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
    def smallest(self) -> int:
        """Estimated size after compaction and defragmentation: live data with their share of the overhead."""
        stored = self.live + self.history
        return self.used * self.live // stored if stored else self.used


@dataclass(frozen=True, slots=True)
class Grown:
    """The change of a group's live keys and bytes."""

    group: Group
    keys: int
    size: int


def compare_groups(before: Space, after: Space) -> tuple[Grown, ...]:
    """Return the groups that changed, from the largest growth to the largest shrinkage."""
    old = {(group.kind, group.namespace): group for group in before.groups}
    changes = []
    for group in after.groups:
        was = old.pop((group.kind, group.namespace), Group("", "", 0, 0, 0))
        changes.append(Grown(group, group.keys - was.keys, group.live - was.live))
    changes += [Grown(group, -group.keys, -group.live) for group in old.values()]
    return tuple(sorted((one for one in changes if one.keys or one.size), key=lambda one: -one.size))
