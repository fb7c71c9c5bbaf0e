"""The pages that show an exported incident report, and the archive that can follow it."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING, ClassVar

from textual.binding import BindingType

from etcdtui.text import sanitize, sanitize_lines
from etcdtui.ui import keys
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.rendering.styled_text import Paragraph, Role, plain_line

if TYPE_CHECKING:
    from etcdtui.procedures.gather.gather import SavedArchive


class IncidentScreen(DocumentScreen):
    BINDINGS: ClassVar[list[BindingType]] = [keys.GATHER]


def make_incident_document(path: Path, text: str) -> Document:
    intro = [
        _confirm_file(path),
        Paragraph(
            (("Only you can read the file, and secrets are left out. Review it before sharing.", Role.MUTED),)
        ),
        Paragraph(plain_line("For a support case, press a to save an archive with the logs and evidence.")),
        Paragraph(()),
    ]
    lines = [Paragraph(plain_line(line)) for line in sanitize_lines(text, 4000)]
    return Document((("Incident", Role.STRONG), (" · exported as Markdown", Role.PLAIN)), (*intro, *lines))


def make_archive_document(archive: SavedArchive) -> Document:
    from etcdtui.procedures.gather.readme import PRIVACY_NOTE

    paragraphs = (
        _confirm_file(archive.path),
        Paragraph(((PRIVACY_NOTE, Role.MUTED),)),
        Paragraph(()),
        Paragraph(plain_line("To open it, run:")),
        Paragraph(plain_line(f"  etcdtui --from {shlex.quote(sanitize(str(archive.path), 1000))}"), 2),
        Paragraph(()),
        *(
            Paragraph((("? ", Role.WARN), (f"Not collected: {line}.", Role.PLAIN)), 2)
            for line in archive.missing
        ),
    )
    return Document((("Archive", Role.STRONG), (" · for a support case", Role.PLAIN)), paragraphs)


def _confirm_file(path: Path) -> Paragraph:
    return Paragraph((("✓ ", Role.GOOD), (f"Written to {sanitize(str(path), 1000)}", Role.STRONG)), 2)
