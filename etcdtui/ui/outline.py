"""The first frame: the dashboard's empty panes, which are drawn before Textual is imported."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from rich.cells import set_cell_size

from etcdtui.text import sanitize
from etcdtui.ui.dashboard.layout import BORDER_LINES, PANE_TITLES, PaneArea, PaneContents, arrange_panes
from etcdtui.ui.rendering.ascii import needs_ascii, to_ascii

OPEN_SCREEN, CLOSE_SCREEN = "\x1b[?1049h", "\x1b[?1049l"  # the alternate screen, which also clears it
_HIDE_CURSOR, _SHOW_CURSOR = "\x1b[?25l", "\x1b[?25h"
_DIM, _PLAIN = "\x1b[2m", "\x1b[0m"
_INPUT_FD, _OUTPUT_FD = 0, 2  # those of Textual
STATUS_TEXT = "○ STARTING "

TerminalModes = list[Any]
_modes_to_restore: TerminalModes | None = None  # set while the outline has the terminal


def render_outline(name: str, width: int, height: int) -> list[str]:
    """Return the lines of the header and the panes, where the dashboard will have them."""
    header = set_cell_size(f" {sanitize(name, 40)}", max(0, width - len(STATUS_TEXT))) + STATUS_TEXT
    lines = [""] * max(0, height - 2)  # without the header and the footer
    areas = arrange_panes(width, len(lines), PaneContents())
    for pane, area in sorted(areas.items(), key=lambda item: item[1].x):
        for y, line in enumerate(_render_box(PANE_TITLES.get(pane, ""), area), area.y):
            lines[y] += line
    return [header[:width], *lines]


def _render_box(title: str, area: PaneArea) -> list[str]:
    if min(area.width, area.height) < BORDER_LINES:
        return []
    width = area.width - BORDER_LINES
    top = (f"─ {title} " if title else "").ljust(width, "─")[:width]
    return [f"╭{top}╮", *[f"│{' ' * width}│"] * (area.height - BORDER_LINES), f"╰{'─' * width}╯"]


@contextmanager
def show_outline(name: str) -> Iterator[None]:
    """Show the outline until an app takes over the terminal, or else until the block ends.

    Keys that are pressed meanwhile stay in the terminal's queue, from which the app reads them.
    """
    global _modes_to_restore
    if sys.platform == "win32" or not (os.isatty(_INPUT_FD) and os.isatty(_OUTPUT_FD)):
        yield
        return
    import termios

    _modes_to_restore = termios.tcgetattr(_INPUT_FD)
    try:
        _hold_keys()
        lines = render_outline(name, *shutil.get_terminal_size())
        frame = "".join(f"\x1b[{row};1H{line}" for row, line in enumerate(lines, 1))
        _write(f"{OPEN_SCREEN}{_HIDE_CURSOR}{_DIM}{to_ascii(frame) if needs_ascii() else frame}{_PLAIN}")
        yield
    finally:
        if modes := take_over_terminal():
            _write(CLOSE_SCREEN + _SHOW_CURSOR)
            with suppress(termios.error):  # the terminal is gone
                # The keys were meant for the dashboard, so the shell must not get them.
                termios.tcsetattr(_INPUT_FD, termios.TCSAFLUSH, modes)


def take_over_terminal() -> TerminalModes | None:
    """Return the terminal's original modes if the outline is shown, or else None.

    The caller must then restore those modes and close the screen when it ends.
    """
    global _modes_to_restore
    modes, _modes_to_restore = _modes_to_restore, None
    return modes


def _hold_keys() -> None:
    """Keep the terminal from echoing, editing or translating keys. Only Ctrl-C still sends a signal."""
    import termios
    import tty

    modes = termios.tcgetattr(_INPUT_FD)
    modes[tty.LFLAG] &= ~(termios.ECHO | termios.ICANON | termios.IEXTEN)
    modes[tty.IFLAG] &= ~(termios.ICRNL | termios.IXON)
    for key in (termios.VSUSP, termios.VQUIT):  # they would leave the shell on this screen
        modes[tty.CC][key] = os.fpathconf(_INPUT_FD, "PC_VDISABLE")
    termios.tcsetattr(_INPUT_FD, termios.TCSANOW, modes)


def _write(text: str) -> None:
    with suppress(OSError), open(_OUTPUT_FD, "w", encoding="utf-8", errors="replace", closefd=False) as file:
        file.write(text)
