"""What a run that is done leaves to the user, and how its last step records that.

The result separates the tasks for now from those for later. On the dashboard's last page of a run, Enter can
open the plan of a follow-up procedure. If that procedure does one of the remaining tasks, or ends by advising
it, the page does not list that task, so that it is not advised twice.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from etcdtui.advice_text import Advice, ShellCommand, list_parts
from etcdtui.guidance.next_step import NextStepKind

NEXT_STEPS_FACT: Final = "next"  # only their texts
TASKS_FACT: Final = "tasks"


@dataclass(frozen=True, slots=True)
class RemainingTask:
    message: str
    is_later: bool = False
    is_subtask: bool = False  # of the last task that is none
    # Plans that do it, or end by advising it. A result leaves it out while Enter opens one of them.
    covered_by: tuple[NextStepKind, ...] = ()


def build_task_facts(*items: RemainingTask | str) -> dict[str, Any]:
    """Return the facts for a last step, with the tasks for now first. A plain text is one of those."""
    tasks = [RemainingTask(item) if isinstance(item, str) else item for item in items]
    tasks.sort(key=lambda task: task.is_later)
    if not tasks:
        return {}
    return {
        NEXT_STEPS_FACT: [str(task.message) for task in tasks],
        TASKS_FACT: [_encode_task(task) for task in tasks],
    }


def read_tasks(facts: Mapping[str, Any]) -> tuple[RemainingTask, ...]:
    try:
        return tuple(map(_decode_task, facts[TASKS_FACT]))
    except KeyError, TypeError, ValueError:  # the texts are enough to show them
        return tuple(RemainingTask(str(text)) for text in facts.get(NEXT_STEPS_FACT) or ())


def _encode_task(task: RemainingTask) -> dict[str, Any]:
    parts = [
        {"command": str(part), "host": part.host, "held": part.is_held}
        if isinstance(part, ShellCommand)
        else part
        for part in list_parts(task.message)
    ]
    kinds = [kind.value for kind in task.covered_by]
    return {"parts": parts, "later": task.is_later, "subtask": task.is_subtask, "covered_by": kinds}


def _decode_task(stored: Mapping[str, Any]) -> RemainingTask:
    parts = (
        part
        if isinstance(part, str)
        else ShellCommand(part["command"], part["host"], is_held=bool(part.get("held")))
        for part in stored["parts"]
    )
    kinds = tuple(map(NextStepKind, stored["covered_by"]))
    return RemainingTask(Advice(*parts), stored["later"], stored["subtask"], kinds)
