"""Actions on a member. Without a name, they apply to the member of the open page or under the cursor."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from textual import on

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.text import join_with_and, sanitize
from etcdtui.ui import requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.dashboard.screen import DashboardScreen
from etcdtui.ui.members.marks import (
    MAX_NAME_LENGTH,
    MarkedMembers,
    conflicts_with_marks,
    describe_waiting_members,
    make_marks_document,
)
from etcdtui.ui.messages import ReplaceRequested
from etcdtui.ui.procedure.controller import ProcedureController

if TYPE_CHECKING:
    from etcdtui.model.cluster.probe import LogSignature, MemberProbeResult
    from etcdtui.procedures.engine.procedure import Procedure


class MemberActions(BaseApp):
    """Actions on members. None of them blocks."""

    dashboard: DashboardScreen
    controller: ProcedureController
    marks: MarkedMembers

    def action_health(self) -> None:
        from etcdtui.ui.members.etcdctl_health import HealthScreen

        self.open_screen_once(HealthScreen)

    def action_hashes(self) -> None:
        from etcdtui.ui.members.key_hashes import HashesScreen

        self.open_screen_once(HashesScreen)

    def action_space(self) -> None:
        from etcdtui.ui.space import SpaceScreen

        self.open_screen_once(SpaceScreen)

    def action_fix(self, member_name: str = "") -> None:
        if row := self._resolve_member(member_name):
            self.controller.plan(partial(requests.make_repair_request, row.member.id))

    def action_lead(self, member_name: str = "") -> None:
        if row := self._resolve_member(member_name):
            self.controller.plan(partial(requests.make_leadership_request, row.member.id))

    def action_maintenance(self) -> None:
        """Plan the maintenance check, or refuse at once if the answer is already known.

        If a procedure is running, it is shown instead, because it may be the reason why the node is down.
        """
        from etcdtui.procedures.member.maintenance_refusal import find_maintenance_refusal

        if (self.controller.is_running or self.cluster.read_only) and self.controller.reopen_screen():
            return
        row = self._resolve_member("")
        refusal = find_maintenance_refusal(self.cluster.view(), row.member.id) if row is not None else None
        if refusal is not None:
            self.show_error(refusal)
        elif row is not None:
            self.controller.plan(partial(requests.make_maintenance_request, row.member.id))

    def action_diagnose(self, member_name: str = "") -> None:
        self._open_member(member_name, "diagnosis")

    def action_logs(self, member_name: str | None = None) -> None:
        """Open the log view. The key passes None for the current member, and :logs passes "" for all."""
        from etcdtui.ui.logs.cluster_screen import ClusterLogScreen
        from etcdtui.ui.members.screen import MemberScreen

        screen, host_name = self.screen, ""
        cited_lines: tuple[LogSignature, ...] = ()
        if member_name != "":
            row = self._resolve_member(member_name or "")
            if row is None:
                return
            host = self.cluster.view().find_member_host(row.member)
            if host is None:
                message = f"The host of {row.member.label} is unknown, so its log cannot be read."
                self.show_error(NotAllowed(message, "Run :logs to see what the other members logged."))
                return
            host_name = host.name
            if isinstance(screen, MemberScreen) and screen.member_id == row.member.id:
                cited_lines = screen.cited_log_lines
        if isinstance(screen, ClusterLogScreen):
            screen.set_filter(replace(screen.filter, host=host_name))
        else:
            self.push_screen(ClusterLogScreen(self, host_name, cited_lines))

    def action_details(self, member_name: str = "") -> None:
        self._open_member(member_name, "details")

    def _open_member(self, member_name: str, tab: str) -> None:
        from etcdtui.ui.members.screen import MemberScreen, MemberTab

        row = self._resolve_member(member_name)
        current_screen = self.screen
        if row is None or self.state is None:
            return
        if isinstance(current_screen, MemberScreen) and current_screen.member_id == row.member.id:
            current_screen.switch_to_tab(MemberTab(tab))
        else:
            self.push_screen(MemberScreen(row.member.id, self.state, MemberTab(tab)))

    @on(ReplaceRequested)
    def _plan_requested_replacement(self, event: ReplaceRequested) -> None:
        self._plan_replacement(event.member_id)

    def action_mark(self, member_name: str = "") -> None:
        if row := self._resolve_listed_member(member_name):
            self.marks.toggle(row.member.id, row.member.label)
            self.update_state()

    def diagnose_marked_members(self) -> None:
        """Probe the marked members that are due for it.

        A failed member may only need a restart, and the probe lets its verdict say so.
        """
        if self.state is None:
            return
        for member_id in self.marks.claim_due_probes(self.state.marks, self.clock()):
            run_in_background(
                self,
                partial(self.cluster.probe_member, member_id, lambda probe: None),
                partial(self._record_probe, member_id),
                partial(self._record_failed_probe, member_id),
                name="examine",
            )

    def _record_probe(self, member_id: int, probe: MemberProbeResult) -> None:
        self.marks.record_probe(member_id, probe)
        self.update_state()

    def _record_failed_probe(self, member_id: int, error: EtcdTuiError) -> None:
        """Record an empty result, so that the verdict uses only what the view shows."""
        from etcdtui.model.cluster.probe import MemberProbeResult

        self._record_probe(member_id, MemberProbeResult(duration=0.0))

    def action_marks(self) -> None:
        from etcdtui.ui.documents.document import DocumentScreen

        self.push_screen(DocumentScreen(make_marks_document))

    def action_replace(self) -> None:
        """Open the plan for the first marked member that can be replaced, or else for the current member."""
        state = self.state
        if state is None or not state.marks:
            if row := self._resolve_listed_member(""):
                self._plan_replacement(row.member.id)
            return
        selected = self._find_default_member(state.health.members)
        if selected is None or not conflicts_with_marks(selected, state.marks):
            self._plan_replacement(state.marks[0].member_id)  # marks are in the order of removal
            return
        name = sanitize(selected.member.label, MAX_NAME_LENGTH)
        marked_names = join_with_and([mark.name for mark in state.marks])
        verb = "is" if len(state.marks) == 1 else "are"
        self.show_error(
            NotAllowed(
                f"It is unclear which member to replace: {name} is selected, "
                f"but {marked_names} {verb} marked.",
                f"To replace only {name}, press x on {marked_names} to unmark. To include it, press x on "
                f"{name}. To leave it out, select {state.marks[0].name}. Then press X again.",
            )
        )

    def _plan_replacement(self, member_id: int) -> None:
        """Plan the replacement of this member, and of the marked ones after it.

        It does not get a mark, or the next X would act on it instead of the row under the cursor.
        """
        state = self.state
        if state is None:
            return
        marks = sorted(state.marks, key=lambda mark: mark.member_id != member_id)  # this member first
        if not self.marks.is_marked(member_id):
            row = state.health.find_member(member_id)
            if row is None:
                return  # the member has left the cluster
            marks.insert(0, self.marks.judge_unmarked(state.view, member_id, row.member.label))

        def add_waiting_note(procedure: Procedure) -> Procedure:
            planned_ids = {decision.target.id for decision in procedure.decision.members}
            first_mark, *other_marks = marks
            waiting_marks = [mark for mark in other_marks if mark.member_id not in planned_ids]
            hint = describe_waiting_members((first_mark, *waiting_marks))
            return replace(procedure, reasons=(*procedure.reasons, hint)) if hint else procedure

        marked_ids = tuple(mark.member_id for mark in marks)
        self.controller.plan(
            lambda: requests.make_replace_request(member_id, marked_ids), adjust_plan=add_waiting_note
        )

    def _resolve_listed_member(self, member_name: str) -> MemberHealth | None:
        """Resolve a member for a removal, which needs its ID from the member list."""
        row = self._resolve_member(member_name)
        if row is not None and not row.member.listed:
            self.show_error(NotAllowed("The member list is still unknown.", "Try again in a few seconds."))
            return None
        return row

    def _resolve_member(self, member_name: str) -> MemberHealth | None:
        """Return the member with this name or ID, or the default member. Show an error if there is none."""
        member_name = member_name.strip()
        rows = self.state.health.members if self.state is not None else ()
        if not member_name:
            default_member = self._find_default_member(rows)
            if default_member is None and rows:
                hint = "Press 1 on the dashboard and select a member, then try again."
                self.show_error(NotAllowed("No member is selected.", hint))
            elif default_member is None:
                self.show_error(NotAllowed("No member is known yet.", "Wait until the members are shown."))
            return default_member
        matches = [
            row for row in rows if member_name in {row.member.label, row.member.name, row.member.hex_id}
        ]
        if len(matches) == 1:
            return matches[0]
        names = ", ".join(sanitize(row.member.label, 60) for row in rows)
        subject = "The only member is" if len(rows) == 1 else "The members are"
        hint = f"{subject} {names}." if names else ""
        self.show_error(NotAllowed(f"No member is called {member_name[:100]!r}.", hint))
        return None

    def _find_default_member(self, rows: Sequence[MemberHealth]) -> MemberHealth | None:
        """Return the member whose page is open, or else the one under the dashboard's cursor."""
        page_member_id = getattr(self.screen, "member_id", None)  # only a member's page has one
        row = next((row for row in rows if row.member.id == page_member_id), None)
        return row or self.dashboard.claim_selected_member()
