"""Rows of a document: a title on the left, text on the right."""

from collections.abc import Iterable

from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Paragraph, Role, fit_to_width

TITLE_WIDTH = 18  # width of the left column, in cells


def make_titled_row(title: str, value: str, role: Role = Role.PLAIN) -> Paragraph:
    return Paragraph(((fit_to_width(title, TITLE_WIDTH), Role.MUTED), (value, role)), TITLE_WIDTH)


def make_titled_rows(title: str, values: Iterable[str]) -> list[Paragraph]:
    """Return one sanitised row for each value, with the title on the first. Without values, show a dash."""
    rows = [make_titled_row(title if i == 0 else "", sanitize(value)) for i, value in enumerate(values)]
    return rows or [make_titled_row(title, "–")]


def make_heading(title: str, note: str = "", role: Role = Role.MUTED) -> list[Paragraph]:
    """Return a blank line and a heading, with an optional note after the title."""
    return [Paragraph(()), Paragraph(((title, Role.STRONG), (f"  {note}" if note else "", role)))]


def render_error(message: str, hint: str = "") -> list[Paragraph]:
    """Render an error and its next step, sanitising both."""
    paragraphs = [Paragraph((("✗ ", Role.BAD), (sanitize(message, 1000), Role.BAD)), 2)]
    if hint:
        paragraphs.append(Paragraph((("→ ", Role.KEY), (sanitize(hint, 1000), Role.PLAIN)), 2))
    return paragraphs
