"""Rows of a document: a title on the left, text on the right."""

from __future__ import annotations

from collections.abc import Iterable

from etcdtui.text import clean
from etcdtui.ui.rendering.styled_text import Paragraph, Role, fit

TITLES = 18  # width of the left column, in cells


def titled(title: str, value: str, role: Role = Role.PLAIN) -> Paragraph:
    return Paragraph(((fit(title, TITLES), Role.MUTED), (value, role)), TITLES)


def titled_each(title: str, values: Iterable[str]) -> list[Paragraph]:
    """Return one sanitised row for each value, with the title on the first. Without values, show a dash."""
    rows = [titled(title if n == 0 else "", clean(value)) for n, value in enumerate(values)]
    return rows or [titled(title, "–")]


def heading(title: str, note: str = "", role: Role = Role.MUTED) -> list[Paragraph]:
    return [Paragraph(()), Paragraph(((title, Role.STRONG), (f"  {note}" if note else "", role)))]


def failure(message: str, hint: str = "") -> list[Paragraph]:
    """Render an error and its next step, sanitising both."""
    out = [Paragraph((("✗ ", Role.BAD), (clean(message, 1000), Role.BAD)), 2)]
    if hint:
        out.append(Paragraph((("→ ", Role.KEY), (clean(hint, 1000), Role.PLAIN)), 2))
    return out
