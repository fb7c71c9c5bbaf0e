"""The last event of a run, which its procedure may complete."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.states import Ending

if TYPE_CHECKING:
    from etcdtui.model.obstacles.obstacle import Obstacle
    from etcdtui.procedures.engine.item_groups import ItemGroup
    from etcdtui.procedures.engine.remaining_tasks import RemainingTask


@dataclass(frozen=True, slots=True)
class Finished:
    """The end of a run, with its final message.

    ``incomplete`` says what is still missing even though the run is done. ``tasks`` are in order.
    """

    ending: Ending
    message: str
    incomplete: str = ""
    tasks: tuple[RemainingTask, ...] = ()
    code: Refusal | None = None  # set for a refusal
    item_groups: tuple[ItemGroup, ...] = ()
    is_backup_next: bool = False
    obstacles: tuple[Obstacle, ...] | None = None  # of a run that answers whether a node can go down

    @property
    def next_steps(self) -> tuple[str, ...]:
        return tuple(task.message for task in self.tasks)

    @property
    def status_text(self) -> str:
        """For example "done", or "done, 2 members are missing"."""
        return f"{self.ending.value}, {self.incomplete}" if self.incomplete else self.ending.value
