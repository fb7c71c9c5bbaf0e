"""The fields of Kubernetes' and OpenShift's protobuf messages, from the generated ``fields.txt``.

A line is a message and its fields, or ``=`` and a message with the same text. A field is
``NUMBER:NAME:TYPE``. Without a name it is inlined; ``?`` after the name is Go's ``omitempty``, ``!`` its
``omitzero``. Before a type, ``*`` is a pointer, ``[]`` a list, ``{}`` a map, and ``()`` a message around one
of these two. A type that starts with a dot is in the package of the message.
"""

import re
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

TABLE_PATH: Final = Path(__file__).with_name("fields.txt")


class Field(NamedTuple):
    name: str
    type: str
    omit_empty: bool
    omit_zero: bool


@cache
def _load_table() -> dict[str, str]:
    """Return the text of each message's fields, by the name of the message."""
    lines = TABLE_PATH.read_text(encoding="utf-8").splitlines()
    rows = (line.partition(" ") for line in lines if not line.startswith("#"))
    return {message: fields for message, _, fields in rows}


def find_message(api_version: str, kind: str) -> str | None:
    """Return the protobuf message of a kind, or None if it is unknown.

    The message's package is named after the first word of the API group.
    """
    group, _, version = api_version.rpartition("/")
    vendor = ".openshift" if group.endswith(".openshift.io") else ""
    message = f"{group.partition('.')[0] or 'core'}{vendor}/{version}.{kind}"
    return message if message in _load_table() else None


@cache
def get_fields(message: str) -> Mapping[int, Field]:
    """Return the fields of a message by number, in the order that they have in the JSON."""
    table = _load_table()
    text = table[message]
    if text.startswith("="):  # the same fields as another message
        text = table[text.removeprefix("=")]
    package, _, _ = message.rpartition(".")
    text = re.sub(r"(?<!\w)\.", f"{package}.", text)  # a type that starts with a dot is in this package
    return {
        int(number): Field(name.rstrip("?!"), kind, "?" in name, "!" in name)
        for number, name, kind in (field.split(":") for field in text.split())
    }
