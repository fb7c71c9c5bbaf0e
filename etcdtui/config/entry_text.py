"""Formats an entry of clusters.toml as the manual writes it. Pure.

tomli-w is not used, because it always gives each retention rule a table of its own.
"""

import json
import re
from collections.abc import Mapping
from typing import Any


def format_entry(name: str, entry: Mapping[str, Any]) -> str:
    header = f"clusters.{_format_key(name)}"
    own_values: dict[str, Any] = {}
    tables: list[tuple[str, Mapping[str, Any]]] = [(f"[{header}]", own_values)]
    for key, value in entry.items():
        if isinstance(value, dict):
            tables.append((f"[{header}.{key}]", value))
        elif isinstance(value, list):
            tables += [(f"[[{header}.{key}]]", table) for table in value]
        else:
            own_values[key] = value
    return "\n".join("\n".join((title, *_format_pairs(table), "")) for title, table in tables)


def _format_pairs(table: Mapping[str, Any]) -> list[str]:
    return [f"{_format_key(key)} = {_format_value(value)}" for key, value in table.items()]


def _format_key(key: str) -> str:
    return key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else _format_value(key)


def _format_value(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(_format_pairs(value)) + "}"
    # JSON is valid TOML here, except that TOML forbids DEL. The controls after it would act on a terminal.
    text = json.dumps(value, ensure_ascii=False)
    return re.sub(r"[\x7f-\x9f]", lambda control: f"\\u{ord(control[0]):04x}", text)
