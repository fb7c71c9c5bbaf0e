"""Reads the objects that a request selects from a backup, with those that they are related to."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.contents import ObjectName, parse_object_name
from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.objects.backup_objects import StoredObject, read_objects
from etcdtui.openshift.objects.selectors import resolve_selector, suggest_names
from etcdtui.procedures.recover.decision import RecoverySource
from etcdtui.procedures.recover.object_bodies import is_being_deleted
from etcdtui.procedures.recover.scope import RecoveryScope
from etcdtui.text import format_number, sanitize

MAX_OBJECTS_PER_RUN = 20_000
# These are numerous or large, and no decision about another object depends on them.
_UNRELATED_KINDS = {"events", "secrets", "configmaps", "leases"}


@dataclass(frozen=True, slots=True)
class ObjectChoice:
    """The objects with these ``keys``, or else those in ``namespace`` that match ``KIND[/NAME]``."""

    namespace: str = ""
    keys: tuple[str, ...] = ()
    object_filter: str = ""

    @property
    def names_one_object(self) -> bool:
        return len(self.keys) == 1 or bool(self.object_filter.partition("/")[2])


def read_scope(source: RecoverySource, choice: ObjectChoice, *, suggests: bool = True) -> RecoveryScope:
    """Read the chosen objects and their namespaces, and what else is in those. Raises NotAllowed.

    If nothing matches, ``suggests`` reads the backup again, for similar names.
    """
    is_chosen = _make_key_filter(source, choice)
    namespaces = {choice.namespace, *(parse_object_name(key).namespace for key in choice.keys)} - {""}

    def is_wanted(name: ObjectName) -> bool:
        is_neighbour = name.namespace in namespaces and (
            bool(name.group) or name.kind not in _UNRELATED_KINDS
        )
        return is_neighbour or (bool(namespaces) and _is_volume(name)) or is_chosen(name)

    selected: list[StoredObject] = []
    related: list[StoredObject] = []
    for stored in read_objects(Path(source.snapshot), Path(source.resources), is_wanted):
        if stored.name.is_namespace or is_chosen(stored.name):
            selected.append(stored)
        elif not _is_volume(stored.name) or _get_claim_namespace(stored) in namespaces:
            related.append(stored)
        if len(selected) > MAX_OBJECTS_PER_RUN:
            raise NotAllowed(
                f"More than {format_number(MAX_OBJECTS_PER_RUN)} objects are selected.",
                Advice("Recover one kind at a time:", format_cli_command("recover BACKUP KIND -n NAMESPACE")),
                code=Refusal.OVER_LIMIT,
            )
    chosen_keys = frozenset(stored.key for stored in selected if is_chosen(stored.name))
    if not chosen_keys:
        raise _make_no_match_error(source, choice, suggest_choice([source], choice) if suggests else "")
    for stored in selected:
        if stored.name.is_namespace and is_being_deleted(stored.body):
            raise NotAllowed(
                f"The namespace {sanitize(stored.name.name)} was being deleted "
                f"when {source.stamp} was taken.",
                "Use an older backup.",
                code=Refusal.DATA_MISSING,
            )
    return RecoveryScope(selected, related, chosen_keys if choice.names_one_object else frozenset())


def suggest_choice(sources: Iterable[RecoverySource], choice: ObjectChoice) -> str:
    """Return "Did you mean …?" from the first of these backups that has a similar name, or ""."""
    suggestions = (
        suggest_names(Path(source.snapshot), Path(source.resources), choice.object_filter, choice.namespace)
        for source in sources
    )
    return next(filter(None, suggestions), "")


def _is_volume(name: ObjectName) -> bool:
    return (name.group, name.kind) == ("", "persistentvolumes")


def _get_claim_namespace(volume: StoredObject) -> str:
    return text_at(volume.body, "spec", "claimRef", "namespace")


def _make_key_filter(source: RecoverySource, choice: ObjectChoice) -> Callable[[ObjectName], bool]:
    """Return a function that tells whether an object is chosen. Raises NotAllowed."""
    if choice.keys:
        return {parse_object_name(key) for key in choice.keys}.__contains__
    if not choice.object_filter:
        if not choice.namespace:
            raise NotAllowed(
                "Nothing is selected.", "Name a namespace or an object.", code=Refusal.BAD_REQUEST
            )
        return lambda name: name.namespace == choice.namespace

    def is_in_scope(name: ObjectName) -> bool:
        return name.namespace == choice.namespace or (name.is_namespace and not choice.namespace)

    selector = resolve_selector(
        Path(source.snapshot), Path(source.resources), choice.object_filter, is_in_scope
    )
    return lambda name: is_in_scope(name) and selector.matches(name)


def _make_no_match_error(source: RecoverySource, choice: ObjectChoice, suggestion: str) -> NotAllowed:
    missing_text = "none of these objects"
    if not choice.keys:
        location = (
            f"in the namespace {sanitize(choice.namespace)}" if choice.namespace else "outside a namespace"
        )
        missing_text = f"no {sanitize(choice.object_filter) or 'object'} {location}"
    return NotAllowed(
        Advice(f"The backup {source.stamp} has {missing_text}.", suggestion),
        "Check the name, or use an older backup.",
        code=Refusal.DATA_MISSING,
    )
