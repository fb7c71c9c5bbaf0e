"""The contents of a snapshot: object names derived from keys, counts, and differences between snapshots."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from etcdtui.text import clean, grouped, size

ROOTS = ("registry", "kubernetes.io", "openshift.io")
# Kinds whose key prefix differs from their usual name.
_RENAMED = {"minions": "nodes", "services/specs": "services", "services/endpoints": "endpoints"}
_SHORT = {
    "cm": "configmap", "crd": "customresourcedefinition", "deploy": "deployment", "ds": "daemonset",
    "ep": "endpoints", "ing": "ingress", "no": "node", "ns": "namespace", "po": "pod",
    "pv": "persistentvolume", "pvc": "persistentvolumeclaim", "rs": "replicaset", "sa": "serviceaccount",
    "sts": "statefulset", "svc": "service",
    "rc": "controller", "replicationcontroller": "controller", "replicationcontrollers": "controller",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class KeyName:
    """The name of an object, as derived from its key. Parts that the key lacks are empty."""

    group: str
    kind: str
    namespace: str
    name: str

    def meant(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether this object has that kind, namespace and name. The kind may be singular, plural or
        short.
        """
        if self.name != name or (namespace and self.namespace != namespace):
            return False
        return singular(self.kind.rpartition("/")[2]) == singular(_SHORT.get(kind.lower(), kind.lower()))

    def matches(self, what: str) -> bool:
        """Return whether this object matches ``KIND[.GROUP][/NAME]``. The keys of built-in kinds have no
        group.
        """
        resource, _, name = what.partition("/")
        kind, _, group = resource.partition(".")
        built_in = "." not in group or group.endswith((".k8s.io", ".openshift.io"))
        group_matches = self.group.startswith(group) if self.group else built_in
        return group_matches and self.meant(kind, "", name or self.name)

    def __str__(self) -> str:
        place = f"{self.namespace}/{self.name}" if self.namespace else self.name
        return clean(f"{self.kind} {place}".strip())


def key_name(key: str) -> KeyName:
    """Parse an etcd key. For a key that is not from Kubernetes, the first part is the kind and the rest the
    name.
    """
    parts = key.strip("/").split("/")
    if len(parts) < 2 or parts[0] not in ROOTS:
        return KeyName("", parts[0] if len(parts) > 1 else "", "", "/".join(parts[1:]) or parts[0])
    rest = parts[1:]
    group = rest.pop(0) if len(rest) > 2 and ("." in rest[0] or rest[0] in ("oauth", "authorization")) else ""
    kind = rest.pop(0)
    if len(rest) > 2 or (kind == "services" and not group and len(rest) > 1):
        kind = f"{kind}/{rest.pop(0)}"
    kind = _RENAMED.get(kind, kind)
    namespace = rest[0] if len(rest) > 1 else ""
    name = "/".join(rest[1:] if len(rest) > 1 else rest)
    if kind == "namespaces":
        namespace = name  # a namespace object is counted in its own namespace
    return KeyName(group, kind, namespace, name)


def singular(kind: str) -> str:
    """Return an approximate singular, which is the same for singular and plural input."""
    if kind.endswith("ies"):
        return f"{kind[:-3]}y"
    for ending in ("sses", "shes", "ches", "xes"):
        if kind.endswith(ending):
            return kind[:-2]
    return kind[:-1] if kind.endswith("s") and not kind.endswith("ss") else kind


@dataclass(frozen=True, slots=True)
class Tally:
    """Number of keys and total size of their values."""

    name: str
    keys: int
    size: int

    @property
    def numbers(self) -> str:
        """Both numbers, aligned with ``TALLY_HEADER``."""
        return f"{grouped(self.keys):>9}{size(self.size):>8}"


NUMBERS: Final = f"{'KEYS':>9}{'SIZE':>8}"
"""Column headings of the numbers."""


MOST: Final = 12
"""Maximum number of rows in one displayed list."""


def shortened(tallies: Sequence[Tally]) -> tuple[Sequence[Tally], Tally | None]:
    """Return the first ``MAX_TALLY_ROWS`` rows, and the sum of the remaining rows if there are any."""
    rest = tallies[MOST:]
    more = Tally(f"{len(rest)} more", sum(t.keys for t in rest), sum(t.size for t in rest)) if rest else None
    return tallies[:MOST], more


@dataclass(frozen=True, slots=True)
class Summary:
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
    def sentences(self) -> tuple[tuple[str, str], ...]:
        """The totals as pairs of title and text."""
        newest = f"{clean(self.newest_key)}, revision {grouped(self.newest_revision)}"
        return (
            ("Live keys", f"{grouped(self.keys)}, {size(self.size)} of values"),
            ("Newest change", newest if self.keys else "none"),
            ("Tombstones", grouped(self.tombstones)),
        )

    @property
    def lists(self) -> tuple[tuple[str, tuple[Tally, ...]], ...]:
        """Each list with its title."""
        return (
            ("By API group and kind", self.kinds),
            ("By namespace", self.namespaces),
            ("Largest prefixes", self.prefixes),
        )


@dataclass(frozen=True, slots=True)
class Change:
    """A key that differs between two snapshots. Revisions are (main, sub); None if the key does not exist."""

    key: str
    before: tuple[int, int] | None
    after: tuple[int, int] | None

    @property
    def name(self) -> KeyName:
        return key_name(self.key)


@dataclass(frozen=True, slots=True)
class Comparison:
    """The differences between two snapshots by key. Unchanged keys are only counted."""

    added: tuple[Change, ...]
    changed: tuple[Change, ...]
    removed: tuple[Change, ...]
    unchanged: int

    @property
    def same(self) -> bool:
        return not (self.added or self.changed or self.removed)
