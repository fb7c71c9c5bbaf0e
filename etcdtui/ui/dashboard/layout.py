"""Layout of the dashboard: which panes are visible, and their heights. Pure arithmetic, no widgets."""

from __future__ import annotations

from dataclasses import dataclass

MEMBERS, LATENCY, BACKUPS, FINDINGS, GRAPHS = 1, 2, 3, 4, 5
SQUARE = 110  # columns from which the panes are arranged two by two
TALL = 36  # lines from which all four panes fit one below another
GRAPH = 15  # lines that graphs need on the first screen; they leave as many to the panes above
FEW = 5  # members; more lines are hard to tell apart in a small graph
LEAST = 5  # minimum lines of a useful pane


@dataclass(frozen=True, slots=True)
class Arrangement:
    """``heights`` are the lines of panes with a fixed height; the others share the rest."""

    square: bool
    shown: tuple[int, ...]
    heights: tuple[tuple[int, int], ...] = ()

    def height(self, pane: int) -> int | None:
        return dict(self.heights).get(pane)


def pane_width(width: int) -> int:
    """Width of the latency pane."""
    return width - width * 58 // 100 if width >= SQUARE else width


def members_width(width: int) -> int:
    """Width of the members pane."""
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
    """``members`` (including the verdicts on marks), ``latency`` and ``urgent`` (warnings and critical
    findings) are content lines; ``height`` is shared by all panes. ``count``: number of members.

    The members are always visible, unless the user maximised another pane.
    """
    if grown:
        return Arrangement(False, (GRAPHS if grown == LATENCY else grown,))
    members, latency = max(members, 1) + 3, max(latency, 1) + 2  # border and header
    if width >= SQUARE:
        top = max(min(max(members, latency), max(height * 6 // 10, LEAST)), LEAST)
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
