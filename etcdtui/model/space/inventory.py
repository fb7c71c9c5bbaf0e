"""The names and sizes of the keys in a database. Values are never part of it."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from etcdtui.model.cluster.storage.database_usage import SpaceUsage

GroupId = tuple[str, str]
"""The kind and the namespace of a ``KeyGroup``."""


class KeyUsage(NamedTuple):
    """The space that the key ``prefix + name`` uses. ``live`` is 0 if the key has been deleted."""

    prefix: str
    name: str
    live: int
    history: int = 0
    rewrites: int = 0  # older revisions since the last compaction


@dataclass(frozen=True, slots=True)
class GroupKeys:
    """The listed keys of one group. If it is not complete, the other keys only count in the totals."""

    keys: tuple[KeyUsage, ...] = ()
    rewrites: int = 0  # of all keys, listed or not
    is_complete: bool = True


@dataclass(frozen=True, slots=True)
class KeyInventory:
    """The space usage of a database, with the keys of each of its groups."""

    space: SpaceUsage
    groups: Mapping[GroupId, GroupKeys]

    @property
    def is_complete(self) -> bool:
        return all(group.is_complete for group in self.groups.values())
