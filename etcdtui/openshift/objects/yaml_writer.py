"""Writes JSON values as YAML, in the layout of ``oc``. No I/O.

PyYAML is not used for this, for two reasons. It builds a node for every value, even with libyaml, which made
it the largest cost of extracting a backup. And it has no way to escape invisible characters, such as those
that reverse the direction of text, while it leaves other letters readable.
"""

from __future__ import annotations

import re
import unicodedata
from functools import lru_cache
from typing import Any, Final

from yaml.resolver import Resolver

MAX_SIMPLE_KEY_BYTES: Final = 1000  # parsers look for the colon in the next 1024 characters
MAX_CACHED_TEXT_LENGTH: Final = 100
# Go parses more words as booleans or numbers than PyYAML does. It removes underscores first.
_GO_NON_STRING_PATTERN: Final = re.compile(
    r"[yn]|[-+]?(0[box][-+]?[\da-f]*|[\d.]+(e[-+]?\d+)?|)", re.IGNORECASE
)
_GO_NON_STRING_STARTS: Final = frozenset("ynYN+-._0123456789")
_SYNTAX_START_PATTERN: Final = re.compile(r"""[ #,\[\]{}&*!|>'"%@`]|[-?]( |$)|---|\.\.\.""")
_PRINTABLE_ASCII_AND_NEWLINE: Final = bytes([ord("\n"), *range(0x20, 0x7F)])
_LINE_START_PATTERN: Final = re.compile(r"\n(?=[^\n])")
_ESCAPE_CANDIDATE_PATTERN: Final = re.compile(r"[^ !#-\[\]-~]")
# Letters and marks that Python calls printable, but that Unicode lists as Default_Ignorable_Code_Point.
_BLANK_PATTERN: Final = re.compile(r"[\u034f\u115f\u1160\u17b4\u17b5\u180b-\u180f\u3164\ufe00-\ufe0f\uffa0]")
_SHORT_ESCAPES: Final = dict(zip('\0\a\b\t\n\v\f\r\x1b"\\\x85\u2028\u2029', '0abtnvfre"\\NLP', strict=True))


def dump_yaml(body: dict[str, Any]) -> str:
    """Format as YAML with sorted keys. Control characters and invisible characters are escaped."""
    if not body:
        return "{}\n"
    lines: list[str] = []
    _write_mapping(body, "", "", lines)
    return "\n".join(lines) + "\n"


def _write_mapping(mapping: dict[str, Any], start: str, indent: str, lines: list[str]) -> None:
    """Append the lines of a mapping. The first begins with ``start``, and the others with ``indent``."""
    for key in sorted(mapping):
        value = mapping[key]
        label = _format_key(key)
        if label[-1] != ":":
            lines.append(f"{start}? {label}")
            start, label = indent, ":"
        if isinstance(value, str) and len(value) <= MAX_CACHED_TEXT_LENGTH and "\n" not in value:
            lines.append(f"{start}{label} {_format_short_text(value)}")  # the most frequent case by far
        elif isinstance(value, dict) and value:
            lines.append(start + label)
            _write_mapping(value, indent + "  ", indent + "  ", lines)
        elif isinstance(value, list) and value:
            lines.append(start + label)
            _write_list(value, indent, indent, lines)
        else:
            lines.append(f"{start}{label} {_format_scalar(value, indent)}")
        start = indent


def _write_list(items: list[Any], start: str, indent: str, lines: list[str]) -> None:
    for item in items:
        if isinstance(item, dict) and item:
            _write_mapping(item, start + "- ", indent + "  ", lines)
        elif isinstance(item, list) and item:
            _write_list(item, start + "- ", indent + "  ", lines)
        else:
            lines.append(f"{start}- {_format_scalar(item, indent)}")
        start = indent


@lru_cache(maxsize=4096)
def _format_short_key(key: str) -> str:
    return f"{_format_text(key)}:"


def _format_key(key: str) -> str:
    """Return the key with its colon, or in quotes without one if it is too long to share a line with it."""
    if len(key) <= MAX_CACHED_TEXT_LENGTH:
        return _format_short_key(key)
    text = _format_text(key)
    return f"{text}:" if len(text.encode()) <= MAX_SIMPLE_KEY_BYTES else _quote(key)


def _format_scalar(value: Any, indent: str) -> str:
    """Format a value without members. ``indent`` is that of the mapping or list that has it."""
    if isinstance(value, str):
        if "\n" in value:
            return _format_block(value, indent + "  ")
        return _format_short_text(value) if len(value) <= MAX_CACHED_TEXT_LENGTH else _format_text(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, float):
        text = repr(value)
        return text if "." in text else text.replace("e", ".0e")  # YAML 1.1 requires the point
    if isinstance(value, int | dict | list):
        return str(value)
    if value is None:
        return "null"
    raise TypeError(f"{type(value).__name__} is not a JSON type.")


def _format_text(text: str) -> str:
    """Format text on one line, with quotes if a parser would otherwise read something else."""
    if not text:
        return "''"
    if "\n" in text or _has_hidden_characters(text):
        return _quote(text)
    if text[0] in _GO_NON_STRING_STARTS and _GO_NON_STRING_PATTERN.fullmatch(text.replace("_", "")):
        return _quote(text)
    looks_like_syntax = _SYNTAX_START_PATTERN.match(text) or text[-1] in ": " or ": " in text or " #" in text
    other_types = Resolver.yaml_implicit_resolvers.get(text[0], ())
    if looks_like_syntax or any(pattern.match(text) for _, pattern in other_types):
        return "'" + text.replace("'", "''") + "'"
    return text


_format_short_text = lru_cache(maxsize=4096)(_format_text)


def _format_block(text: str, indent: str) -> str:
    """Format several lines as a literal block, unless that would hide a character or a trailing space."""
    if text[-1] == " " or " \n" in text or _has_hidden_characters(text):
        return _quote(text)
    header = "|2" if text[0] in " \n" else "|"
    if text[-1] != "\n":
        header += "-"
    elif text == "\n" or text.endswith("\n\n"):
        header += "+"
    return header + _LINE_START_PATTERN.sub("\n" + indent, "\n" + text.removesuffix("\n"))


def _has_hidden_characters(text: str) -> bool:
    """Return whether any character other than a newline needs an escape sequence."""
    if text.isascii():
        return bool(text.encode().translate(None, _PRINTABLE_ASCII_AND_NEWLINE))
    return not all(_is_visible(character) for character in set(text) if character != "\n")


def _is_visible(character: str) -> bool:
    if _BLANK_PATTERN.match(character):
        return False
    # Some parsers reject characters beyond U+FFFF, so oc escapes them too.
    return character <= "\uffff" and (character.isprintable() or unicodedata.category(character) == "Zs")


def _quote(text: str) -> str:
    return f'"{_ESCAPE_CANDIDATE_PATTERN.sub(_escape, text)}"'


def _escape(match: re.Match[str]) -> str:
    character = match[0]
    if character in _SHORT_ESCAPES:
        return f"\\{_SHORT_ESCAPES[character]}"
    if _is_visible(character):
        return character
    code = ord(character)
    if code <= 0xFF:
        return f"\\x{code:02X}"
    return f"\\u{code:04X}" if code <= 0xFFFF else f"\\U{code:08X}"
