"""Differences between two cluster states, by object and by group. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.backups.contents import Change, Comparison, key_name


class What(StrEnum):
    """Kind of change, in display order."""

    ADDED = "added"
    CHANGED = "changed"
    REMOVED = "removed"


@dataclass(frozen=True, slots=True)
class Difference:
    """One changed object and its group."""

    what: What
    change: Change
    namespace: str
    kind: str  # with its API group, for example config.openshift.io/clusterversions

    @property
    def group(self) -> tuple[str, str]:
        return self.namespace, self.kind


@dataclass(frozen=True, slots=True)
class Group:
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

    found: tuple[Difference, ...]
    unchanged: int
    revision: int = 0

    def counts(self) -> dict[What, int]:
        told = dict.fromkeys(What, 0)
        for difference in self.found:
            told[difference.what] += 1
        return told


def differences(comparison: Comparison) -> Differences:
    """Return the differences of a comparison, with the object names that their keys imply."""
    sides = (
        (What.ADDED, comparison.added),
        (What.CHANGED, comparison.changed),
        (What.REMOVED, comparison.removed),
    )
    return Differences(
        tuple(_named(what, change) for what, changes in sides for change in changes), comparison.unchanged
    )


def filtered(found: Sequence[Difference], words: str) -> Sequence[Difference]:
    """Return the differences whose key contains ``query``, ignoring case."""
    wanted = words.strip().lower()
    return [one for one in found if wanted in one.change.key.lower()] if wanted else found


def groups(differences: Iterable[Difference]) -> tuple[Group, ...]:
    """Count the differences by namespace and kind, largest group first."""
    counts: dict[tuple[str, str], dict[What, int]] = {}
    for one in differences:
        counts.setdefault(one.group, dict.fromkeys(What, 0))[one.what] += 1
    counted_groups = [
        Group(namespace, kind, c[What.ADDED], c[What.CHANGED], c[What.REMOVED])
        for (namespace, kind), c in counts.items()
    ]
    return tuple(sorted(counted_groups, key=lambda g: (-g.count, g.namespace, g.kind)))


def _named(what: What, change: Change) -> Difference:
    name = key_name(change.key)
    return Difference(what, change, name.namespace, f"{name.group}/{name.kind}" if name.group else name.kind)
