"""Parses YAML and JSON as kubectl does.

kubectl's parser is a port of libyaml, which allows tabs where PyYAML's own parser does not. It reads only the
first document, ignores unknown tags, and has neither dates nor numbers in base 60.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator
from typing import Any

import yaml

_NULLS = frozenset({"", "~", "null", "Null", "NULL"})
_BOOLEANS = {
    spelling: value
    for value, words in ((True, ("y", "yes", "true", "on")), (False, ("n", "no", "false", "off")))
    for word in words
    for spelling in (word, word.title(), word.upper())
}
_OCTAL_PATTERN = re.compile(r"[-+]?0[0-7]+")
_FLOAT_PATTERN = re.compile(r"[-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d+)?")
_TAG_PREFIX = "tag:yaml.org,2002:"
_TYPED_TAGS = frozenset(_TAG_PREFIX + name for name in ("null", "bool", "int", "float"))


class _Unquoted(str):
    """Text that may stand for a number or a boolean."""

    __slots__ = ()


def parse_first_document(text: str) -> Any:
    """Return dicts, lists, None and text. Raises YAMLError, ValueError or RecursionError.

    Numbers and booleans stay as they were written, so that a name such as 007 keeps its spelling.
    ``resolve_types`` converts them.
    """
    # Only libyaml's events are used, because its composer overflows the C stack on deep nesting.
    events = yaml.parse(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))
    for event in events:
        if isinstance(event, yaml.NodeEvent):
            document = _build_value(event, events, {})
            next(events)  # the end of the document, or an error for what stands in its place
            return document
    return None


def resolve_types(value: Any) -> Any:
    """Return a copy of a parsed value in which unquoted numbers and booleans have their types."""
    if isinstance(value, dict):
        return {key: resolve_types(item) for key, item in value.items()}
    if isinstance(value, list):
        return [resolve_types(item) for item in value]
    if not isinstance(value, _Unquoted):
        return value
    if value in _BOOLEANS:
        return _BOOLEANS[value]
    digits = value.replace("_", "")
    try:
        return int(digits, 8 if _OCTAL_PATTERN.fullmatch(digits) else 0)
    except ValueError:
        return float(digits) if _FLOAT_PATTERN.fullmatch(digits) else str(value)


def _build_value(event: Any, events: Iterator[Any], anchors: dict[str, Any]) -> Any:
    """Return the value that starts with ``event``, and consume the rest of its events."""
    value: Any
    if isinstance(event, yaml.AliasEvent):
        if event.anchor not in anchors:
            raise _make_error("found an undefined alias", event)
        return anchors[event.anchor]
    if isinstance(event, yaml.SequenceStartEvent):
        value = []
        while not isinstance(item := next(events), yaml.SequenceEndEvent):
            value.append(_build_value(item, events, anchors))
    elif isinstance(event, yaml.MappingStartEvent):
        value = _build_mapping(events, anchors)
    else:
        value = _build_scalar(event)
    if event.anchor:
        anchors[event.anchor] = value
    return value


def _build_mapping(events: Iterator[Any], anchors: dict[str, Any]) -> dict[str, Any]:
    mapping: dict[str, Any] = {}
    while not isinstance(event := next(events), yaml.MappingEndEvent):
        key = _build_value(event, events, anchors)
        value = _build_value(next(events), events, anchors)
        if isinstance(key, dict | list):
            raise _make_error("found a key that is not text", event)
        if key != "<<":
            mapping[str(key)] = value
            continue
        for merged in reversed(value) if isinstance(value, list) else [value]:
            if not isinstance(merged, dict):
                raise _make_error("expected a mapping after <<", event)
            mapping.update(merged)
    return mapping


def _build_scalar(event: Any) -> str | None:
    if event.tag == f"{_TAG_PREFIX}binary":
        return base64.b64decode(event.value).decode()
    is_unquoted = event.tag in _TYPED_TAGS if event.tag else not event.style
    if not is_unquoted:
        return str(event.value)
    return None if event.value in _NULLS else _Unquoted(event.value)


def _make_error(problem: str, event: Any) -> yaml.MarkedYAMLError:
    return yaml.MarkedYAMLError(problem=problem, problem_mark=event.start_mark)
