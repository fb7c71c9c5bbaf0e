"""The base of the codes that scripts can match on in JSON output."""

from __future__ import annotations

from enum import StrEnum
from typing import Self


class PublicCode(StrEnum):
    """A value that never changes. ``python -m tests.tools.codes_page`` copies its meaning to the manual."""

    meaning: str

    def __new__(cls, value: str, meaning: str = "") -> Self:
        # The default lets the type checker accept a lookup by value. A test requires each meaning.
        code = str.__new__(cls, value)
        code._value_, code.meaning = value, meaning
        return code
