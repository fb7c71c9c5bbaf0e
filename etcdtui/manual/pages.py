"""The pages of the manual. They are read from this directory, so no list has to be maintained."""

from __future__ import annotations

import difflib
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.text import sanitize

PAGES_DIRECTORY = Path(__file__).parent


@dataclass(frozen=True, slots=True)
class ManualPage:
    """A page of the manual. Its first line is the title."""

    topic: str
    text: str

    @property
    def title(self) -> str:
        return self.text.partition("\n")[0].removeprefix("# ")


def list_pages() -> tuple[ManualPage, ...]:
    """Return all pages, sorted by topic."""
    return tuple(
        ManualPage(path.stem, path.read_text(encoding="utf-8"))
        for path in sorted(PAGES_DIRECTORY.glob("*.md"))
    )


def find_page(topic: str) -> ManualPage:
    """Return the page about ``topic``, which may be an alert name. Raises ConfigError with a suggestion."""
    pages_by_topic = {candidate.topic: candidate for candidate in list_pages()}
    query = topic.strip().lower().removesuffix(".md")
    if query in pages_by_topic:
        return pages_by_topic[query]
    if f"`etcd{query.removeprefix('etcd')}`" in pages_by_topic["alerts"].text.lower():
        return pages_by_topic["alerts"]
    raise ConfigError(
        f"The manual has no page {sanitize(topic, 40)!r}.",
        _suggest_page(query, tuple(pages_by_topic.values())),
    )


def _suggest_page(query: str, all_pages: tuple[ManualPage, ...]) -> str:
    """Suggest a page with a similar name, or the one that mentions the query most, or else all pages."""
    similar_topics = difflib.get_close_matches(query, [candidate.topic for candidate in all_pages], n=1)
    if similar_topics:
        return f"Did you mean {similar_topics[0]!r}?"
    best_match = max(all_pages, key=lambda candidate: candidate.text.lower().count(query))
    if len(query) > 2 and query in best_match.text.lower():
        return f"Try the page {best_match.topic!r}, which mentions it most often."
    return f"Pages: {', '.join(candidate.topic for candidate in all_pages)}."
