"""Searches all sections of the manual."""

import math
import re
from dataclasses import dataclass, replace
from functools import cache

from etcdtui.manual.pages import (
    JOB_TOPICS,
    LINK_PATTERN,
    ManualPage,
    find_page,
    is_topic,
    list_pages,
    split_sections,
)

# A word in a heading outweighs any usual number of mentions in the text.
TITLE_SCORE, HEADING_SCORE, JOB_SCORE = 10.0, 6.0, 1.0
LONG_SECTION_CHARACTERS = 1000  # in a longer section, each mention counts less
EXCERPT_LEAD_WORDS = 4
_FILLER_WORDS = frozenset({"a", "an", "the", "how", "to", "do", "i", "is", "my", "of"})


@dataclass(frozen=True, slots=True)
class SearchHit:
    """A page opened at the matching section, and its plain text from just before the first match."""

    page: ManualPage
    excerpt: str


def find_best_page(query: str) -> ManualPage:
    """Return the page of a topic, or else the best section. Raises ConfigError with a suggestion."""
    hits = search_manual(query)
    return hits[0].page if hits else find_page(query)


def search_manual(query: str) -> list[SearchHit]:
    """Return the page that the query names, and then the sections with all of its words, the best first."""
    patterns = _compile_words(query)
    if not patterns:
        return []
    named_page = find_page(query) if is_topic(query) else None
    any_word = compile_query(query)
    scores: dict[SearchHit, float] = {}
    for page, text in _list_plain_sections():
        score = math.inf if page == named_page else _score_section(page, text, patterns)
        if score:
            scores[SearchHit(page, _make_excerpt(text, any_word))] = score
    return sorted(scores, key=lambda hit: -scores[hit])


def compile_query(query: str) -> re.Pattern[str]:
    """Return a pattern for any word of the query. Without words, it matches nothing."""
    return re.compile("|".join(word.pattern for word in _compile_words(query)) or "(?!)", re.IGNORECASE)


def _compile_words(query: str) -> list[re.Pattern[str]]:
    """Match at the start of a word, so that "defrag" finds "defragmentation", but "lock" no "clock"."""
    words = [word.strip("-:?,\"'`") for word in query.lower().split()]
    words = [word for word in words if word not in _FILLER_WORDS] or words
    # "restore" also finds "restoring".
    stems = [re.sub(r"e$", "(?:e|ing)", re.escape(word)) for word in words if word]
    return [re.compile(rf"(?<![a-z0-9]){stem}", re.IGNORECASE) for stem in stems]


def _score_section(page: ManualPage, text: str, patterns: list[re.Pattern[str]]) -> float:
    """Return 0 unless every word is in the section or the page's title, and one is in the section."""
    score = 0.0
    title = page.title
    for pattern in patterns:
        word_score = math.log1p(len(pattern.findall(text)) / max(1, len(text) / LONG_SECTION_CHARACTERS))
        if pattern.search(page.section or title):
            word_score += HEADING_SCORE if page.section else TITLE_SCORE
        if not word_score and not pattern.search(title):
            return 0.0
        score += word_score
    return score + JOB_SCORE if score and page.topic in JOB_TOPICS else score


@cache
def _list_plain_sections() -> tuple[tuple[ManualPage, str], ...]:
    return tuple(
        (replace(page, section=section.heading if section.level > 1 else ""), _strip_markup(section.text))
        for page in list_pages()
        for section in split_sections(page.text)
    )


def _strip_markup(section_text: str) -> str:
    body = LINK_PATTERN.sub(r"\1", section_text.partition("\n")[2])
    # Out of context, a line of an example screen would read like a fact about the cluster.
    body = re.sub(r"```(?:screen|example)\n.*?```", "", body, flags=re.DOTALL)
    return " ".join(re.sub(r"```\w*|`|\*\*|\|-*|^- ", "", body, flags=re.MULTILINE).split())


def _make_excerpt(text: str, pattern: re.Pattern[str]) -> str:
    match = pattern.search(text)
    if match is None:
        return text
    lead = text[: match.start()].rpartition(". ")[2].split(" ")
    kept = lead[-EXCERPT_LEAD_WORDS - 1 :]
    return ("…" if kept != lead else "") + " ".join(kept) + text[match.start() :]
