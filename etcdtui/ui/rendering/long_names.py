"""Shortens names that are too long for their column."""

import re
from collections.abc import Iterator, Mapping
from functools import lru_cache
from string import digits

from rich.cells import cell_len, set_cell_size

from etcdtui.ui.rendering.styled_text import fit_to_width

MIN_CUT_WIDTH = 3  # cells for a start, an ellipsis and an end
MAX_WHOLE_NAME_LENGTH = 18  # Names up to this length keep their prefix.


@lru_cache(maxsize=64)
def find_shared_prefix(names: tuple[str, ...]) -> str:
    """Return the words that long names can lose. One shared word stays: prod-x7k2p-master-0 is master-0."""
    hosts = {re.split(r"[. ]", name)[0] for name in names}
    if len(hosts) < 2 or max(map(len, hosts)) <= MAX_WHOLE_NAME_LENGTH:
        return ""
    prefix = shared = ""
    for words in zip(*(host.split("-") for host in hosts), strict=False):
        if len({word.rstrip(digits) for word in words}) == 1 and words[0].rstrip(digits).isalpha():
            prefix = shared
        if len(set(words)) > 1:
            break
        shared += f"{words[0]}-"
    return prefix


def replace_names(text: str, short_names: Mapping[str, str]) -> str:
    """Shorten the names in a sentence, except within paths and other names. Never pass a command."""
    for name, short_name in short_names.items():
        if name != short_name and name in text:
            text = short_name.join(re.split(rf"(?<![\w./@=-]){re.escape(name)}(?![\w/-]|\.\w)", text))
    return text


def cut_middle(text: str, width: int, start_width: int) -> str:
    """Shorten a text to at most ``width`` cells, of which ``start_width`` come before the ellipsis."""
    if cell_len(text) <= width:
        return text
    if width < MIN_CUT_WIDTH:
        return fit_to_width(text, max(0, width))
    start = set_cell_size(text, start_width)
    end = text[-width:]
    while cell_len(f"{start}…{end}") > width:
        end = end[1:]
    return f"{start}…{end}"


def fit_name_to_width(name: str, width: int) -> str:
    """Pad a single name to ``width`` cells, or cut out its middle."""
    return fit_to_width(cut_middle(name, width, (width - 1) // 3), width)


@lru_cache(maxsize=64)
def shorten_names(names: tuple[str, ...], width: int) -> tuple[str, ...]:
    """Shorten names that appear together to at most ``width`` cells, keeping a part in which they differ.

    If no part of that width tells them all apart, those that look alike get their position, as in "mas…#2".
    """
    for labels in _list_shortened_forms(names, width):
        if len(set(labels)) == len(set(names)):
            return labels
    labels = _cut_middles(names, width)
    numbered_labels = []
    for name, label in zip(names, labels, strict=True):
        number = f"#{names.index(name) + 1}"
        is_ambiguous = labels.count(label) > names.count(name) and width > len(number)
        numbered_labels.append(_cut_ends(name, 0, width - len(number)) + number if is_ambiguous else label)
    return tuple(numbered_labels)


def _list_shortened_forms(names: tuple[str, ...], width: int) -> Iterator[tuple[str, ...]]:
    """Yield the ways to shorten all names alike, the most readable first."""
    if len({name[-2:] for name in names}) == len(set(names)) or width < MIN_CUT_WIDTH:
        yield _cut_middles(names, width)
    longest = max(names, key=len)
    word_starts = [0, *(index + 1 for index, letter in enumerate(longest) if not letter.isalnum())]
    for start in word_starts:
        yield tuple(_cut_ends(name, start, width) for name in names)
    yield _cut_middles(names, width)
    for start in range(len(longest)):
        yield tuple(_cut_ends(name, start, width) for name in names)


def _cut_middles(names: tuple[str, ...], width: int) -> tuple[str, ...]:
    return tuple(cut_middle(name, width, (width - 1) // 3) for name in names)


def _cut_ends(name: str, start: int, width: int) -> str:
    """Keep what fits of a long name from index ``start`` on. A number at the end is whole or left out."""
    if cell_len(name) <= width:
        return name
    start = min(start, len(name) - 1)
    rest = f"…{name[start:]}" if start else name
    if cell_len(rest) <= width:
        return rest
    kept = set_cell_size(rest, max(0, width - 1)).rstrip()
    if rest[len(kept)] in digits:
        kept = kept.rstrip(digits)
    return f"{kept}…"[: max(0, width)]
