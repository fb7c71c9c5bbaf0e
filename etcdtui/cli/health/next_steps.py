"""Formats the cluster's next steps for status and diagnose. Pure."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from etcdtui.advice_text import Advice, ShellCommand, punctuate
from etcdtui.cli.terminal_output import ColouredText, Tone
from etcdtui.guidance.next_step import NextStep
from etcdtui.guidance.step_text import list_step_details
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.text import join_with_and, sanitize


def format_next_steps(steps: Sequence[NextStep]) -> Iterator[str]:
    """Yield the numbered steps. Neighbours that differ only in their nodes share a number."""
    groups = [
        list(group) for _, group in groupby(steps, lambda step: (step.instruction, step.host, step.fallback))
    ]
    if groups:
        yield ColouredText(("Next steps, in this order:" if len(groups) > 1 else "Next step:", Tone.STRONG))
    for number, group in enumerate(groups, 1):
        step = group[0]
        nodes = dict.fromkeys(other.node for other in group if other.node not in step.message)
        node = f"{join_with_and(list(nodes))}:" if nodes else ""
        line = ColouredText(f"  {number}. ", (sanitize(Advice(node, step.instruction), 2000), Tone.ACTION))
        line.text_column = 5
        yield line
        yield from format_step_details(step, indent=5)


def format_step_details(step: NextStep, *, indent: int) -> Iterator[str]:
    for line in list_step_details(step, step.instruction):
        yield ColouredText(" " * indent, (sanitize(line, 2000), Tone.ACTION))


def format_manual_repair(problem: NodeProblem) -> Iterator[ColouredText]:
    """Say how to do by hand what ``fix`` would do. In read-only mode, the next step refers to this."""
    diagnosis = problem.diagnosis
    if diagnosis is None or not problem.can_be_repaired_now:
        return
    yield ColouredText("  → ", (sanitize(punctuate(diagnosis.step), 1000), Tone.ACTION))
    if diagnosis.command:
        command = ShellCommand(diagnosis.command, diagnosis.host)
        yield ColouredText("    ", (sanitize(command, 1000), Tone.ACTION))
