"""Actions on a member. Without a name, they apply to the member of the open page or under the cursor."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from textual import on

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.nodes import ClusterNode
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
from etcdtui.ui.members.node_ref import (
    NodeRef,
    format_node_label,
    get_node_ref,
    get_step_target,
    list_member_ids,
)
from etcdtui.ui.messages import ReplaceRequested
from etcdtui.ui.procedure.controller import ProcedureController
from etcdtui.ui.screen_state import ScreenState

if TYPE_CHECKING:
    from etcdtui.model.cluster.probes.probe import LogSignature, MemberProbeResult
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.replace.replace_plan import ReplaceRequest
    from etcdtui.ui.members.server_form import ServerReader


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
            self.controller.plan_repair(partial(requests.make_repair_request, row.member.id))

    def action_lead(self, member_name: str = "") -> None:
        if row := self._resolve_member(member_name):
            self.controller.plan(partial(requests.make_leadership_request, row.member.id))

    def action_rolling(self) -> None:
        self.controller.plan(requests.make_rolling_request)

    def action_maintenance(self) -> None:
        """Plan the maintenance check, or refuse at once if the answer is already known.

        If a procedure is running, it is shown instead, because it may be the reason why the node is down.
        """
        from etcdtui.procedures.maintenance.early_refusal import find_maintenance_refusal

        if (self.controller.is_running or self.cluster.read_only) and self.controller.reopen_screen():
            return
        row = self._resolve_member("")
        refusal = find_maintenance_refusal(self.cluster.view(), row.member.id) if row is not None else None
        if refusal is not None:
            self.show_error(refusal)
        elif row is not None:
            self.controller.plan(partial(requests.make_maintenance_request, row.member.id))

    def action_diagnose(self, member_name: str = "") -> None:
        if node := self._resolve_node(member_name):
            self.open_node_page(get_node_ref(node))

    def action_logs(self, member_name: str | None = None) -> None:
        """Open the log view. The key passes None for the current member, and :logs passes "" for all."""
        from etcdtui.ui.logs.cluster_screen import ClusterLogScreen, find_log_name
        from etcdtui.ui.members.screen import MemberScreen

        screen, host_name = self.screen, ""
        cited_lines: tuple[LogSignature, ...] = ()
        if member_name != "":
            row = self._resolve_member(member_name or "")
            if row is None:
                return
            host_name = find_log_name(self.cluster.view(), row.member)
            if not host_name:
                message = f"The host of {row.member.label} is unknown, so its log cannot be read."
                self.show_error(NotAllowed(message, "Run :logs to see what the other members logged."))
                return
            if isinstance(screen, MemberScreen) and screen.member_id == row.member.id:
                cited_lines = screen.cited_log_lines
        if isinstance(screen, ClusterLogScreen):
            screen.set_filter(replace(screen.filter, host=host_name))
        else:
            self.push_screen(ClusterLogScreen(self, host_name, cited_lines))

    def action_details(self, member_name: str = "") -> None:
        if node := self._resolve_node(member_name):
            self.open_node_page(get_node_ref(node), "details")

    def open_node_page(self, target: NodeRef, tab: str = "diagnosis") -> None:
        from etcdtui.ui.members.node_page import NodeScreen
        from etcdtui.ui.members.screen import MemberScreen, MemberTab

        screen = self.screen
        if isinstance(target, str):
            if not (isinstance(screen, NodeScreen) and screen.target == target):
                self.push_screen(NodeScreen(target))
        elif isinstance(screen, MemberScreen) and screen.target == target:
            screen.switch_to_tab(MemberTab(tab))
        elif self.state is not None:
            self.push_screen(MemberScreen(target, self.state, MemberTab(tab)))

    @on(ReplaceRequested)
    def _plan_requested_replacement(self, event: ReplaceRequested) -> None:
        self._plan_replacement(event.target)

    def action_mark(self, node_name: str = "") -> None:
        if node := self._resolve_listed_node(node_name):
            self.marks.toggle(get_node_ref(node), format_node_label(node))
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
        from etcdtui.model.cluster.probes.probe import MemberProbeResult

        self._record_probe(member_id, MemberProbeResult(duration=0.0))

    def action_marks(self) -> None:
        from etcdtui.ui.documents.document import DocumentScreen

        self.push_screen(DocumentScreen(make_marks_document))

    def action_exchange(self, node_name: str = "") -> None:
        if node := self._resolve_listed_node(node_name):
            self._plan_with_server(partial(requests.make_replace_request, get_node_ref(node), exchange=True))

    def action_retire(self, node_name: str = "") -> None:
        if node := self._resolve_listed_node(node_name):
            self._plan_with_server(partial(requests.make_replace_request, get_node_ref(node), retire=True))

    def action_replace(self, node_name: str | None = None) -> None:
        """Open the plan for the named node, or else for the first marked one, or else for the current one.

        The key passes None. :replace without a name passes "", which is how a next step refers to a node of
        which nothing is left.
        """
        state = self.state
        if state is not None and state.marks and not node_name:
            self._replace_first_marked(state)
        elif state is not None and node_name == "" and _is_unnamed_node_next(state):
            self._plan_replacement("")
        elif state is not None and node_name and not _is_known_name(state, node_name.strip()):
            # The planner also knows the nodes that an abandoned replacement has deleted.
            self._plan_with_server(partial(requests.make_replace_request, node_name.strip()))
        elif node := self._resolve_listed_node(node_name or ""):
            self._plan_replacement(get_node_ref(node))

    def _replace_first_marked(self, state: ScreenState) -> None:
        selected = self._find_default_node(state)
        if selected is None or not conflicts_with_marks(selected, state.marks):
            self._plan_replacement(state.marks[0].target)  # marks are in the order of removal
            return
        name = sanitize(format_node_label(selected), MAX_NAME_LENGTH)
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

    def _plan_replacement(self, target: NodeRef) -> None:
        """Plan the replacement of this node, and of the marked ones after it.

        It does not get a mark, or the next X would act on it instead of the row under the cursor.
        """
        state = self.state
        if state is None:
            return
        marks = sorted(state.marks, key=lambda mark: mark.target != target)  # this node first
        if not self.marks.is_marked(target):
            node = state.find_node(target)
            if node is None:
                return  # it has lost or gained its member meanwhile
            marks.insert(0, self.marks.judge_unmarked(state.view, target, format_node_label(node)))

        def add_waiting_note(procedure: Procedure) -> Procedure:
            from etcdtui.procedures.replace.decision import Replacement

            planned_ids = {decision.target.id for decision in procedure.get_decision(Replacement).members}
            first_mark, *other_marks = marks
            waiting_marks = [mark for mark in other_marks if mark.target not in planned_ids]
            hint = describe_waiting_members((first_mark, *waiting_marks))
            return replace(procedure, reasons=(*procedure.reasons, hint)) if hint else procedure

        marked_ids = list_member_ids(mark.target for mark in marks)
        self._plan_with_server(partial(requests.make_replace_request, target, marked_ids), add_waiting_note)

    def _plan_with_server(
        self,
        make_request: Callable[[], ReplaceRequest],
        adjust_plan: Callable[[Procedure], Procedure] = lambda procedure: procedure,
    ) -> None:
        """Plan a replacement or an exchange. If it needs a bare-metal server, ask for one and plan again."""
        open_form = partial(self._open_server_form, make_request, adjust_plan)
        self.controller.plan(make_request, adjust_plan, open_form)

    def _open_server_form(
        self,
        make_request: Callable[[], ReplaceRequest],
        adjust_plan: Callable[[Procedure], Procedure],
        error: EtcdTuiError,
    ) -> bool:
        """Return whether the error asks for a server. Each of several marked members gets its own form."""
        from etcdtui.procedures.replace.bare_metal.server import ServerRequired
        from etcdtui.ui.members.server_form import ServerScreen

        if not isinstance(error, ServerRequired):
            return False

        def plan_again(read_server: ServerReader, show_error: Callable[[EtcdTuiError], bool]) -> None:
            def add_server() -> ReplaceRequest:
                return make_request().with_server(error, read_server())

            def handle_error(next_error: EtcdTuiError) -> bool:
                if isinstance(next_error, ServerRequired) and next_error.options.node != error.options.node:
                    if self.screen is form:
                        self.pop_screen()
                    return self._open_server_form(add_server, adjust_plan, next_error)
                return show_error(next_error)

            self.controller.plan(add_server, adjust_plan, handle_error)

        form = ServerScreen(error, plan_again)
        self.push_screen(form)
        return True

    def _resolve_listed_node(self, name: str) -> ClusterNode | None:
        """Resolve a node for a replacement, which needs its member's ID from the member list."""
        node = self._resolve_node(name)
        if node is not None and node.row is not None and not node.row.member.listed:
            self.show_error(NotAllowed("The member list is still unknown.", "Try again in a few seconds."))
            return None
        return node

    def _resolve_member(self, name: str) -> MemberHealth | None:
        """Resolve a node for an action that needs a member. Without one, show the node's next step."""
        node = self._resolve_node(name)
        if node is None or self.state is None:
            return None
        if node.row is None:
            problem = self.state.find_node_problem(node)
            summary = problem.summary if problem else f"{format_node_label(node)} has no member"
            self.show_error(NotAllowed(f"{summary}.", next_step=problem.step if problem else None))
        return node.row

    def _resolve_node(self, name: str) -> ClusterNode | None:
        """Return the node with this name or member ID, or the default one. Show an error if there is none."""
        name, state = name.strip(), self.state
        if state is None or not state.assessment.nodes:
            self.show_error(NotAllowed("No member is known yet.", "Wait until the members are shown."))
            return None
        if not name:
            default_node = self._find_default_node(state)
            if default_node is None:
                hint = "Press 1 on the dashboard and select a member, then try again."
                self.show_error(NotAllowed("No member is selected.", hint))
            return default_node
        nodes = [node for node in state.assessment.nodes if node.name]
        matches = [node for node in nodes if name in _list_accepted_names(node)]
        if len(matches) == 1:
            return matches[0]
        names = ", ".join(sanitize(format_node_label(node), MAX_NAME_LENGTH) for node in nodes)
        self.show_error(NotAllowed(f"No node or member is called {name[:100]!r}.", f"Known names: {names}."))
        return None

    def _find_default_node(self, state: ScreenState) -> ClusterNode | None:
        """Return the node whose page is open, or else the one under the dashboard's cursor."""
        page_target = getattr(self.screen, "target", None)  # of a node's page, or a member's log
        return state.find_node(page_target) or self.dashboard.claim_selected_node()


def _list_accepted_names(node: ClusterNode) -> tuple[str, ...]:
    if node.row is None:
        return (node.name,)
    member = node.row.member
    return node.name, member.label, member.name, member.hex_id


def _is_known_name(state: ScreenState, name: str) -> bool:
    return any(name in _list_accepted_names(node) for node in state.assessment.nodes)


def _is_unnamed_node_next(state: ScreenState) -> bool:
    replacements = (step for step in state.assessment.next_steps if step.kind is NextStepKind.REPLACE)
    return next(map(get_step_target, replacements), None) == ""
