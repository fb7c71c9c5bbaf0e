"""Shortens names that are too long for their column."""

from __future__ import annotations

from rich.cells import cell_len, set_cell_size

from etcdtui.ui.rendering.styled_text import fit_to_width


def fit_name_to_width(name: str, width: int) -> str:
    """Pad a name to ``width`` cells, or cut out its middle. The nodes of a cluster often differ only at the
    end of their names.
    """
    if cell_len(name) <= width or width < 3:
        return fit_to_width(name, width)
    start = set_cell_size(name, (width - 1) // 3)
    end = name[-width:]
    while cell_len(f"{start}…{end}") > width:
        end = end[1:]
    return fit_to_width(f"{start}…{end}", width)
