"""SVG shapes for the characters that must fill their cell exactly, or that many fonts lack."""

import unicodedata

CELL_WIDTH, CELL_HEIGHT = 9, 18  # pixels
_MIDDLE_X, _MIDDLE_Y = 4.5, 9.5  # a line of one pixel is sharp here
_BRAILLE_DOTS = ((0, 0), (0, 1), (0, 2), (1, 0), (1, 1), (1, 2), (0, 3), (1, 3))  # column and row of each bit
_BOX_ARMS = {
    "LEFT": "H0",
    "RIGHT": f"H{CELL_WIDTH}",
    "UP": "V0",
    "DOWN": f"V{CELL_HEIGHT}",
    "HORIZONTAL": f"H0H{CELL_WIDTH}",
    "VERTICAL": f"V0V{CELL_HEIGHT}",
}
_QUADRANTS = {"UPPER LEFT": (0, 0), "UPPER RIGHT": (4, 0), "LOWER LEFT": (0, 4), "LOWER RIGHT": (4, 4)}


def _stroke(path: str, width: float = 1) -> str:
    return f'<path d="{path}" fill="none" stroke="currentColor" stroke-width="{width}"/>'


def _fill(path: str) -> str:
    return f'<path d="{path}" fill="currentColor"/>'


def _fill_eighths(left: int, top: int, width: int, height: int, opacity: float = 1) -> str:
    x_unit, y_unit = CELL_WIDTH / 8, CELL_HEIGHT / 8
    return (
        f'<rect x="{left * x_unit}" y="{top * y_unit}" width="{width * x_unit}" height="{height * y_unit}" '
        f'fill="currentColor" fill-opacity="{opacity}" shape-rendering="crispEdges"/>'
    )


_SHAPES = {
    "╭": _stroke("M9 9.5Q4.5 9.5 4.5 14V18"),
    "╮": _stroke("M0 9.5Q4.5 9.5 4.5 14V18"),
    "╰": _stroke("M9 9.5Q4.5 9.5 4.5 5V0"),
    "╯": _stroke("M0 9.5Q4.5 9.5 4.5 5V0"),
    "╌": _stroke("M1 9.5h2.5M5.5 9.5h2.5"),
    "╎": _stroke("M4.5 2v5M4.5 11v5"),
    "▀": _fill_eighths(0, 0, 8, 4),
    "▔": _fill_eighths(0, 0, 8, 1),
    "▐": _fill_eighths(4, 0, 4, 8),
    "▕": _fill_eighths(7, 0, 1, 8),
    **{block: _fill_eighths(0, 8 - size, 8, size) for size, block in enumerate("▁▂▃▄▅▆▇█", 1)},
    **{block: _fill_eighths(0, 0, size, 8) for size, block in enumerate("▏▎▍▌▋▊▉", 1)},
    **{shade: _fill_eighths(0, 0, 8, 8, level / 4) for level, shade in enumerate("░▒▓", 1)},
    "●": '<circle cx="4.5" cy="9.5" r="4" fill="currentColor"/>',
    "○": '<circle cx="4.5" cy="9.5" r="3.6" fill="none" stroke="currentColor"/>',
    "▲": _fill("M4.5 5L8.8 13.5H.2Z"),
    "◆": _fill("M4.5 5L9 9.5L4.5 14L0 9.5Z"),
    "▸": _fill("M2 6.5L7.5 9.5L2 12.5Z"),
    "✓": _stroke("M1 10L3.5 13L8 5.5", 1.5),
    "✗": _stroke("M1.2 5.8L7.8 13.2M7.8 5.8L1.2 13.2", 1.6),
    "⏎": _stroke("M8 5V11H1.5M4 8.2L1.2 11L4 13.8", 1.3),
}


def draw_shape(character: str) -> str | None:
    """Return SVG elements that draw the character in the current colour, or None to leave it to the font."""
    if character in _SHAPES:
        return _SHAPES[character]
    name = unicodedata.name(character[0], "")
    if name.startswith("BRAILLE"):
        return "".join(
            f'<circle cx="{(column + 0.5) * CELL_WIDTH / 2}" cy="{(row + 0.5) * CELL_HEIGHT / 4}" r="1.5" '
            'fill="currentColor"/>'
            for bit, (column, row) in enumerate(_BRAILLE_DOTS)
            if ord(character) >> bit & 1
        )
    if name.startswith("BOX DRAWINGS") and "DIAGONAL" not in name:
        arms = "".join(
            f"M{_MIDDLE_X} {_MIDDLE_Y}{_BOX_ARMS[word]}" for word in name.split() if word in _BOX_ARMS
        )
        return _stroke(arms, 3 if "HEAVY" in name else 1)
    if name.startswith("QUADRANT"):
        return "".join(_fill_eighths(*corner, 4, 4) for words, corner in _QUADRANTS.items() if words in name)
    return None
