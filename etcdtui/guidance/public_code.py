"""The base of the codes that scripts can match on in JSON output."""

from enum import StrEnum
from typing import Self


class PublicCode(StrEnum):
    """A value that never changes. ``python -m tests.tools.codes_page`` copies its texts to the manual.

    ``step`` does something about the cause, or says that nothing needs doing. It is shown unless the place
    that reports the code gives a more exact one, so it names no key and suits every use of the code.
    """

    meaning: str
    step: str

    def __new__(cls, value: str, meaning: str = "", step: str = "") -> Self:
        # The defaults let the type checker accept a lookup by value. A test requires both texts.
        code = str.__new__(cls, value)
        code._value_, code.meaning, code.step = value, meaning, step
        return code
