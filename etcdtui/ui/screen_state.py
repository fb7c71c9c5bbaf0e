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
    """A marked member with its present judgement."""

    member_id: int
    name: str
    judgement: Judgement

    @property
    def word(self) -> str:
        return self.judgement.standing.value


@dataclass(frozen=True, slots=True)
class ScreenState:
    """State shown on the dashboard.

    ``held``: seconds since the screen was paused, or None. ``marks``: members marked for
    replacement, with their present verdicts. ``first_look``: the first responses are missing, so
    there are no verdict and no findings yet.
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
        """For the title of each page whose numbers are paused; empty otherwise."""
        return () if self.held is None else ((" ", Role.PLAIN), (f" PAUSED {age(self.held)} ", Role.NOTICE))


@runtime_checkable
class ShowsState(Protocol):
    """A screen that shows each new state."""

    def show_state(self, state: ScreenState) -> None: ...
