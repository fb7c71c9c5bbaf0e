"""Layout of the dashboard: which panes are visible, and their heights. Pure arithmetic, no widgets."""

from __future__ import annotations

from dataclasses import dataclass

MEMBERS, LATENCY, BACKUPS, FINDINGS, GRAPHS = 1, 2, 3, 4, 5
SQUARE = 110  # from this width on, the panes form a two-by-two grid
TALL = 36  # from this height on, all four panes fit in one column
GRAPH = 15  # graphs on the dashboard need this height, and leave as much to the panes above
FEW = 5  # more lines are hard to tell apart in a small graph
LEAST = 5


@dataclass(frozen=True, slots=True)
class Arrangement:
    """The visible panes. Those in ``heights`` have a fixed number of lines; the others share the rest."""

    square: bool
    shown: tuple[int, ...]
    heights: tuple[tuple[int, int], ...] = ()

    def height(self, pane: int) -> int | None:
        return dict(self.heights).get(pane)


def pane_width(width: int) -> int:
    """Return the width of the latency pane on a screen of this width."""
    return width - width * 58 // 100 if width >= SQUARE else width


def members_width(width: int) -> int:
    """Return the width of the members pane on a screen of this width."""
    return width * 58 // 100 if width >= SQUARE else width


def arrange(
    width: int,
    height: int,
    *,
    members: int,
    latency: int,
    selected: int,
    grown: int = 0,
    urgent: int = 0,
    count: int = 0,
) -> Arrangement:
    """Choose the visible panes and divide ``height`` among them.

    ``member_lines`` (including the verdicts on marked members), ``latency_lines`` and ``urgent_lines``
    (warnings and critical findings) count content only. The members pane is always visible, unless the user
    has maximised another pane.
    """
    if grown:
        return Arrangement(False, (GRAPHS if grown == LATENCY else grown,))
    # Add the lines for borders and the table header.
    members = max(members, 1) + 3
    latency = max(latency, 1) + 2
    if width >= SQUARE:
        max_top_height = max(height * 6 // 10, LEAST)
        top = max(min(max(members, latency), max_top_height), LEAST)
        graphs = min((height - top) // 2, height - top - urgent - 2)
        if graphs >= GRAPH and count <= FEW:
            return Arrangement(True, (1, 2, 3, 4, 5), ((MEMBERS, top), (GRAPHS, graphs)))
        return Arrangement(True, (1, 2, 3, 4), ((MEMBERS, top),))
    members = min(members, max(height - LEAST, LEAST))
    rest = height - members
    if height >= TALL and rest - latency >= 2 * LEAST:
        return Arrangement(False, (1, 2, 3, 4), ((MEMBERS, members), (LATENCY, latency)))
    below = selected if selected in (LATENCY, BACKUPS, FINDINGS) else FINDINGS
    if rest - latency >= max(LEAST, urgent + 2 if below == FINDINGS else 0):
        below = FINDINGS if below == LATENCY else below
        return Arrangement(False, (MEMBERS, LATENCY, below), ((MEMBERS, members), (LATENCY, latency)))
    return Arrangement(False, (MEMBERS, below), ((MEMBERS, members),))
