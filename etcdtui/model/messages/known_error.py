"""A row of the tables of errors, and the search for one in text that was wrapped, quoted or escaped."""

import re
import string
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache

from etcdtui.model.sources.failures import Fault

# A terminal wraps inside words, JSON escapes quotation marks, and editors replace them.
_IGNORED_CHARACTERS = " \t\r\n\\\"'`*\u201c\u201d\u2018\u2019"
_SIMPLIFICATION = str.maketrans(string.ascii_uppercase, string.ascii_lowercase, _IGNORED_CHARACTERS)


@dataclass(frozen=True, slots=True)
class KnownError:
    """``pattern`` is for ``search_loosely``. ``meaning`` is a clause, and ``cause`` has whole sentences.

    ``step`` changes nothing in the cluster, because one error does not show its state.
    """

    pattern: str
    meaning: str
    cause: str = ""
    step: str = ""
    fault: Fault | None = None  # if it shows the state of the member that returned it
    is_harmless: bool = False
    arguments: tuple[str, ...] = ()  # of a command of etcdtui that follows the step

    @property
    def explanation(self) -> str:
        """Whole sentences, to follow the error itself."""
        return f"This means that {self.meaning}. {self.cause}".strip()


def simplify(text: str) -> str:
    """Return the text in lower case, without spaces, quotation marks and backslashes."""
    return text.translate(_SIMPLIFICATION)


@cache
def compile_loosely(pattern: str) -> re.Pattern[str]:
    """Compile a pattern for simplified text. It must have no escape in upper case, such as that of a word."""
    return re.compile(re.sub("[ '\"]", "", pattern).lower())


def search_loosely(pattern: str, text: str) -> bool:
    return compile_loosely(pattern).search(simplify(text)) is not None


def locate_pattern(patterns: Iterable[str], text: str) -> tuple[int, range] | None:
    """Return the index of the first pattern that is in the text, and where it is."""
    simplified = simplify(text)
    for index, pattern in enumerate(patterns):
        if match := compile_loosely(pattern).search(simplified):
            positions = [at for at, character in enumerate(text) if character not in _IGNORED_CHARACTERS]
            return index, range(positions[match.start()], positions[match.end() - 1] + 1)
    return None


def find_known_error(table: tuple[KnownError, ...], text: str) -> KnownError | None:
    found = locate_pattern((error.pattern for error in table), text)
    return table[found[0]] if found else None
