"""Parses what oc prints with -o yaml or -o json into the values that the API's JSON would give."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

import yaml

from etcdtui.errors import UnexpectedOutput

MAX_DEPTH = 100
MAX_VALUES = 2_000_000  # in one file; a Node has about a thousand
_TOO_MANY_VALUES = f"it has more than {MAX_VALUES:,} values"
_SPACE_PATTERN = re.compile(r"\s*")
_CONSTANTS = {"": None, "~": None, "null": None, "true": True, "false": False}
_INTEGER_PATTERN = re.compile(r"-?(?:0|[1-9][0-9]{0,19})")
# A terminal's prompt, a warning of oc, or the fence of a chat message above or below the output
_PASTED_LINE_PATTERN = re.compile(r"^(?:```\w*|(?:\[[^\]\n]*\])?[$#] oc .*|Warning: .*)$", re.MULTILINE)
# The output of several commands may follow each other without "---".
_NEXT_DOCUMENT_PATTERN = re.compile(r"^(?=apiVersion: )", re.MULTILINE)


def parse_documents(content: bytes) -> list[Any]:
    """Return the documents of a file. Raises UnexpectedOutput, whose message quotes nothing of the file."""
    try:
        text = content.decode(json.detect_encoding(content)).replace("\r\n", "\n")
    except UnicodeError:
        raise UnexpectedOutput("it is not UTF-8 text") from None
    text = _PASTED_LINE_PATTERN.sub("", text).replace("\u00a0", " ")
    if text.lstrip().startswith(("{", "[")):
        return _parse_json(text)
    if len(_NEXT_DOCUMENT_PATTERN.findall(text)) > 1 and "\n---" not in text:
        text = _NEXT_DOCUMENT_PATTERN.sub("---\n", text)
    try:
        return _build_values(yaml.parse(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        raise UnexpectedOutput(
            f"it is not valid YAML{f' near line {mark.line + 1}' if mark else ''}"
        ) from None


def _parse_json(text: str) -> list[Any]:
    if sum(map(text.count, ",[{")) > MAX_VALUES:
        raise UnexpectedOutput(_TOO_MANY_VALUES)
    documents: list[Any] = []
    decoder, text, position = json.JSONDecoder(), text.strip(), 0
    try:
        while position < len(text) and len(documents) < MAX_VALUES:
            document, position = decoder.raw_decode(text, position)
            documents.append(document)
            if space := _SPACE_PATTERN.match(text, position):
                position = space.end()
    except (ValueError, RecursionError):
        raise UnexpectedOutput("it is not valid JSON") from None
    return documents


def _build_values(events: Iterable[yaml.Event]) -> list[Any]:
    """Build the documents from the parser's events.

    PyYAML's own loader turns times into dates, expands aliases without a limit, and overflows the C stack on
    deep nesting.
    """
    stack: list[list[Any]] = [[]]  # A mapping is collected as keys and values in turn.
    for count, event in enumerate(events):
        if count > MAX_VALUES:
            raise UnexpectedOutput(_TOO_MANY_VALUES)
        if isinstance(event, yaml.ScalarEvent):
            stack[-1].append(event.value if event.style else _convert_plain(event.value))
        elif isinstance(event, yaml.CollectionStartEvent):
            stack.append([])
            if len(stack) > MAX_DEPTH:
                raise UnexpectedOutput(f"it is nested more than {MAX_DEPTH} levels deep")
        elif isinstance(event, yaml.SequenceEndEvent):
            items = stack.pop()
            stack[-1].append(items)
        elif isinstance(event, yaml.MappingEndEvent):
            items = stack.pop()
            stack[-1].append(dict(zip(map(str, items[::2]), items[1::2], strict=True)))
        elif isinstance(event, yaml.AliasEvent):
            raise UnexpectedOutput("it has YAML aliases, which oc never prints")
    return stack[0]


def _convert_plain(text: str) -> Any:
    if text in _CONSTANTS:
        return _CONSTANTS[text]
    return int(text) if _INTEGER_PATTERN.fullmatch(text) else text
