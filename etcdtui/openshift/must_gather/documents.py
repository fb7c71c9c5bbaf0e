"""Parses what oc prints with -o yaml or -o json into the values that the API's JSON would give."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterable
from typing import Any

import yaml

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.logs.line_formats import COLOUR_PATTERN
from etcdtui.text import format_size

MAX_DEPTH = 100
MAX_TEXT_BYTES = 128 * 1024**2  # in memory, where one emoji makes each character take four bytes
MAX_VALUES = 2_000_000  # in one file; a Node has about a thousand
_TOO_MANY_VALUES = f"it has more than {MAX_VALUES:,} values"
_VALUE_START_PATTERN = re.compile(r"\S")
_JSON_DECODER = json.JSONDecoder()
_CONSTANTS = {"": None, "~": None, "null": None, "true": True, "false": False}
_INTEGER_PATTERN = re.compile(r"-?(?:0|[1-9][0-9]{0,19})")
_DOCUMENT_START_PATTERN = re.compile(
    r'^(?:(?P<yaml>apiVersion|kind|items|metadata):\s|(?:\[\s*+)?\{\s*+["}])', re.MULTILINE
)
# oc starts each line of YAML with a field, an item, an indent, or the end of a quoted text.
FOREIGN_LINE_PATTERN = re.compile(
    r"""^(?![a-z][A-Za-z]*:$|(?:apiVersion|kind|items|metadata|spec|status|data|type): |- |\s|['"]$|#).""",
    re.MULTILINE,
)
_INNER_FIELD_PATTERN = re.compile(r'^[ -]++"?[a-z]\w*"?:\s', re.MULTILINE)


class InvalidSyntax(UnexpectedOutput):
    """The text may still have documents among other lines."""


def parse_documents(content: bytes) -> list[Any]:
    """Return the documents of a file. Raises UnexpectedOutput, whose message quotes nothing of the file."""
    text = content.decode(json.detect_encoding(content), "replace")
    if sys.getsizeof(text) > MAX_TEXT_BYTES:
        raise UnexpectedOutput(f"its text needs more than {format_size(MAX_TEXT_BYTES)} of memory")
    text = re.sub(r"\r+\n?", "\n", text)
    text = COLOUR_PATTERN.sub("", text).replace("\u00a0", " ")
    if indent := re.match(r"\n*( +)", text):  # as Markdown quotes code
        text = f"\n{text}".replace(f"\n{indent[1]}", "\n")[1:]
    try:
        documents = _parse_json(text) if text.lstrip().startswith(("{", "[")) else _parse_yaml(text)
    except InvalidSyntax:
        if not _DOCUMENT_START_PATTERN.search(text):
            raise
        documents = []
    # A prompt and a line of JSON are valid YAML too, as one string.
    if documents and not any(isinstance(document, str) for document in documents):
        return documents
    return _parse_paste(text)


def _parse_paste(text: str) -> list[Any]:
    """Return the documents between prompts, warnings and remarks."""
    _limit_json_values(text)
    documents: list[Any] = []
    yaml_parts: list[str] = []  # Other lines become empty, so that an error names the right one.
    position = yaml_end = 0
    while True:
        start = _DOCUMENT_START_PATTERN.search(text, position)
        # Skipping the rest of a document, as after a wrapped line, could hide a fault of the cluster.
        if rest := _INNER_FIELD_PATTERN.search(text, position, start.start() if start else len(text)):
            line = text.count("\n", 0, rest.start()) + 1
            raise UnexpectedOutput(
                f"a line before line {line} is wrapped or missing. Save the output to a file"
            )
        if not start:
            return documents + _parse_yaml("".join(yaml_parts))
        if start["yaml"]:
            end = FOREIGN_LINE_PATTERN.search(text, start.end())
            position = end.start() if end else len(text)
            gap = "\n" * text.count("\n", yaml_end, start.start())
            yaml_parts += [gap and f"---{gap}", text[start.start() : position]]
            yaml_end = position
        else:
            document, position = _decode_json(text, start.start())
            documents.append(document)


def _parse_yaml(text: str) -> list[Any]:
    try:
        return _build_values(yaml.parse(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)))
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        raise InvalidSyntax(f"it is not valid YAML{f' near line {mark.line + 1}' if mark else ''}") from None


def _parse_json(text: str) -> list[Any]:
    _limit_json_values(text)
    documents: list[Any] = []
    position = 0
    while (start := _VALUE_START_PATTERN.search(text, position)) and len(documents) < MAX_VALUES:
        document, position = _decode_json(text, start.start())
        documents.append(document)
    return documents


def _limit_json_values(text: str) -> None:
    if sum(map(text.count, ",[{")) > MAX_VALUES:
        raise UnexpectedOutput(_TOO_MANY_VALUES)


def _decode_json(text: str, start: int) -> tuple[Any, int]:
    try:
        return _JSON_DECODER.raw_decode(text, start)
    except (ValueError, RecursionError) as error:
        place = f" near line {error.lineno}" if isinstance(error, json.JSONDecodeError) else ""
        raise InvalidSyntax(f"it is not valid JSON{place}") from None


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
            stack[-1].append({})
            for key, value in zip(map(str, items[::2]), items[1::2], strict=True):
                # The output of several commands may follow each other without "---".
                if len(stack) == 1 and key in ("apiVersion", "kind") and key in stack[-1][-1]:
                    stack[-1].append({})
                stack[-1][-1][key] = value
        elif isinstance(event, yaml.AliasEvent):
            raise UnexpectedOutput("it has YAML aliases, which oc never prints")
    return stack[0]


def _convert_plain(text: str) -> Any:
    if text in _CONSTANTS:
        return _CONSTANTS[text]
    return int(text) if _INTEGER_PATTERN.fullmatch(text) else text
