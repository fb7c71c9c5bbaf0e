"""Remove an object's contents from the server's error message about creating it.

Validation and webhooks quote the values that they reject, and the message goes to the screen, the log and the
journal.
"""

import base64
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

REDACTED = "…"
MAX_MESSAGE_CHARS = 2000
MIN_SECRET_FRAGMENT_CHARS = 4  # shorter words do not count as part of a secret

# Structures and bytes as Go prints them, and the value after "Invalid value: ".
_QUOTED_VALUE_PATTERN = re.compile(
    r'\{.*\}|\{.*|map\[.*\]|\[\d+(?: \d+)+\]|(?<= value: )"(?:[^"\\]|\\.)*"?', re.DOTALL
)
_INNERMOST_BRACES_PATTERN = re.compile(r"\{[^{}]*\}")
_WORD_PATTERN = re.compile(r"\\.|\w+")
_CONTENT_FIELDS = frozenset({"data", "stringData", "binaryData", "value", "tls"})


def redact_object_contents(message: str, body: Mapping[str, Any]) -> str:
    """Return ``message`` without quoted structures and without the content values of ``body``.

    For a Secret, decoded values and words that are part of a value are removed too.
    """
    message = message[:MAX_MESSAGE_CHARS]
    is_secret = body.get("kind") == "Secret"
    # Keep the text between two structures, except for a Secret, whose braces may not be balanced.
    while not is_secret and _INNERMOST_BRACES_PATTERN.search(message):
        message = _INNERMOST_BRACES_PATTERN.sub(REDACTED, message)
    message = _QUOTED_VALUE_PATTERN.sub(REDACTED, message)
    values = set(_list_content_values(body))
    if is_secret:
        values |= {_decode_if_base64(value) for value in values}
    stripped_values = [value.strip() for value in values if value.strip()]
    for value in sorted(stripped_values, key=len, reverse=True):  # longest first: one may contain another
        if value in message:
            match_inside_words = is_secret and len(value) >= MIN_SECRET_FRAGMENT_CHARS
            pattern = re.escape(value) if match_inside_words else rf"(?<!\w){re.escape(value)}(?!\w)"
            message = re.sub(pattern, REDACTED, message)
    if not is_secret:
        return message
    all_values = "\n".join(values)

    def redact_secret_fragment(match: re.Match[str]) -> str:
        word = match[0]
        is_fragment = len(word) >= MIN_SECRET_FRAGMENT_CHARS and word in all_values
        return REDACTED if is_fragment else word

    return _WORD_PATTERN.sub(redact_secret_fragment, message)


def _list_content_values(value: Any, in_content_field: bool = False) -> Iterator[str]:
    """Yield every string that is nested, at any depth, under one of ``_CONTENT_FIELDS``."""
    if isinstance(value, Mapping):
        for field, part in value.items():
            yield from _list_content_values(part, in_content_field or field in _CONTENT_FIELDS)
    elif isinstance(value, list):
        for part in value:
            yield from _list_content_values(part, in_content_field)
    elif in_content_field and isinstance(value, str):
        yield value


def _decode_if_base64(value: str) -> str:
    with suppress(ValueError):
        return base64.b64decode(value, validate=True).decode("utf-8", "replace")
    return value
