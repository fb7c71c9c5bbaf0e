"""Formats the cluster's next steps for status and diagnose. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from etcdtui.guidance.next_step import NextStep
from etcdtui.terminal_output import ColouredText, Tone
from etcdtui.text import sanitize


def format_next_steps(steps: Sequence[NextStep]) -> Iterator[str]:
    if steps:
        yield ColouredText(("Next steps, in this order:" if len(steps) > 1 else "Next step:", Tone.STRONG))
    for number, step in enumerate(steps, 1):
        node = f"{step.node}: " if step.node not in step.message else ""
        yield ColouredText(f"  {number}. ", (sanitize(f"{node}{step.message}", 2000), Tone.ACTION))
