"""Fallback for terminals without UTF-8: replaces every symbol by ASCII of the same width."""

import sys

from rich.cells import get_character_cell_size

_ASCII_REPLACEMENTS = {
    "●": "*", "○": "o", "✓": "v", "✗": "x", "▲": "!", "‖": "=", "▸": ">", "×": "x", "◆": "+", "◌": ".",
    "·": "-", "–": "-", "—": "-", "…": "~", "↑": "^", "↓": "v", "→": ">", "≤": "<", "≥": ">", "µ": "u",
    "▁": "_", "▂": ".", "▃": "-", "▄": "=", "▅": "+", "▆": "*", "▇": "#", "█": "@", "‘": "'", "’": "'",
    "─": "-", "━": "-", "│": "|", "┃": "|", "╭": "+", "╮": "+", "╰": "+", "╯": "+", "┌": "+", "┐": "+",
    "└": "+", "┘": "+", "┏": "+", "┓": "+", "┗": "+", "┛": "+", "├": "+", "┤": "+", "▔": "-", "▎": "|",
    "▊": "|", "▌": "|", "▐": "|", "▍": "|", "▏": "|", "▕": "|", "┬": "+", "┴": "+", "┼": "+", "←": "<",
    "\u202f": " ", "\xa0": " ", "“": '"', "”": '"', "╌": "-", "╎": ":", "░": ".", "▒": ":", "▓": "#",
    "▋": "|", "▉": "|", "▀": "-", "▬": "=", "−": "-", "•": "*", "μ": "u", "›": ">", "‹": "<", "»": ">",
    "«": "<", "⏎": "<", "■": "#", "□": "o", "▼": "v", "▾": "v", "▴": "^", "◂": "<", "►": ">", "≈": "~",
}  # fmt: skip


def to_ascii(text: str) -> str:
    """Return the text with one ASCII character for each terminal cell."""
    if text.isascii():
        return text
    return "".join(char if char.isascii() else _replace_character(char) for char in text)


def _replace_character(char: str) -> str:
    """Return the ASCII stand-in for a character, or else a question mark for each of its cells."""
    if char in _ASCII_REPLACEMENTS:
        return _ASCII_REPLACEMENTS[char]
    return "?" * max(0, get_character_cell_size(char))


def is_utf8(encoding: str | None) -> bool:
    return (encoding or "").lower().replace("-", "").replace("_", "") in {"utf8", "utf8mb4", "cp65001"}


def needs_ascii() -> bool:
    """Return whether standard output or standard error cannot encode UTF-8. Always False on Windows."""
    files = (sys.__stdout__, sys.__stderr__)
    return sys.platform != "win32" and not all(file is None or is_utf8(file.encoding) for file in files)
