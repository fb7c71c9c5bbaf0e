"""The contents of a snapshot: object names derived from keys, counts, and differences between snapshots."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from etcdtui.text import format_number, format_size, sanitize

KEY_ROOTS = ("registry", "kubernetes.io", "openshift.io")
# Built-in kinds whose key prefix differs from their usual name.
_KIND_BY_PREFIX = {"minions": "nodes", "services/specs": "services", "services/endpoints": "endpoints"}


@dataclass(frozen=True, slots=True)
class ObjectName:
    """The name of an object, as derived from its key. Parts that the key lacks are empty."""

    group: str
    kind: str
    namespace: str
    name: str

    @property
    def is_namespace(self) -> bool:
        """Whether this is a core Namespace. A custom resource can have the plural ``namespaces`` too."""
        return not self.group and self.kind == "namespaces" and self.namespace == self.name

    def __str__(self) -> str:
        qualified_name = f"{self.namespace}/{self.name}" if self.namespace else self.name
        return sanitize(f"{self.kind} {qualified_name}".strip())


def parse_object_name(key: str) -> ObjectName:
    """Parse an etcd key of the form ``/ROOT/[GROUP/]KIND/[NAMESPACE/]NAME``.

    For a key that is not from Kubernetes, the first part is the kind and the rest is the name.
    """
    first, *rest = key.strip("/").split("/")
    if not rest:
        return ObjectName("", "", "", first)
    if first not in KEY_ROOTS:
        return ObjectName("", first, "", "/".join(rest))
    has_group = len(rest) > 2 and ("." in rest[0] or rest[0] in ("oauth", "authorization"))
    group = rest.pop(0) if has_group else ""
    kind = rest.pop(0)
    # Some kinds have a prefix of two parts, such as services/specs.
    if len(rest) > 2 or (kind == "services" and not group and len(rest) > 1):
        kind = f"{kind}/{rest.pop(0)}"
    if not group:
        kind = _KIND_BY_PREFIX.get(kind, kind)
    namespace = rest.pop(0) if len(rest) > 1 else ""
    name = "/".join(rest)
    if kind == "namespaces" and not group:
        namespace = name  # a namespace object is counted in its own namespace
    return ObjectName(group, kind, namespace, name)


@dataclass(frozen=True, slots=True)
class Tally:
    """Number of keys and total size of their values."""

    name: str
    keys: int
    size: int

    @property
    def formatted_numbers(self) -> str:
        """Both numbers, aligned with ``TALLY_HEADER``."""
        return f"{format_number(self.keys):>9}{format_size(self.size):>8}"


TALLY_HEADER: Final = f"{'KEYS':>9}{'SIZE':>8}"
"""Column headings of the numbers."""


MAX_TALLY_ROWS: Final = 12
"""Maximum number of rows in one displayed list."""


def truncate_tallies(tallies: Sequence[Tally]) -> tuple[Sequence[Tally], Tally | None]:
    """Return the first ``MAX_TALLY_ROWS`` rows, and the sum of the remaining rows if there are any."""
    rest = tallies[MAX_TALLY_ROWS:]
    remainder = None
    if rest:
        key_count = sum(tally.keys for tally in rest)
        remainder = Tally(f"{len(rest)} more", key_count, sum(tally.size for tally in rest))
    return tallies[:MAX_TALLY_ROWS], remainder


@dataclass(frozen=True, slots=True)
class ContentSummary:
    """Live contents of a snapshot; each list starts with the largest."""

    keys: int
    size: int  # bytes of all live values
    kinds: tuple[Tally, ...]
    namespaces: tuple[Tally, ...]
    prefixes: tuple[Tally, ...]
    newest_key: str
    newest_revision: int
    tombstones: int

    @property
    def totals(self) -> tuple[tuple[str, str], ...]:
        """The totals as pairs of title and text."""
        newest = f"{sanitize(self.newest_key)}, revision {format_number(self.newest_revision)}"
        return (
            ("Live keys", f"{format_number(self.keys)}, {format_size(self.size)} of values"),
            ("Newest change", newest if self.keys else "none"),
            ("Tombstones", format_number(self.tombstones)),
        )

    @property
    def titled_tallies(self) -> tuple[tuple[str, tuple[Tally, ...]], ...]:
        """Each list with its title."""
        return (
            ("By API group and kind", self.kinds),
            ("By namespace", self.namespaces),
            ("Largest prefixes", self.prefixes),
        )


@dataclass(frozen=True, slots=True)
class ChangedKey:
    """A key that differs between two snapshots. Revisions are (main, sub); None if the key does not exist."""

    key: str
    before: tuple[int, int] | None
    after: tuple[int, int] | None

    @property
    def name(self) -> ObjectName:
        return parse_object_name(self.key)


@dataclass(frozen=True, slots=True)
class SnapshotComparison:
    """The differences between two snapshots by key. Unchanged keys are only counted."""

    added: tuple[ChangedKey, ...]
    changed: tuple[ChangedKey, ...]
    removed: tuple[ChangedKey, ...]
    unchanged: int

    @property
    def is_identical(self) -> bool:
        return not (self.added or self.changed or self.removed)
