"""Derive the parameters of schema 1 that schema 2 stores elsewhere, for scripts that read ``journal --json``.

This is the reverse of ``migration``. The values are derived for the output and never stored. Their names,
such as ``decided``, have been released and cannot change.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import msgspec

from etcdtui.model.membership.members import Member
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.journal.migration import RENAMED_RESTORE_FIELDS, Document

_PLATFORM_FIELDS = (
    "listed",
    "chrony",
    "stopped",
    "ours",
    "largest",
    "secrets",
    "latest",
    "guard",
    "overrides",
)


def add_former_fields(kind: str, parameters: Mapping[str, Any]) -> Document:
    """Return the parameters of schema 2 plus the former ones. A name in both keeps its schema 2 value."""
    complete = dict(parameters)
    decision = _omit_keys(parameters, "debug_pods")
    with suppress(AttributeError, LookupError, TypeError, ValueError):  # a damaged record is shown as it is
        complete = _derive_fields(kind, decision) | complete
        if kind == "restore-undone":
            undone_kind = "restore" if decision["restore"] else "quorum-restore"
            complete["undo"] = {"kind": undone_kind, **decision["undo"]}
    return complete


def _derive_fields(kind: str, decision: Document) -> Document:
    """Derive the parameters that schema 1 stored for this kind of procedure."""
    match kind:
        case "backup" | "bring":
            return _derive_paths(decision)
        case "leadership" | "maintenance":
            return _derive_move(decision["move"])
        case "leftovers":
            return {"decided": json.dumps(decision["hosts"])}
        case "nospace":
            return {
                "decided": json.dumps(_omit_keys(decision, "turns", "backup")),
                **_derive_offered_backup(decision),
            }
        case "repair":
            return _derive_repair(decision)
        case "replace":
            return _derive_replacement(decision["members"]) | _derive_offered_backup(decision)
        case "restore" | "quorum-restore":
            return _derive_restore(decision)
        case "restore-undone":
            return _derive_restore(decision["restore"] or decision["quorum"])
    return {}


def _derive_paths(backup: Document) -> Document:
    layout = msgspec.convert(backup["layout"], Layout)
    return {
        "folder": layout.resolve(layout.backups),
        "script": layout.resolve(layout.backup_script),
        "jobs": layout.resolve(layout.jobs),
        "sudo": shlex.join(layout.sudo),
    }


def _derive_offered_backup(decision: Document) -> Document:
    """Derive the fields of the backup that another procedure offers to take first."""
    backup = decision["backup"]
    if backup is None:
        return {}
    fields = _omit_keys(backup, "layout") | _derive_paths(backup)
    fields |= {
        "stores": json.dumps(backup["stores"]),
        "thin": int(backup["thin"]),
        "rules": _format_rules(backup["rules"]),
    }
    return {f"backup {name}": str(value) for name, value in fields.items()}


def _format_rules(rules: Document | None) -> str:
    """Format retention rules as schema 1 stored them: JSON in which a rule looks like "last=3,days=7"."""

    def format_rule(rule: Document) -> str:
        parts: list[str] = []
        for name, number in rule.items():
            if number:
                former_name = "last" if name == "count" else name
                parts.append(f"{former_name}={str(number).removesuffix('.0')}")
        return ",".join(parts)

    if rules is None:
        return ""
    stores = {name: format_rule(rule) for name, rule in rules["stores"].items()}
    local_rule, host_rule = format_rule(rules["here"]), format_rule(rules["hosts"])
    return json.dumps({"here": local_rule, "hosts": host_rule, "stores": stores})


def _derive_move(move: Document | None) -> Document:
    if move is None:
        return {}
    return {
        "move_to": f"{move['to']:x}",
        "move_name": move["name"],
        "move_host": move["host"],
        "move_argv": shlex.join(move["argv"]),
    }


def _derive_repair(decision: Document) -> Document:
    """Derive a repair's schema 1 decision, in which the facts about the platform were nested."""
    platform = {name: decision[name] for name in _PLATFORM_FIELDS}
    for name in ("ours", "largest"):
        platform[name] = [[file["path"], file["size"]] for file in platform[name]]
    former = _omit_keys(decision, *platform) | {"platform": platform}
    former["cause"] = decision["cause"].replace("-", " ")
    return {"decided": json.dumps(former)}


def _derive_replacement(members: list[Document]) -> Document:
    """Derive a replacement's schema 1 fields: those of the first member, and one decision per member."""
    first = members[0]
    target = msgspec.convert(first["target"], Member)
    fields = {"member": target.hex_id, "name": target.label, "case": first["case"]}
    for number, member in enumerate(members, 1):
        key = "decided" if number == 1 else f"decided {number}"
        fields[key] = json.dumps(member, sort_keys=True)
    if len(members) > 1:
        fields["together"] = " ".join(f"{member['target']['id']:x}" for member in members)
    return fields


def _derive_restore(decision: Document) -> Document:
    """Derive a restore's schema 1 fields, including its decision as JSON with the former field names."""
    former_names = {current: former for former, current in RENAMED_RESTORE_FIELDS.items()}
    former = {former_names.get(name, name): value for name, value in decision.items()}
    overrides = {"others": "as they are in the backup"}
    former |= {"platform": {"overrides": overrides}, "watches": decision["api"]}
    fields = {
        "host": decision["recovery"]["host"],
        "decided": json.dumps(former, sort_keys=True),
        "overrides": json.dumps(overrides),
    }
    if "backup" in decision:
        fields["backup"] = decision["backup"]["stamp"]
    return fields


def _omit_keys(document: Mapping[str, Any], *names: str) -> Document:
    return {name: value for name, value in document.items() if name not in names}
