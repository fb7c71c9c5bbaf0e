"""The program uses only characters that common monospace fonts have."""

import shutil
import subprocess
from pathlib import Path

import pytest

from etcdtui.ui.rendering.ascii import to_ascii

PACKAGE = Path(__file__).parents[2] / "etcdtui"
REFERENCE_FONT = "DejaVu Sans Mono"

# Braille, which the graphs compute, is not in the reference font, but terminals draw it or fall back for it.
ALLOWED_GLYPHS = frozenset(
    "µμ·•×−–—‘’“”…‹›«»≤≥≈‖←↑→↓⏎✓✗"
    "●○◌◆▲▼▴▾▸◂►■□▬"
    "─━│┃╌╎┌┐└┘┏┓┗┛├┤┬┴┼╭╮╯╰"
    "▁▂▃▄▅▆▇█▉▊▋▌▍▎▏▐▕▔▀░▒▓"
)  # fmt: skip


def test_source_and_manual_contain_only_allowed_glyphs():
    files = [path for path in PACKAGE.rglob("*") if path.suffix in {".py", ".md", ".tcss", ".sh"}]
    violations = [
        f"{path.relative_to(PACKAGE)}: {glyph} (U+{ord(glyph):04X})"
        for path in files
        for glyph in set(path.read_text(encoding="utf-8")) - ALLOWED_GLYPHS
        if not glyph.isascii()
    ]
    assert files and not violations, "\n".join(violations)


def test_every_allowed_glyph_has_an_ascii_replacement():
    assert not [glyph for glyph in ALLOWED_GLYPHS if to_ascii(glyph) == "?"]


@pytest.mark.skipif(not shutil.which("fc-match"), reason="needs fontconfig")
def test_reference_font_has_every_allowed_glyph():
    command = ["fc-match", "--format", "%{family}|%{charset}", REFERENCE_FONT]
    family, _, charset = subprocess.check_output(command, text=True).partition("|")
    if family != REFERENCE_FONT:
        pytest.skip(f"needs the font {REFERENCE_FONT}")
    ranges = [[int(end, 16) for end in part.split("-")] for part in charset.split()]
    assert not [glyph for glyph in ALLOWED_GLYPHS if not any(r[0] <= ord(glyph) <= r[-1] for r in ranges)]
