"""Read the records of earlier releases: parameters in schema 1, and steps without named facts.

Schema 1 stored a run's decision as a map of strings, some of them JSON. The files are never rewritten.
"""

import json
import re
import shlex
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any, Final

from etcdtui.model.backups.retention import parse_retention_rule

LegacyParameters = Mapping[str, str]
Document = dict[str, Any]

RENAMED_RESTORE_FIELDS: Final = {
    "stopped": "moved_manifests",
    "kept": "moved_data",
    "seen": "highest_revision",
    "alone": "etcd_only",
    "waits": "waiting_pods",
}


def migrate_parameters(kind: str, old: LegacyParameters) -> Document:
    """Convert parameters from schema 1 to schema 2. A damaged record raises the usual parsing errors."""
    # Schema 1 stored the debug pods as "host=node,host=node".
    pods = dict(pair.split("=") for pair in old.get("debug_pods", "").split(",") if pair)
    return _migrate_decision(kind, old) | {"debug_pods": pods}


def _migrate_decision(kind: str, old: LegacyParameters) -> Document:
    """Convert the schema 1 parameters of this kind of procedure into its schema 2 decision."""
    match kind:
        case "backup" | "bring":
            return _migrate_backup(old)
        case "debt":
            return {"overrides": json.loads(old["overrides"])}
        case "defragment":
            return {"turns": json.loads(old["turns"])}
        case "fetch":
            return {**old, "encrypted": bool(old["encrypted"])}
        case "leadership":
            return {**old, "leader": int(old["leader"], 16), "move": _migrate_move(old)}
        case "leftovers":
            return {"hosts": json.loads(old["decided"])}
        case "maintenance":
            return {**old, "member": int(old["member"], 16), "move": _migrate_move(old)}
        case "nospace":
            return {
                **json.loads(old["decided"]),
                "turns": json.loads(old["turns"]),
                **_migrate_offered_backup(old),
            }
        case "prune":
            return {"rules": _migrate_rules(old)}
        case "repair":
            return _migrate_repair(json.loads(old["decided"]))
        case "replace":
            first = json.loads(old["decided"])
            member_count = len(first.get("together", ()))
            others = [json.loads(old[f"decided {number}"]) for number in range(2, member_count + 1)]
            return {"members": [first, *others], **_migrate_offered_backup(old)}
        case "restore" | "quorum-restore":
            return _migrate_restore(old)
        case "restore-undone":
            undo = json.loads(old["undo"])
            # Schema 1 stored a job's own fields next to its step and host; they are now nested under "job".
            undo["open"] = [{**job, "job": job} for job in undo.get("open", ())]
            field_name = "quorum" if undo.get("kind") == "quorum-restore" else "restore"
            return {"undo": undo, field_name: _migrate_restore(old)}
        case "upload":
            return {**old, "stores": json.loads(old["stores"])}
    return dict(old)


def _migrate_backup(old: LegacyParameters) -> Document:
    paths = {"backups": old["folder"], "backup_script": old["script"], "jobs": old["jobs"]}
    return {
        **old,
        **{name: int(old[name]) for name in ("need", "expected", "in_use")},
        "layout": paths | {"sudo": shlex.split(old["sudo"])},
        "stores": json.loads(old["stores"]),
        "thin": old["thin"] == "1",
        "rules": _migrate_rules(old),
    }


def _migrate_offered_backup(old: LegacyParameters) -> Document:
    """Convert the backup that another procedure offers to take first."""
    offered = {key.removeprefix("backup "): value for key, value in old.items() if key.startswith("backup ")}
    return {"backup": _migrate_backup(offered) if offered else None}


def _migrate_rules(old: LegacyParameters) -> Document | None:
    def parse_rule(rule_text: str) -> Document:
        return asdict(parse_retention_rule(rule_text)) if rule_text else {}

    if not old.get("rules"):
        return None
    rules = json.loads(old["rules"])
    stores = {name: parse_rule(rule_text) for name, rule_text in rules["stores"].items()}
    return {"here": parse_rule(rules["here"]), "hosts": parse_rule(rules["hosts"]), "stores": stores}


def _migrate_move(old: LegacyParameters) -> Document | None:
    if "move_to" not in old:
        return None
    names = {"name": old["move_name"], "host": old["move_host"]}
    return names | {"to": int(old["move_to"], 16), "argv": shlex.split(old["move_argv"])}


def _migrate_repair(decision: Document) -> Document:
    decision |= decision.get("platform", {})
    for name in ("ours", "largest"):
        decision[name] = [{"path": path, "size": size} for path, size in decision.get(name, ())]
    return decision | {"cause": decision["cause"].replace(" ", "-")}


def _migrate_restore(old: LegacyParameters) -> Document:
    decision = {
        RENAMED_RESTORE_FIELDS.get(name, name): value for name, value in json.loads(old["decided"]).items()
    }
    return decision | {"lost": decision["lost"].removeprefix("Lost is ")}


# -- Steps without named facts

_REVISION_PATTERN = re.compile(r"\brevision (\d+(?:\u202f\d{3})*)")
_PATH_PATTERN = re.compile(r"(?<![\w/])/[^\s,;:]+")
_WATCH_PATTERN = re.compile(r"A watch from (?:revision [\d\u202f]+|before) (.+)")
_WATCH_RESULT_PREFIXES: Final = {  # result -> how its message continued
    "GONE": "was answered with 410 Gone",
    "SILENT": "stayed silent",
    "CHANGES": "was told of changes, and not to list anew",
    "ERROR": "was answered with an error",
    "UNTRIED": "was not tried out",
}
_NO_DATA_PREFIX: Final = "There is no data of etcd on"
_NOT_NEEDED_PREFIX: Final = "Passed over: "
_DECLINED_MESSAGE: Final = "Skipped: you said no."


def parse_legacy_facts(message: str) -> Mapping[str, Any]:
    """Parse the facts that later steps, and the undo of a restore, need from a step's message."""
    facts: dict[str, Any] = {"paths": [path.rstrip(".") for path in _PATH_PATTERN.findall(message)]}
    if revision := _REVISION_PATTERN.search(message):
        facts["revision"] = int("".join(char for char in revision[1] if char.isdigit()))
    if watch := _WATCH_PATTERN.match(message):
        watch_result = watch[1]
        facts["answer"] = None
        for name, prefix in _WATCH_RESULT_PREFIXES.items():
            if watch_result.startswith(prefix):
                facts["answer"] = name
                break
    if message.startswith(_NO_DATA_PREFIX):
        facts["no_data"] = True
    if message.startswith(_NOT_NEEDED_PREFIX):
        facts["not_needed"] = True
    if message == _DECLINED_MESSAGE:
        facts["declined"] = True
    return facts
