"""The pages of the manual, their order in the index, and the topics of earlier versions."""

from __future__ import annotations

import difflib
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.text import sanitize

PAGES_DIRECTORY = Path(__file__).parent

TOPIC_GROUPS: Mapping[str, tuple[str, ...]] = {
    "Getting started": ("start", "install", "doctor", "drills"),
    "Jobs": ("diagnosis", "replace", "backup", "maintenance", "quorum-lost", "restore", "recover"),
    "Reference: faults": ("alerts", "slowness", "api-down", "certificates", "cluster-faults", "bare-metal"),
    "Reference: evidence": ("dashboard", "health", "logs", "must-gather", "gather"),
    "Reference: setup": ("configuration", "stores", "schedule"),
    "Reference: the program": (
        "keys",
        "commands",
        "safety",
        "openshift",
        "json",
        "files",
        "performance",
        "architecture",
    ),
}
"""The index of the manual. Each topic is the name of a Markdown file in this directory."""

FORMER_TOPICS: Mapping[str, tuple[str, str]] = {
    "cronjob": ("schedule", "Backing up with a CronJob"),
    "figures": ("performance", "Measured performance"),
    "manifest": ("json", "Backup manifest"),
    "objects": ("recover", "Extracting objects from a backup"),
    "operator": ("openshift", "The etcd operator"),
    "reach": ("configuration", "Access to the hosts"),
    "releases": ("openshift", "Differences between releases"),
    "resume": ("safety", "Interrupted procedures"),
    "retention": ("stores", "Retention"),
    "space": ("maintenance", "What fills the database"),
    "terms": ("architecture", "Glossary"),
    "testing": ("architecture", "Source code and tests"),
    "verify": ("backup", "Verifying and rehearsing"),
}
"""Maps each topic that used to be a page to the page and the second-level heading that replaced it."""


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
        return self.section.lower().replace(" ", "-")

    @property
    def section_text(self) -> str:
        """The text of ``section``, including its heading and its subsections."""
        heading = f"## {self.section}\n"
        _, _, text_after_heading = self.text.partition(f"\n{heading}")
        body, _, _ = text_after_heading.partition("\n## ")
        return heading + body


def read_page(topic: str) -> ManualPage:
    """Read the page for a topic in ``TOPIC_GROUPS``."""
    return ManualPage(topic, (PAGES_DIRECTORY / f"{topic}.md").read_text(encoding="utf-8"))


def list_pages() -> tuple[ManualPage, ...]:
    """Return all pages in the order of the index."""
    return tuple(read_page(topic) for topics in TOPIC_GROUPS.values() for topic in topics)


def find_page(topic: str) -> ManualPage:
    """Return the page for a topic, a former topic or an alert name. Raises ConfigError with a suggestion."""
    pages_by_topic = {candidate.topic: candidate for candidate in list_pages()}
    query = topic.strip().lower().removesuffix(".md")
    if query in pages_by_topic:
        return pages_by_topic[query]
    if query in FORMER_TOPICS:
        current_topic, section = FORMER_TOPICS[query]
        return replace(pages_by_topic[current_topic], section=section)
    alert_name = f"etcd{query.removeprefix('etcd')}"  # the user may omit the prefix
    if f"`{alert_name}`" in pages_by_topic["alerts"].text.lower():
        return pages_by_topic["alerts"]
    raise ConfigError(
        f"The manual has no page {sanitize(topic, 40)!r}.",
        _suggest_page(query, tuple(pages_by_topic.values())),
    )


def _suggest_page(query: str, all_pages: tuple[ManualPage, ...]) -> str:
    """Suggest a page with a similar name, or the one that mentions the query most, or else all pages."""
    topics = [candidate.topic for candidate in all_pages]
    similar_topics = difflib.get_close_matches(query, [*topics, *FORMER_TOPICS], n=1)
    if similar_topics:
        return f"Did you mean {similar_topics[0]!r}?"
    best_match = max(all_pages, key=lambda candidate: candidate.text.lower().count(query))
    if len(query) > 2 and query in best_match.text.lower():
        return f"Try the page {best_match.topic!r}, which mentions it most often."
    return f"Pages: {', '.join(topics)}."
