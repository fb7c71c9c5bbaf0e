"""Remove an object's contents from the server's error message about creating it.

Validation and webhooks quote the values that they reject, and the message goes to the screen, the log and the
journal.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

HIDDEN = "…"
LONGEST = 2000
PIECE = 4  # shorter words do not count as part of a secret

# Structures and bytes as Go prints them, and the value after "Invalid value: ".
_QUOTED = re.compile(r'\{.*\}|\{.*|map\[.*\]|\[\d+(?: \d+)+\]|(?<= value: )"(?:[^"\\]|\\.)*"?', re.DOTALL)
_INNERMOST = re.compile(r"\{[^{}]*\}")
_WORD = re.compile(r"\\.|\w+")
_CONTENTS = frozenset({"data", "stringData", "binaryData", "value", "tls"})


def redact(message: str, body: Mapping[str, Any]) -> str:
    message, secret = message[:LONGEST], body.get("kind") == "Secret"
    # Keep the text between two structures, except for a Secret, whose braces may not be balanced.
    while not secret and _INNERMOST.search(message):
        message = _INNERMOST.sub(HIDDEN, message)
    message, values = _QUOTED.sub(HIDDEN, message), set(_list_contents(body))
    if secret:
        values |= {_decode(value) for value in values}
    for value in sorted(filter(None, map(str.strip, values)), key=len, reverse=True):
        if value in message:
            inside = secret and len(value) >= PIECE
            pattern = re.escape(value) if inside else rf"(?<!\w){re.escape(value)}(?!\w)"
            message = re.sub(pattern, HIDDEN, message)
    if not secret:
        return message
    everything = "\n".join(values)
    return _WORD.sub(
        lambda word: HIDDEN if len(word[0]) >= PIECE and word[0] in everything else word[0], message
    )


def _list_contents(value: Any, inside: bool = False) -> Iterator[str]:
    if isinstance(value, Mapping):
        for field, part in value.items():
            yield from _list_contents(part, inside or field in _CONTENTS)
    elif isinstance(value, list):
        for part in value:
            yield from _list_contents(part, inside)
    elif inside and isinstance(value, str):
        yield value


def _decode(value: str) -> str:
    with suppress(ValueError):
        return base64.b64decode(value, validate=True).decode("utf-8", "replace")
    return value
