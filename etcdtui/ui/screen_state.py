"""The data shown on the screen at one instant."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.procedures.replace.judgement import Judgement
from etcdtui.text import age
from etcdtui.ui.rendering.styled_text import Line, Role


@dataclass(frozen=True, slots=True)
class Mark:
    """A marked member with the current verdict on its removal."""

    member_id: int
    name: str
    judgement: Judgement

    @property
    def word(self) -> str:
        return self.judgement.standing.value


@dataclass(frozen=True, slots=True)
class ScreenState:
    """The state that the dashboard shows.

    ``paused_seconds`` is None unless the screen is paused. ``marks`` are the members marked for replacement,
    with their current verdicts. ``is_connecting`` means that the first responses have not arrived, so there
    is no verdict and there are no findings yet.
    """

    view: ClusterView
    health: ClusterHealth
    findings: tuple[Finding, ...] = ()
    held: float | None = None
    read_only: bool = False
    marks: tuple[Mark, ...] = ()
    first_look: bool = False

    @property
    def badge(self) -> Line:
        """The PAUSED badge for page titles. It is empty unless the screen is paused."""
        return () if self.held is None else ((" ", Role.PLAIN), (f" PAUSED {age(self.held)} ", Role.NOTICE))


@runtime_checkable
class ShowsState(Protocol):
    """A screen that shows each new state."""

    def show_state(self, state: ScreenState) -> None: ...
