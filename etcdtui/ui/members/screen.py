"""Screen for one member. It shows the diagnosis as results arrive, and the log and details on request."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from enum import Enum
from typing import ClassVar

from textual.binding import Binding, BindingType
from textual.screen import ModalScreen

from etcdtui.errors import EtcdTuiError
from etcdtui.model.advice.next_step import advise_member
from etcdtui.model.cluster.probe import Probe
from etcdtui.model.diagnosis.report import Examination, examine
from etcdtui.text import age
from etcdtui.ui import bindings as keys
from etcdtui.ui import requests
from etcdtui.ui.background import CallEnded, in_background
from etcdtui.ui.documents.document import Document, DocumentScreen
from etcdtui.ui.finding_text import name_alert
from etcdtui.ui.members.details import member_document
from etcdtui.ui.members.diagnosis_text import examined, list_accounts, log_lines
from etcdtui.ui.messages import ReplaceWanted
from etcdtui.ui.rendering.styled_text import Paragraph, Role
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.way_on import WayKind, WayOn

EVERY = 20.0  # seconds between probes
# after this time, the partial results of a new probe replace the previous diagnosis
STALE = 6.0


class Part(Enum):
    """What the member screen is showing."""

    DIAGNOSIS = "diagnosis"
    LOG = "log"
    DETAILS = "details"
    ACCOUNTS = "accounts"


class MemberScreen(DocumentScreen, inherit_bindings=False):
    """Diagnoses the member when the screen opens, when r is pressed, and at intervals."""

    BINDINGS: ClassVar[list[BindingType]] = [
        *keys.MEMBER,  # the keys that repair come first in the footer
        keys.COPY,
        keys.BACK,
        keys.HELP,
        keys.COMMAND,
        *keys.ADVISED,
    ]

    def __init__(self, member_id: int, state: ScreenState, part: Part = Part.DIAGNOSIS) -> None:
        super().__init__(self._document)
        self.part = part
        self.member_id = member_id
        self._state = state
        self._probe: Probe | None = None  # the displayed one
        self._part: Probe | None = None  # of a repeated probe
        self._began = self.app.clock()
        self._ended: float | None = None  # None while a probe is running
        self._responded = self._responds(state)  # when the probe started
        self._error: EtcdTuiError | None = None

    def on_mount(self) -> None:
        super().on_mount()
        self.set_interval(1.0, self._tick)
        self._examine()

    def on_screen_resume(self) -> None:
        """Discard a diagnosis from before another screen was opened.

        A repair on that screen may have fixed the cause or replaced the member.
        """
        state = self.app.state
        members = state.health.members if state is not None else ()
        if self._ended is not None and members and all(r.member.id != self.member_id for r in members):
            if self.is_active:
                self.app.pop_screen()
            return
        if self._ended is not None and self.app.clock() - self._ended >= STALE:
            self._probe = None
            self._examine()

    @property
    def running(self) -> bool:
        return self._ended is None

    def action_again(self) -> None:
        if not self.running:
            self._examine()

    def action_fix(self) -> None:
        self.app.control.plan(lambda: requests.repair(self.member_id))

    def action_replace(self) -> None:
        self.app.post_message(ReplaceWanted(self.member_id))

    def list_explained(self) -> list[Binding]:
        return [*super().list_explained(), *keys.MEMBER]

    def action_show(self, part: str) -> None:
        """Show a tab. Pressing the same key again returns to the diagnosis."""
        self.turn_to(Part.DIAGNOSIS if self.part is Part(part) else Part(part))

    def action_audit(self) -> None:
        """Show the busiest accounts. The audit logs are large, so they are read only on this request."""
        self.action_show(Part.ACCOUNTS.value)
        if self.part is Part.ACCOUNTS:
            self._ask(self.app.cluster.read_audit)

    def _ask(self, question: Callable[[], None]) -> None:
        """Run a blocking query in a thread. Its result arrives as part of the cluster view."""
        in_background(self.app, question, lambda _: None, self._failed, name="profile")

    def turn_to(self, part: Part) -> None:
        self.part = part
        self._show()
        # The newest log lines are at the end.
        end = self.body.scroll_end if self.part is Part.LOG else self.body.scroll_home
        self.call_after_refresh(end, animate=False)

    def action_copy(self) -> None:
        """Copy the command of the next step if there is one, else the whole text."""
        seen = self._examination(self._state)
        if self.part is Part.DIAGNOSIS and seen.command:
            copy_text(self, seen.command)
        else:
            super().action_copy()

    def show_state(self, state: ScreenState) -> None:
        """Show the diagnosis for the current state, even if the dashboard is paused."""
        if state.held is not None:
            state = self.app.look()
        self._state = state
        if not self.running and self._responds(state) != self._responded:
            # The member has stopped or come back, so the old diagnosis is wrong
            self._probe = None
            self._examine()
        else:
            super().show_state(state)

    def _responds(self, state: ScreenState) -> bool:
        row = state.health.member(self.member_id)
        return row is not None and row.current

    def _tick(self) -> None:
        if not (self.is_active or isinstance(self.app.screen, ModalScreen)):
            return  # do not query the hosts while another page is on top
        if self._ended is not None and self.app.clock() - self._ended >= EVERY:
            self._examine()
            return
        if self._part is not None and self.app.clock() - self._began >= STALE:
            self._probe = self._part
        self._show()

    def _examine(self) -> None:
        self._began, self._ended, self._error, self._part = self.app.clock(), None, None, None
        self._responded = self._responds(self._state)
        app, cluster, member_id = self.app, self.app.cluster, self.member_id

        def hear(probe: Probe) -> None:  # called from any thread
            app.post_message(CallEnded(lambda: self._heard(probe)))

        in_background(
            app, lambda: cluster.examine(member_id, hear), self._answered, self._failed, name="examine"
        )
        self._show()

    def _heard(self, probe: Probe) -> None:
        """Take in a partial result. The previous complete one stays on the screen unless the rest is slow."""
        if not self.running:
            return
        if self._probe is not None and self._probe.complete:
            self._part = probe
        else:
            self._probe = probe
            self._show()

    def _answered(self, probe: Probe) -> None:
        self._probe, self._part, self._ended = probe, None, self.app.clock()
        row = self._state.health.member(self.member_id)
        if row is not None and row.well:
            # The member may be slow without reaching the limits at which a probe collects a profile.
            self._ask(self.app.cluster.profile)
        self._show()

    def _failed(self, error: EtcdTuiError) -> None:
        self._error, self._ended = error, self.app.clock()
        self._show()

    def _show(self) -> None:
        if self.is_running:
            self.show_state(self._state)

    def _document(self, state: ScreenState) -> Document | None:
        known = member_document(state, self.member_id)
        if known is None and self._probe is None:
            return None
        seen = self._examination(state)
        title = known.title if known is not None else ((seen.name, Role.STRONG),)
        match self.part:
            case Part.LOG:
                row = state.health.member(self.member_id)
                pod = row.pod.name if row is not None and row.pod is not None else f"etcd-{seen.name}"
                paragraphs = log_lines(self._probe, pod)
            case Part.ACCOUNTS:
                paragraphs = list_accounts(state.view.audit, state.view.now)
            case Part.DETAILS if known is not None:
                paragraphs = list(known.paragraphs)
            case _:
                told = examined(seen, self._advise(state), read_only=self.app.cluster.read_only)
                own = (one for one in state.findings if one.member_id == self.member_id)
                alerts = [line for one in own for line in name_alert(one)]
                paragraphs = [*self._trouble(), *told, *([Paragraph(()), *alerts] if alerts else [])]
        return Document((*title, (f"  {self._progress()}", Role.MUTED)), tuple(paragraphs))

    def _advise(self, state: ScreenState) -> WayOn | None:
        row, probe = state.health.member(self.member_id), self._probe
        if row is None or probe is None or not probe.complete:
            return None
        view = replace(state.view, probes={**state.view.probes, self.member_id: probe})
        return advise_member(view, state.health, row)

    def _examination(self, state: ScreenState) -> Examination:
        seen = examine(state.view, self.member_id, self._probe or Probe(began=state.view.now))
        way = self._advise(state)
        if way is None or (
            way.member_id == self.member_id and seen.repairable == (way.kind is WayKind.REPAIR)
        ):
            return seen
        # The usual remedy is not possible at the moment
        return replace(seen, step=way.sentence, command="")

    def _progress(self) -> str:
        if self._ended is None:
            return f"checking for {age(self.app.clock() - self._began)}"
        return f"checked {age(self.app.clock() - self._ended)} ago"

    def _trouble(self) -> list[Paragraph]:
        if self._error is None:
            return []
        words = f"The diagnosis failed: {self._error.message} {self._error.hint}".strip()
        return [Paragraph((("✗ ", Role.BAD), (words, Role.BAD)), 2), Paragraph(())]
