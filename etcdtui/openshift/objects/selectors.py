"""Resolves ``KIND[.GROUP][/NAME]`` to the objects of a snapshot that it means."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from typing import Final

import msgspec

from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.openshift.objects.backup_objects import BackupKeyring
from etcdtui.openshift.objects.kinds import BUILT_IN_KINDS, DEFINITIONS, KindNames, StoredKind
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.text import sanitize

MAX_SUGGESTED_KINDS: Final = 3
_VERSION_PATTERN: Final = re.compile(r"v\d+((alpha|beta)\d+)?(\.|$)")


@dataclass(frozen=True, slots=True)
class ObjectSelector:
    """The objects of some kinds: those with ``name``, or all of them if it is empty."""

    kinds: frozenset[StoredKind]
    name: str = ""

    def matches(self, name: ObjectName) -> bool:
        return (name.group, name.kind) in self.kinds and self.name in ("", name.name)


def resolve_selector(
    snapshot: Path, resources: Path | None, selector: str, namespace: str = ""
) -> ObjectSelector:
    """Resolve ``KIND[.GROUP][/NAME]`` with the built-in kinds and those of a verified snapshot.

    The result does not test namespaces. ``namespace`` only decides between a built-in and a custom kind of
    the same name: the built-in one wins unless it selects nothing there. Raises ``NotAllowed`` for an unknown
    kind, ``DamagedDatabase`` and ``UnreadableDatabase``.
    """
    with SnapshotReader(snapshot) as contents:
        resolver = SelectorResolver(contents, BackupKeyring(contents, resources), selector, namespace)
        for entry in contents.iter_live_keys():
            resolver.add_key(entry, parse_object_name(entry.text))
        return resolver.resolve()


def find_keys(contents: SnapshotReader, resources: Path | None, query: str) -> tuple[LiveKey, ...]:
    """Return the live keys that match ``query``, which is a key (``/…``) or ``KIND [NAMESPACE/]NAME``.

    Raises ``NotAllowed`` for an unknown kind.
    """
    if query.startswith("/"):
        key = query.encode()
        return tuple(entry for entry in contents.iter_live_keys() if entry.key == key)
    kind, _, rest = query.strip().partition(" ")
    namespace, _, wanted_name = rest.strip().rpartition("/")
    if not wanted_name:
        return ()
    keyring = BackupKeyring(contents, resources)
    resolver = SelectorResolver(contents, keyring, f"{kind}/{wanted_name}", namespace)
    candidates = []
    for entry in contents.iter_live_keys():
        name = parse_object_name(entry.text)
        if resolver.add_key(entry, name):
            candidates.append((entry, name))
    selector = resolver.resolve()
    return tuple(entry for entry, name in candidates if selector.matches(name))


class _DefinedNames(msgspec.Struct, rename="camel"):
    singular: str = ""
    kind: str = ""
    short_names: tuple[str, ...] | None = None


class _Spec(msgspec.Struct):
    names: _DefinedNames


class _Definition(msgspec.Struct):
    """The names in a CRD. Its schema, which is most of it, is skipped."""

    spec: _Spec


class _CustomResource(msgspec.Struct):
    kind: str


class SelectorResolver:
    """Resolves a selector after it has seen every live key, so that a caller needs only one pass."""

    def __init__(
        self, contents: SnapshotReader, keyring: BackupKeyring, selector: str, namespace: str
    ) -> None:
        self._contents, self._keyring, self._namespace = contents, keyring, namespace
        self._resource, _, self._name = selector.partition("/")
        self._kind, _, self._group = self._resource.lower().partition(".")
        self._definitions: dict[StoredKind, LiveKey] = {}
        self._examples: dict[tuple[str, str], LiveKey] = {}  # one key of each group and kind
        self._kinds_in_scope: set[tuple[str, str]] = set()

    def add_key(self, entry: LiveKey, name: ObjectName) -> bool:
        """Take note of a key, and return whether it has the wanted namespace and name."""
        kind = (name.group, name.kind)
        self._examples[kind] = entry
        if kind == DEFINITIONS:
            plural, _, group = name.name.partition(".")
            self._definitions[StoredKind(group, plural)] = entry
        is_in_scope = self._name in ("", name.name) and self._namespace in ("", name.namespace)
        if is_in_scope:
            self._kinds_in_scope.add(kind)
        return is_in_scope

    def resolve(self) -> ObjectSelector:
        """Raises ``NotAllowed`` for an unknown kind."""
        return ObjectSelector(frozenset(kind.stored for kind in self._find_kinds()), self._name)

    def _find_kinds(self) -> Sequence[KindNames]:
        namesakes = [kind for kind in BUILT_IN_KINDS if self._kind in kind.names]
        built_in = _filter_by_group(namesakes, self._group)
        if self._selects_any(built_in):
            return built_in
        prefixes = self._list_prefixes()
        # Earlier releases took any prefix without its last "s", and did not check a built-in kind's group.
        shortened = [kind for kind in prefixes if kind.names[0] == f"{self._kind}s"]
        if built_in:
            # The keys suffice to find a custom kind with a built-in name, as in ingress/cluster.
            plurals = {self._kind, *(name for kind in built_in for name in (kind.names[0], kind.stored.kind))}
            custom = [kind for kind in prefixes if kind.names[0] in plurals]
            return [*built_in, *_filter_by_group([*custom, *shortened], self._group)]
        known = [*prefixes, *self._read_custom_kinds()]
        spellings = {self._kind, *(kind.names[0] for kind in namesakes)}
        named = [kind for kind in known if spellings.intersection(kind.names)]
        found = _filter_by_group(named, self._group)
        if not self._selects_any(found):
            found = _filter_by_group([*named, *shortened], self._group)
        if found:
            return found
        without_group = [kind for kind in (*namesakes, *named, *shortened) if not kind.stored.group]
        if without_group and ("." not in self._group or self._group.endswith((".k8s.io", ".openshift.io"))):
            return without_group
        raise _make_unknown_kind_error(self._resource, [*BUILT_IN_KINDS, *known])

    def _selects_any(self, kinds: Iterable[KindNames]) -> bool:
        return any(kind.stored in self._kinds_in_scope for kind in kinds)

    def _list_prefixes(self) -> list[KindNames]:
        """Return the kinds that have keys or a definition, each under the only name that a key gives it."""
        stored_kinds = {*map(StoredKind._make, self._examples), *self._definitions}
        return [
            KindNames(stored.group, (stored.kind.rpartition("/")[2].lower(),), stored)
            for stored in stored_kinds
            if stored.kind
        ]

    def _read_custom_kinds(self) -> Iterator[KindNames]:
        """Yield the names in each CRD, or in an object if its CRD is missing. Unreadable ones are skipped."""
        for stored in {*map(StoredKind._make, self._examples), *self._definitions}:
            with suppress(Undecodable, msgspec.DecodeError, ValueError, RecursionError):
                if stored in self._definitions:
                    value = self._read_value(self._definitions[stored])
                    defined = msgspec.json.decode(value, type=_Definition).spec.names
                    names = [defined.singular, defined.kind, *(defined.short_names or ())]
                elif "." in stored.group:
                    value = self._read_value(self._examples[stored])
                    names = [msgspec.json.decode(value, type=_CustomResource).kind]
                else:
                    continue
                yield KindNames(
                    stored.group, (stored.kind, *(name.lower() for name in names if name)), stored
                )

    def _read_value(self, entry: LiveKey) -> bytes:
        return self._keyring.decrypt(entry.key, self._contents.read_value(entry.revision))


def _filter_by_group(kinds: Sequence[KindNames], group: str) -> Sequence[KindNames]:
    """Return the kinds of ``[VERSION.]GROUP``, or else those whose group starts like that."""
    if not group:
        return kinds
    groups = [group]
    if version := _VERSION_PATTERN.match(group):
        groups.append(group[version.end() :])
    exact = [kind for kind in kinds if kind.group in groups]
    return exact or [kind for kind in kinds if kind.group.startswith(tuple(filter(None, groups)))]


def _make_unknown_kind_error(resource: str, known: Iterable[KindNames]) -> NotAllowed:
    wanted, _, group = resource.lower().partition(".")
    kinds_by_name: dict[str, set[str]] = {}
    for kind in known:
        for name in kind.names:
            qualified = f"{name}.{kind.group}" if group and kind.group else name
            kinds_by_name.setdefault(name, set()).add(qualified)
    if wanted in kinds_by_name:  # only the group is wrong
        near_names = [wanted]
    else:
        near_names = get_close_matches(wanted, kinds_by_name, MAX_SUGGESTED_KINDS, cutoff=0.7)
    suggestions = [text for name in near_names for text in sorted(kinds_by_name[name])][:MAX_SUGGESTED_KINDS]
    message = f'"{sanitize(resource, 100)}" is an unknown kind in this backup.'
    if suggestions:
        message += f" Did you mean {sanitize(' or '.join(suggestions), 300)}?"
    return NotAllowed(
        message,
        f"To list its kinds, run: {format_cli_command('verify --contents BACKUP')}",
        code=Refusal.DATA_MISSING,
    )
