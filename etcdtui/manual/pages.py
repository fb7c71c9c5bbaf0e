"""The pages of the manual. They are read from this directory, so no list has to be maintained."""

from __future__ import annotations

import difflib
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.text import clean

FOLDER = Path(__file__).parent


@dataclass(frozen=True, slots=True)
class Page:
    """A page of the manual. Its first line is the title."""

    topic: str
    text: str

    @property
    def title(self) -> str:
        return self.text.partition("\n")[0].removeprefix("# ")


def pages() -> tuple[Page, ...]:
    """Return all pages, sorted by topic."""
    return tuple(Page(path.stem, path.read_text(encoding="utf-8")) for path in sorted(FOLDER.glob("*.md")))


def page(topic: str) -> Page:
    """Return the page about ``topic``, which may be an alert name. Raises ConfigError with a suggestion."""
    found = {each.topic: each for each in pages()}
    word = topic.strip().lower().removesuffix(".md")
    if word in found:
        return found[word]
    if f"`etcd{word.removeprefix('etcd')}`" in found["alerts"].text.lower():
        return found["alerts"]
    raise ConfigError(f"The manual has no page {clean(topic, 40)!r}.", _instead(word, tuple(found.values())))


def _instead(word: str, known: tuple[Page, ...]) -> str:
    """Suggest a page with a similar name, or the one that mentions the query most, or else all pages."""
    close = difflib.get_close_matches(word, [each.topic for each in known], n=1)
    if close:
        return f"Did you mean {close[0]!r}?"
    most = max(known, key=lambda each: each.text.lower().count(word))
    if len(word) > 2 and word in most.text.lower():
        return f"Try the page {most.topic!r}, which mentions it most often."
    return f"Pages: {', '.join(each.topic for each in known)}."
