"""Actions on a member. Without a name, they apply to the member of the open page or under the cursor."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from textual import on

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.probe import Probe
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.text import clean
from etcdtui.ui import requests
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.dashboard.screen import DashboardScreen
from etcdtui.ui.documents.document import DocumentScreen
from etcdtui.ui.members.marks import Marks, marks_document, waiting
from etcdtui.ui.messages import ReplaceWanted
from etcdtui.ui.procedure.controller import Control


class MemberActions(BaseApp):
    """Actions on members. None of them blocks."""

    dashboard: DashboardScreen
    control: Control
    marks: Marks

    def action_health(self) -> None:
        from etcdtui.ui.members.etcdctl_health import HealthScreen

        self.open_once(HealthScreen)

    def action_hashes(self) -> None:
        from etcdtui.ui.members.key_hashes import HashesScreen

        self.open_once(HashesScreen)

    def action_space(self) -> None:
        from etcdtui.ui.space import SpaceScreen

        self.open_once(SpaceScreen)

    def action_fix(self, words: str = "") -> None:
        if row := self._member(words):
            self.control.plan(partial(requests.repair, row.member.id))

    def action_lead(self, words: str = "") -> None:
        if row := self._member(words):
            self.control.plan(partial(requests.lead, row.member.id))

    def action_maintenance(self) -> None:
        """Plan the maintenance check, or refuse at once if the answer is already known.

        If a procedure is running, it is shown instead, because it may be the reason why the node is down.
        """
        from etcdtui.procedures.member.maintenance_refusal import known_refusal

        if (self.control.running or self.cluster.read_only) and self.control.reopen():
            return
        row = self._member("")
        refusal = known_refusal(self.cluster.view(), row.member.id) if row is not None else None
        if refusal is not None:
            self.tell(refusal)
        elif row is not None:
            self.control.plan(partial(requests.check_maintenance, row.member.id))

    def action_diagnose(self, words: str = "") -> None:
        self._open_member(words, "diagnosis")

    def action_logs(self, words: str = "") -> None:
        self._open_member(words, "log")

    def action_details(self, words: str = "") -> None:
        self._open_member(words, "details")

    def _open_member(self, words: str, part: str) -> None:
        from etcdtui.ui.members.screen import MemberScreen, Part

        row, here = self._member(words), self.screen
        if row is None or self.state is None:
            return
        if isinstance(here, MemberScreen) and here.member_id == row.member.id:
            here.turn_to(Part(part))
        else:
            self.push_screen(MemberScreen(row.member.id, self.state, Part(part)))

    @on(ReplaceWanted)
    def _replace_wanted(self, event: ReplaceWanted) -> None:
        member_id = event.member_id
        row = self.state.health.member(member_id) if self.state is not None else None
        if row is None:
            return
        if not self.marks.has(member_id):
            self.marks.turn(member_id, row.member.label)
            self.update_state()
        self._plan_replacement(member_id)

    def action_mark(self, words: str = "") -> None:
        row = self._member(words)
        if row is not None and not row.member.listed:  # marks use the ID, which is unknown
            self.tell(NotAllowed("The member list is not known yet.", "Wait a few seconds, then mark it."))
        elif row is not None:
            self.marks.turn(row.member.id, row.member.label)
            self.update_state()

    def examine_marked(self) -> None:
        """Probe the marked members that are due. A failed one may only need a restart, which its verdict
        says.
        """
        if self.state is None:
            return
        from etcdtui.model.cluster.probe import Probe

        for member_id in self.marks.to_examine(self.state.marks, self.clock()):
            in_background(
                self,
                partial(self.cluster.examine, member_id, lambda probe: None),
                partial(self._examined, member_id),
                # The verdict then uses only what the view shows.
                lambda error, one=member_id: self._examined(one, Probe(took=0.0)),  # type: ignore[misc]
                name="examine",
            )

    def _examined(self, member_id: int, probe: Probe) -> None:
        self.marks.examined(member_id, probe)
        self.update_state()

    def action_marks(self) -> None:
        self.push_screen(DocumentScreen(marks_document))

    def action_replace(self) -> None:
        """Open the plan for the first marked member that can be replaced."""
        marks = self.state.marks if self.state is not None else ()
        if not marks:
            self.tell(NotAllowed("No member is marked.", "Press x on the failed member to mark it first."))
            return
        self._plan_replacement(marks[0].member_id)

    def _plan_replacement(self, member_id: int) -> None:
        """Plan the replacement of this marked member, and of the others after it."""
        known = self.state.marks if self.state is not None else ()
        marks = sorted(known, key=lambda mark: mark.member_id != member_id)
        if not marks:
            return  # the member has left the cluster, and the user was already notified

        def tell_waiting(made: Procedure) -> Procedure:
            taken = {decided.target.id for decided in made.decided.members}
            hint = waiting((marks[0], *(mark for mark in marks[1:] if mark.member_id not in taken)))
            return replace(made, reasons=(*made.reasons, hint)) if hint else made

        ids = tuple(mark.member_id for mark in marks)
        self.control.plan(lambda: requests.replace(member_id, ids), then=tell_waiting)

    def _member(self, words: str) -> MemberHealth | None:
        """Return the member with this name or ID, or the default member. Show an error if there is none."""
        words = words.strip()
        rows = self.state.health.members if self.state is not None else ()
        named = [r for r in rows if words and words in {r.member.label, r.member.name, r.member.hex_id}]
        if len(named) == 1:
            row: MemberHealth | None = named[0]
        elif words:
            row = None
        else:
            row = self._present_member(rows)
        if row is None and words:
            names = ", ".join(clean(r.member.label, 60) for r in rows)
            hint = f"The members are {names}." if names else ""
            self.tell(NotAllowed(f"No member is called {words[:100]!r}.", hint))
        elif row is None:
            self.tell(NotAllowed("No member is known yet.", "Wait until the members are shown."))
        return row

    def _present_member(self, rows: Sequence[MemberHealth]) -> MemberHealth | None:
        shown = getattr(self.screen, "member_id", None)  # only a member's page has one
        row = next((row for row in rows if row.member.id == shown), None)
        if row is None:
            self.dashboard.members.keep_cursor()
        return row or self.dashboard.members.current
