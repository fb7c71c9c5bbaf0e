"""The pages of the manual, and their order in the index."""

import difflib
import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from itertools import dropwhile, takewhile
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.text import sanitize

PAGES_DIRECTORY = Path(__file__).parent
LINK_PATTERN = re.compile(r"\[([^\]]+)\]\(([^)\s]+)\)")
# Code blocks are matched only to skip them, because a comment there looks like a heading.
_HEADING_PATTERN = re.compile(r"^```.*?^```|^(#+) ([^\n]+)", re.MULTILINE | re.DOTALL)

JOB_TOPICS = (
    "diagnosis",
    "replace",
    "backup",
    "maintenance",
    "quorum-lost",
    "restore",
    "undo",
    "recover",
    "interrupted",
)
TOPIC_GROUPS: Mapping[str, tuple[str, ...]] = {
    "Getting started": ("start", "install", "upgrading", "doctor", "drills", "tested", "trial"),
    "Jobs": JOB_TOPICS,
    "Reference: faults": ("alerts", "slowness", "api-down", "certificates", "health", "bare-metal"),
    "Reference: evidence": ("dashboard", "logs", "must-gather", "gather"),
    "Reference: setup": ("configuration", "access", "stores", "schedule"),
    "Reference: the program": (
        "keys",
        "commands",
        "safety",
        "openshift",
        "json",
        "codes",
        "files",
        "performance",
        "glossary",
    ),
}
"""The index of the manual. Each topic is the name of a Markdown file in this directory."""


@dataclass(frozen=True, slots=True)
class Section:
    """The Markdown from one heading up to the next one of any level. A page's title has level 1."""

    level: int
    heading: str
    text: str


@dataclass(frozen=True, slots=True)
class ManualPage:
    """A page of the manual. Its first line is the title.

    ``section`` is the heading at which the page opens, or empty to open it at the top.
    """

    topic: str
    text: str
    section: str = ""

    @property
    def title(self) -> str:
        return self.text.partition("\n")[0].removeprefix("# ")

    @property
    def section_anchor(self) -> str:
        """The name by which links refer to ``section``."""
        return make_anchor(self.section)

    @property
    def section_text(self) -> str:
        """The text of ``section``, with its heading and its subsections, or else the whole page."""
        if not self.section:
            return self.text
        first, *later = dropwhile(
            lambda section: section.heading != self.section, split_sections(self.text)[1:]
        )
        subsections = takewhile(lambda section: section.level > first.level, later)
        return "".join(section.text for section in (first, *subsections)).rstrip() + "\n"

    @property
    def opening_text(self) -> str:
        """The start of ``section_text``, up to the first heading that follows any text."""
        opening = ""
        for section in split_sections(self.section_text):
            opening += section.text
            if section.text.partition("\n")[2].strip():
                break
        return opening

    @property
    def label(self) -> str:
        """The heading at which the page opens, as plain text."""
        return (self.section or self.title).replace("`", "")


def split_sections(markdown: str) -> list[Section]:
    headings = [match for match in _HEADING_PATTERN.finditer(markdown) if match[1]]
    ends = [*(match.start() for match in headings[1:]), len(markdown)]
    return [
        Section(len(match[1]), match[2], markdown[match.start() : end])
        for match, end in zip(headings, ends, strict=True)
    ]


def make_anchor(heading: str) -> str:
    """Return the name by which links refer to a heading, as on GitHub."""
    return re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")


@cache
def read_page(topic: str) -> ManualPage:
    """Read the page for a topic in ``TOPIC_GROUPS``."""
    return ManualPage(topic, (PAGES_DIRECTORY / f"{topic}.md").read_text(encoding="utf-8"))


def list_pages() -> tuple[ManualPage, ...]:
    """Return all pages in the order of the index."""
    return tuple(read_page(topic) for topics in TOPIC_GROUPS.values() for topic in topics)


def find_page(topic: str) -> ManualPage:
    """Return the page for a topic or an alert name. Raises ConfigError with a suggestion."""
    pages_by_topic = {candidate.topic: candidate for candidate in list_pages()}
    query = topic.strip().lower().removesuffix(".md")
    if query in pages_by_topic:
        return pages_by_topic[query]
    alert_name = f"etcd{query.removeprefix('etcd')}"  # the user may omit the prefix
    if f"`{alert_name}`" in pages_by_topic["alerts"].text.lower():
        return pages_by_topic["alerts"]
    raise ConfigError(
        f"The manual has nothing on {sanitize(topic, 40)!r}.",
        _suggest_page(query, list(pages_by_topic)),
    )


def is_topic(query: str) -> bool:
    """Return whether the query names a page, so that it needs no search."""
    try:
        find_page(query)
    except ConfigError:
        return False
    return True


def _suggest_page(query: str, topics: list[str]) -> str:
    """Suggest a page with a similar name, or else all pages."""
    similar_topics = difflib.get_close_matches(query, topics, n=1)
    if similar_topics:
        return f"Did you mean {similar_topics[0]!r}?"
    return f"Pages: {', '.join(topics)}."
