"""Parses what oc prints with -o yaml or -o json into the values that the API's JSON would give."""

import json
import re
import sys
from typing import Any

import yaml

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.logs.line_formats import COLOUR_PATTERN
from etcdtui.openshift.yaml_loader import (
    MAX_VALUES,
    TOO_MANY_VALUES,
    TextLoader,
    YamlLimitExceeded,
    load_documents,
)
from etcdtui.text import format_size

MAX_TEXT_BYTES = 128 * 1024**2  # in memory, where one emoji makes each character take four bytes
_VALUE_START_PATTERN = re.compile(r"\S")
_JSON_DECODER = json.JSONDecoder()
_CONSTANTS = {"true": True, "false": False}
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


class _OutputLoader(TextLoader):
    def convert(self, text: str) -> Any:
        return int(text) if _INTEGER_PATTERN.fullmatch(text) else _CONSTANTS.get(text, text)

    def construct_document(self, node: yaml.Node) -> list[Any]:
        """Return a list, because the output of several commands may follow each other without "---"."""
        if not isinstance(node, yaml.MappingNode):
            return [super().construct_document(node)]
        parts = [yaml.MappingNode(node.tag, [])]
        seen_keys: set[str] = set()
        for key, value in node.value:
            if key.value in ("apiVersion", "kind"):
                if key.value in seen_keys:
                    parts.append(yaml.MappingNode(node.tag, []))
                    seen_keys.clear()
                seen_keys.add(key.value)
            parts[-1].value.append((key, value))
        return list(map(super().construct_document, parts))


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
        return [document for parts in load_documents(text, _OutputLoader) for document in parts]
    except YamlLimitExceeded as error:
        raise UnexpectedOutput(str(error)) from None
    except (yaml.YAMLError, ValueError) as error:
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
        raise UnexpectedOutput(TOO_MANY_VALUES)


def _decode_json(text: str, start: int) -> tuple[Any, int]:
    try:
        return _JSON_DECODER.raw_decode(text, start)
    except (ValueError, RecursionError) as error:
        place = f" near line {error.lineno}" if isinstance(error, json.JSONDecodeError) else ""
        raise InvalidSyntax(f"it is not valid JSON{place}") from None
