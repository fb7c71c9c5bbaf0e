"""Resolves ``KIND[.GROUP][/NAME]`` to the objects of a snapshot that it means."""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from typing import Final

import msgspec

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.contents import LiveKey, SnapshotReader
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.openshift.objects.backup_objects import BackupKeyring
from etcdtui.openshift.objects.kinds import BUILT_IN_KINDS, DEFINITIONS, KindNames, StoredKind
from etcdtui.openshift.objects.wire import Undecodable
from etcdtui.text import sanitize

MAX_SUGGESTIONS: Final = 3
MIN_SIMILARITY: Final = 0.7
_VERSION_PATTERN: Final = re.compile(r"v\d+((alpha|beta)\d+)?(\.|$)")
# Other names for built-in groups: those of the core group, a former group, and OpenShift's view of RBAC.
_GROUP_ALIASES: Final = ("", "core", "extensions", "authorization.openshift.io")
_BUILT_IN_BY_PREFIX: Final = {kind.stored: kind for kind in reversed(BUILT_IN_KINDS)}

ScopeFilter = Callable[[ObjectName], bool]


@dataclass(frozen=True, slots=True)
class ObjectSelector:
    """The objects of some kinds: those with ``name``, or all of them if it is empty."""

    kinds: frozenset[StoredKind]
    name: str = ""

    def matches(self, name: ObjectName) -> bool:
        return (name.group, name.kind) in self.kinds and self.name in ("", name.name)


def make_namespace_filter(namespace: str) -> ScopeFilter:
    """Return a filter for the objects of a namespace, or for all objects if it is empty."""
    return lambda name: namespace in ("", name.namespace)


def resolve_selector(
    snapshot: Path, resources: Path | None, selector: str, is_in_scope: ScopeFilter = lambda _: True
) -> ObjectSelector:
    """Resolve ``KIND[.GROUP][/NAME]`` with the built-in kinds and those of a verified snapshot.

    The result does not apply ``is_in_scope``, which only decides between a built-in and a custom kind of
    the same name: the built-in one wins unless it selects nothing there. Raises ``NotAllowed`` for an unknown
    kind, ``DamagedDatabase`` and ``UnreadableDatabase``.
    """
    with SnapshotReader(snapshot) as contents:
        resolver = SelectorResolver(contents, BackupKeyring(contents, resources), selector, is_in_scope)
        for entry in contents.iter_live_keys():
            resolver.add_key(entry, parse_object_name(entry.text))
        return resolver.resolve()


def suggest_names(snapshot: Path, resources: Path | None, selector: str, namespace: str) -> str:
    """Return "Did you mean …?" for a namespace or an object's name that a verified snapshot lacks, or "".

    This lists all keys, so call it only after nothing has matched. Raises like ``resolve_selector``.
    """
    resource, _, wanted_name = selector.partition("/")
    is_in_scope = make_namespace_filter(namespace)
    whole_kind = resolve_selector(snapshot, resources, resource, is_in_scope) if wanted_name else None
    namespaces, object_names = set[str](), set[str]()
    with SnapshotReader(snapshot) as contents:
        for entry in contents.iter_live_keys():
            name = parse_object_name(entry.text)
            namespaces.add(name.namespace)
            if whole_kind and whole_kind.matches(name) and is_in_scope(name):
                object_names.add(name.name)
    if namespace and namespace not in namespaces:
        return _format_suggestions(_find_similar_names(namespace, namespaces))
    return _format_suggestions(_find_similar_names(wanted_name, object_names))


def _find_similar_names(wanted: str, names: Set[str]) -> list[str]:
    """People remember a part of a name more often than they mistype it. A name that exists gets none."""
    if wanted in names:
        return []
    longer_names = sorted(name for name in names if wanted.lower() in name)
    return longer_names or get_close_matches(wanted.lower(), names, cutoff=MIN_SIMILARITY)


