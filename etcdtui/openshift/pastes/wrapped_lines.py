"""Joins the lines of a known message that a terminal, a mail program or YAML has wrapped."""

import re
from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import accumulate

from etcdtui.model.cluster.alerts import DESCRIPTION_BY_NAME
from etcdtui.model.cluster.operators.degraded_conditions import NAME_BY_MESSAGE
from etcdtui.model.messages.known_error import compile_loosely, simplify
from etcdtui.openshift.pastes.known_errors import TABLES
from etcdtui.openshift.pastes.splitting import OtherLine

_MAX_JOINED_LINES = 8
_MIN_WRAPPED_CHARS = 40
_PATTERNS = (
    *(error.pattern for _, _, table in TABLES for error in table),
    *DESCRIPTION_BY_NAME.values(),
    *NAME_BY_MESSAGE,
)
_CONDITION_PATTERN = re.compile(r"\wDegraded:")
# the next condition, a field of YAML, of JSON or of oc describe, a prompt, an error or a line of a log
_NEW_ITEM_PATTERN = re.compile(
    r"""\s*(?:\w+(?:Degraded|Progressing|Available):|"?(?i:reason|status|type|last ?transition\w*)"?[: ]"""
    r"|- |[$#\[{]|\S+[$#] |Error[: ]|[IWEF]\d{4} |\d{4}-\d\d-\d\dT"
    r"|Unable to connect to the server|The connection to the server|error: You must|panic: |level=)"
)


def group_wrapped_lines(lines: Sequence[OtherLine]) -> Iterator[list[OtherLine]]:
    """Yield the lines in their order, with those together that hold one message."""
    continued = _find_continued_lines(lines)
    group: list[OtherLine] = []
    for index, line in enumerate(lines):
        is_adjacent = bool(group) and line.number == group[-1].number + 1 and len(group) < _MAX_JOINED_LINES
        if group and not (is_adjacent and (index in continued or _continues_condition(group, line))):
            yield group
            group = []
        group.append(line)
    if group:
        yield group


def _find_continued_lines(lines: Sequence[OtherLine]) -> set[int]:
    """Return the indexes of the lines into which a known message runs on from the line before."""
    texts = [simplify(line.text) for line in lines]
    whole, ends = "".join(texts), list(accumulate(map(len, texts)))
    continued: set[int] = set()
    for pattern in _PATTERNS:
        for match in compile_loosely(pattern).finditer(whole):
            first, last = bisect_right(ends, match.start()), bisect_right(ends, match.end() - 1)
            continued.update(range(first + 1, last + 1))
    return continued


def _continues_condition(group: Sequence[OtherLine], line: OtherLine) -> bool:
    """A condition's message has no known end, so it takes the lines up to the next item."""
    previous = group[-1].text
    is_open = len(previous) >= _MIN_WRAPPED_CHARS or previous.endswith("Degraded:")
    is_open &= not previous.endswith(".")
    is_in_condition = any(_CONDITION_PATTERN.search(earlier.text) for earlier in group)
    return is_open and is_in_condition and not _NEW_ITEM_PATTERN.match(line.text)
