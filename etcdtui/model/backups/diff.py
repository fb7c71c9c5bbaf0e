"""Differences between two cluster states, by object and by group. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.backups.contents import ChangedKey, SnapshotComparison, parse_object_name


class ChangeType(StrEnum):
    """Kind of change, in display order."""

    ADDED = "added"
    CHANGED = "changed"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True)
class ObjectDifference:
    """One changed object and its group."""

    change_type: ChangeType
    change: ChangedKey
    namespace: str
    kind: str  # with its API group, for example config.openshift.io/clusterversions

    @property
    def group(self) -> tuple[str, str]:
        return self.namespace, self.kind


@dataclass(frozen=True, slots=True)
class DifferenceGroup:
    """The number of changed objects of one kind in one namespace, which is empty for cluster-scoped kinds."""

    namespace: str
    kind: str
    added: int
    changed: int
    removed: int

    @property
    def count(self) -> int:
        return self.added + self.changed + self.removed


@dataclass(frozen=True, slots=True)
class Differences:
    """All differences, ordered by type of change and then by key.

    ``revision`` is the revision at which the running cluster was listed, or 0 if it was not listed.
    """

    entries: tuple[ObjectDifference, ...]
    unchanged: int
    revision: int = 0

    def count_by_type(self) -> dict[ChangeType, int]:
        totals = dict.fromkeys(ChangeType, 0)
        for difference in self.entries:
            totals[difference.change_type] += 1
        return totals


def list_differences(comparison: SnapshotComparison) -> Differences:
    """Return the differences of a comparison, with the object names that their keys imply."""
    changes_by_type = (
        (ChangeType.ADDED, comparison.added),
        (ChangeType.CHANGED, comparison.changed),
        (ChangeType.REMOVED, comparison.removed),
    )
    return Differences(
        tuple(
            _make_difference(change_type, change)
            for change_type, changes in changes_by_type
            for change in changes
        ),
        comparison.unchanged,
    )


def filter_differences(entries: Sequence[ObjectDifference], query: str) -> Sequence[ObjectDifference]:
    """Return the differences whose key contains ``query``, ignoring case."""
    needle = query.strip().lower()
    if not needle:
        return entries
    return [difference for difference in entries if needle in difference.change.key.lower()]


def group_differences(differences: Iterable[ObjectDifference]) -> tuple[DifferenceGroup, ...]:
    """Count the differences by namespace and kind, largest group first."""
    counts: dict[tuple[str, str], dict[ChangeType, int]] = {}
    for difference in differences:
        counts.setdefault(difference.group, dict.fromkeys(ChangeType, 0))[difference.change_type] += 1
    counted_groups = [
        DifferenceGroup(
            namespace,
            kind,
            by_type[ChangeType.ADDED],
            by_type[ChangeType.CHANGED],
            by_type[ChangeType.REMOVED],
        )
        for (namespace, kind), by_type in counts.items()
    ]
    return tuple(sorted(counted_groups, key=lambda group: (-group.count, group.namespace, group.kind)))


def _make_difference(change_type: ChangeType, change: ChangedKey) -> ObjectDifference:
    name = parse_object_name(change.key)
    qualified_kind = f"{name.group}/{name.kind}" if name.group else name.kind
    return ObjectDifference(change_type, change, name.namespace, qualified_kind)