def _format_suggestions(names: Sequence[str]) -> str:
    return f"Did you mean {sanitize(' or '.join(names[:MAX_SUGGESTIONS]), 300)}?" if names else ""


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
    resolver = SelectorResolver(contents, keyring, f"{kind}/{wanted_name}", make_namespace_filter(namespace))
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
        self, contents: SnapshotReader, keyring: BackupKeyring, selector: str, is_in_scope: ScopeFilter
    ) -> None:
        self._contents, self._keyring, self._is_in_scope = contents, keyring, is_in_scope
        self._resource, _, self._name = selector.partition("/")
        self._kind, _, self._group = self._resource.lower().partition(".")
        self._definitions: dict[StoredKind, LiveKey] = {}
        self._examples: dict[tuple[str, str], LiveKey] = {}  # one key of each group and kind
        self._kinds_in_scope: set[tuple[str, str]] = set()

    def add_key(self, entry: LiveKey, name: ObjectName) -> bool:
        """Take note of a key, and return whether it is in scope and has the wanted name."""
        kind = (name.group, name.kind)
        self._examples[kind] = entry
        if kind == DEFINITIONS:
            plural, _, group = name.name.partition(".")
            self._definitions[StoredKind(group, plural)] = entry
        is_in_scope = self._name in ("", name.name) and self._is_in_scope(name)
        if is_in_scope:
            self._kinds_in_scope.add(kind)
        return is_in_scope

    def resolve(self) -> ObjectSelector:
        """Raises ``NotAllowed`` for an unknown kind."""
        return ObjectSelector(frozenset(kind.stored for kind in self._find_kinds()), self._name)

    def list_unselected_namesakes(self, selector: ObjectSelector) -> list[str]:
        """Return, as selectors, the custom kinds in scope that a built-in kind has won over."""
        plurals = {kind.names[0] for kind in self._list_built_in_namesakes()}
        unselected = set() if self._group else self._kinds_in_scope - selector.kinds
        name = f"/{self._name}" if self._name else ""
        return sorted(
            f"{plural}.{group}{name}" for group, plural in unselected if group and plural in plurals
        )

    def _find_kinds(self) -> Sequence[KindNames]:
        namesakes = self._list_built_in_namesakes()
        built_in = _filter_by_group(namesakes, self._group)
        has_exact_group = bool(self._group) and any(
            kind.group in _list_group_spellings(self._group) for kind in built_in
        )
        if has_exact_group or self._selects_any(built_in):
            return built_in
        known = [*self._list_prefixes(), *self._read_custom_kinds()]
        spellings = {self._kind, *(kind.names[0] for kind in namesakes)}
        named = [kind for kind in known if spellings.intersection(kind.names)]
        found = [*built_in, *_filter_by_group(named, self._group)] or [
            kind for kind in (*namesakes, *named) if _could_have_group(kind.stored, self._group)
        ]
        if not found:
            raise _make_unknown_kind_error(self._resource, [*BUILT_IN_KINDS, *known])
        return found

    def _list_built_in_namesakes(self) -> list[KindNames]:
        return [kind for kind in BUILT_IN_KINDS if self._kind in kind.names]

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
    groups = _list_group_spellings(group)
    exact = [kind for kind in kinds if kind.group in groups]
    return exact or [kind for kind in kinds if kind.group.startswith(tuple(filter(None, groups)))]


def _list_group_spellings(group: str) -> list[str]:
    """Return ``[VERSION.]GROUP`` as it is, and without what looks like a version."""
    version = _VERSION_PATTERN.match(group)
    return [group, group[version.end() :]] if version else [group]


def _could_have_group(stored: StoredKind, group: str) -> bool:
    """Return whether ``group`` may mean a kind whose keys do not name their group."""
    if stored.group:
        return False
    built_in = _BUILT_IN_BY_PREFIX.get(stored)
    if built_in is None:  # newer than the table, so its group is unknown
        return "." not in group or group.endswith((".k8s.io", ".openshift.io"))
    return any(
        spelling in _GROUP_ALIASES or f".{built_in.group}".endswith(f".{spelling}")
        for spelling in _list_group_spellings(group)
    )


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
        near_names = get_close_matches(wanted, kinds_by_name, MAX_SUGGESTIONS, cutoff=MIN_SIMILARITY)
    suggestions = [text for name in near_names for text in sorted(kinds_by_name[name])]
    return NotAllowed(
        Advice(
            f'"{sanitize(resource, 100)}" is an unknown kind in this backup.',
            _format_suggestions(suggestions),
        ),
        Advice("To list its kinds, run:", format_cli_command("verify --contents BACKUP")),
        code=Refusal.DATA_MISSING,
    )
