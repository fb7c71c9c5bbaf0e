"""Presents a run that names its cluster or a host by an address under their own names.

The file is left as it is.

A decision's field that names a host belongs in ``HOST_FIELDS``, so that it is renamed too.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from etcdtui.procedures.journal.reader import JournalEntry, RunRecord

HOST_FIELDS = frozenset({"host", "second", "beside", "bare", "hosts_with_data", "unread_hosts", "oc_host"})
"""The fields of decisions that name hosts."""
_MAPPINGS_BY_HOST = ("hosts", "debug_pods")
# Facts name hosts too, and a host's name stands in for that of a node that is unknown.
_RENAMED_FIELDS = HOST_FIELDS | {"unreadable_hosts", "node", *_MAPPINGS_BY_HOST}
_OPERATOR_ENTRIES = frozenset({"header", "resumed", "abandoned"})  # their host is the user's machine


def has_host(parameters: Mapping[str, Any], name: str) -> bool:
    """Return whether a stored decision names this host."""
    return bool(_rename_values(parameters, HOST_FIELDS, name, "") != parameters)


def needs_new_host_name(run: RunRecord, old: str, new: str) -> bool:
    """A run that has both names took them for two hosts, whose steps must stay apart."""
    return has_host(run.parameters, old) and not has_host(run.parameters, new)


def rename_host(run: RunRecord, old: str, new: str) -> RunRecord:
    def rename_entry(entry: JournalEntry) -> JournalEntry:
        if entry.kind in _OPERATOR_ENTRIES:
            return entry
        facts = _rename_values(entry.facts, _RENAMED_FIELDS, old, new)
        return replace(entry, step=rename_step_key(entry.step, old, new), facts=facts)

    steps = (
        replace(step, key=rename_step_key(step.key, old, new), host=new if step.host == old else step.host)
        for step in run.steps
    )
    return replace(
        run,
        parameters=_rename_values(run.parameters, _RENAMED_FIELDS, old, new),
        steps=tuple(steps),
        entries=tuple(map(rename_entry, run.entries)),
    )


def rename_cluster(run: RunRecord, name: str) -> RunRecord:
    parameters = _rename_values(run.parameters, {"cluster"}, run.recorded_cluster, name)
    return replace(run, parameters=parameters, own_cluster_name=name)


def rename_step_key(key: str, old: str, new: str) -> str:
    """The key of a step that is repeated for each host ends in the host's name."""
    return key.removesuffix(old) + new if key.endswith(f" {old}") else key


def _rename_values(value: Any, fields: Collection[str], old: str, new: str, field: str = "") -> Any:
    """A field holds a name, several with spaces between them, a list of names, or a mapping by name."""
    if isinstance(value, Mapping):
        if field in fields and field in _MAPPINGS_BY_HOST:
            return {new if key == old else key: inner for key, inner in value.items()}
        return {key: _rename_values(inner, fields, old, new, key) for key, inner in value.items()}
    if isinstance(value, list | tuple):
        return type(value)(
            _rename_values(inner, fields, old, new, field if isinstance(inner, str) else "")
            for inner in value
        )
    if isinstance(value, str) and field in fields:
        return " ".join(new if word == old else word for word in value.split(" "))
    return value
