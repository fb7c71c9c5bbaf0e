"""Actions of the app that commands and keys run; each only passes the request on."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any

from textual.app import App

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed
from etcdtui.text import clean
from etcdtui.ui.background import in_background
from etcdtui.ui.commands import CHANGING, COMMANDS, Command
from etcdtui.ui.members.marks import Marks, marks_document, waiting
from etcdtui.ui.procedure import requests
from etcdtui.ui.read_only import HOW

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from textual.screen import Screen

    from etcdtui.model.cluster.health import MemberHealth
    from etcdtui.model.diagnosis.probe import Probe
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.ui.backups.navigation import BackupActions
    from etcdtui.ui.dashboard.screen import DashboardScreen
    from etcdtui.ui.dialogs.host_key_prompt import HostKeys
    from etcdtui.ui.journal.navigation import JournalActions
    from etcdtui.ui.ports import ClusterPort
    from etcdtui.ui.procedure.controller import Control
    from etcdtui.ui.procedure.guard_debt import GuardReminders
    from etcdtui.ui.restore.navigation import RestoreActions
    from etcdtui.ui.screen_state import ScreenState


class VerbActions(App[None]):
    """Base class of ``EtcdTui`` with its actions."""

    cluster: ClusterPort
    dashboard: DashboardScreen
    control: Control
    host_keys: HostKeys
    backup_actions: BackupActions
    journal_actions: JournalActions
    debts: GuardReminders
    restore_actions: RestoreActions
    marks: Marks
    state: ScreenState | None
    clock: Callable[[], float]

    def update_state(self) -> None:
        raise NotImplementedError

    def look(self) -> ScreenState:
        raise NotImplementedError

    def hold(self) -> None:
        raise NotImplementedError

    def allows(self, command: Command) -> bool:
        return not (command.changes_cluster and self.cluster.read_only)

    def do(self, command: Command, words: str = "") -> None:
        """Run a command as its key would; in read-only mode, say why not."""
        if not self.allows(command):
            self.tell(self.only_looking(command.action))
        elif command.takes:
            self.call_later(self.run_action, ("app", command.action, (words,)))
        else:
            self.call_later(self.run_action, f"app.{command.action}")

    def only_looking(self, action: str) -> NotAllowed:
        """The message for an action that read-only mode disables."""
        what = next((command.help for command in COMMANDS if command.action == action), "")
        told = f" Not done: {what[:1].lower()}{what[1:]}." if what else ""
        return NotAllowed(f"{self.cluster.name} is read-only here.{told}", HOW)

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not (action in CHANGING and self.cluster.read_only)

    def tell(self, error: EtcdTuiError) -> None:
        """Show an error or a refusal in full, until it is closed."""
        from etcdtui.ui.dialogs.error import Notice

        self.push_screen(Notice(error))

    # procedures

    def action_backup(self) -> None:
        if not self.cluster.read_only:
            self.control.backup()

    def action_upload(self) -> None:
        self.control.plan(requests.upload)

    def action_prune(self) -> None:
        self.control.plan(requests.prune)

    def action_requests(self) -> None:
        self.control.plan(requests.approve_csrs)

    def action_defragment(self) -> None:
        self.control.plan(requests.defragment)

    def action_leftovers(self) -> None:
        self.control.plan(requests.move_leftovers)

    def action_fix(self, words: str = "") -> None:
        if row := self._member(words):
            self.control.plan(partial(requests.repair, row.member.id))

    def action_lead(self, words: str = "") -> None:
        if row := self._member(words):
            self.control.plan(partial(requests.lead, row.member.id))

    def action_maintenance(self) -> None:
        """Answer at once where no plan is needed to know it.

        A running procedure is shown instead: it may be why the node is down.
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

    def action_bring(self, stamp: str, host: str) -> None:
        """Copy the backup with this stamp from this host."""
        self.control.plan(lambda: requests.bring(stamp, host))

    def action_fetch(self, stamp: str, store: str) -> None:
        """Download the backup with this stamp from this store."""
        self.control.plan(lambda: requests.fetch(stamp, store))

    def action_diagnose(self, words: str = "") -> None:
        """Diagnose the named member, by default the one under the cursor."""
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
            shown = MemberScreen(self.cluster, row.member.id, self.state, self.clock, Part(part))
            self.push_screen(shown)

    def replace_member(self, member_id: int) -> None:
        """Mark this member if necessary, and open its plan, whichever others are marked."""
        row = self.state.health.member(member_id) if self.state is not None else None
        if row is None or self.cluster.read_only:
            return
        if not self.marks.has(member_id):
            self.marks.turn(member_id, row.member.label)
            self.update_state()
        self._plan_replacement(member_id)

    def action_mark(self, words: str = "") -> None:
        """Mark or unmark the named member, by default the one under the cursor."""
        row = self._member(words)
        if row is not None and not row.member.listed:  # marks use the ID, which is unknown
            self.tell(NotAllowed("The member list is not known yet.", "Wait a few seconds, then mark it."))
        elif row is not None and not self.cluster.read_only:
            self.marks.turn(row.member.id, row.member.label)
            self.update_state()

    def examine_marked(self) -> None:
        """Examine newly marked members: a failed one may only need a restart, which its mark then says."""
        if self.state is None:
            return
        from etcdtui.model.diagnosis.probe import Probe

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
        from etcdtui.ui.documents.document import DocumentScreen

        if self.state is not None:
            self.push_screen(DocumentScreen(marks_document, self.state))

    def action_replace(self) -> None:
        """Open the plan for the first marked member that can be replaced."""
        if self.cluster.read_only:
            return
        marks = self.state.marks if self.state is not None else ()
        if not marks:
            self.tell(NotAllowed("No member is marked.", "Mark the failed member first: x on its row."))
            return
        self._plan_replacement(marks[0].member_id)

    def _plan_replacement(self, member_id: int) -> None:
        """Plan the replacement of this marked member, and of the others after it."""
        known = self.state.marks if self.state is not None else ()
        marks = sorted(known, key=lambda mark: mark.member_id != member_id)
        if not marks:
            return  # it is no member any more, which was said

        def tell_waiting(made: Procedure) -> Procedure:
            taken = made.parameters.get("together", "").split()
            hint = waiting((marks[0], *(mark for mark in marks[1:] if f"{mark.member_id:x}" not in taken)))
            return replace(made, reasons=(*made.reasons, hint)) if hint else made

        ids = tuple(mark.member_id for mark in marks)
        self.control.plan(lambda: requests.replace(member_id, ids), then=tell_waiting)

    def action_resume(self) -> None:
        if not self.cluster.read_only:
            self.control.ask_about_interrupted(wanted=True)

    def action_restore(self) -> None:
        if not self.cluster.read_only:
            self.restore_actions.begin()

    def action_put_back(self) -> None:
        if not self.cluster.read_only:
            self.restore_actions.put_back()

    def action_debts(self) -> None:
        self.debts.again()

    # views

    def action_go_to(self, pane: int) -> None:
        self.action_home()
        self.dashboard.action_pane(pane)

    def action_home(self) -> None:
        """Close all screens above the dashboard."""
        self.back_to(self.dashboard)

    def back_to(self, screen: Screen[Any]) -> None:
        """Close all screens above this open one."""
        while self.screen is not screen:
            self.pop_screen()

    def action_pause(self) -> None:
        self.hold()

    def action_refresh_now(self) -> None:
        self.cluster.refresh()
        self.notify("Asking every source now.", timeout=2, markup=False)

    def action_health(self) -> None:
        from etcdtui.ui.members.etcdctl_health import HealthScreen

        if not isinstance(self.screen, HealthScreen):
            self.push_screen(HealthScreen(self.cluster, self.clock))

    def action_hashes(self) -> None:
        self.journal_actions.hashes()

    def action_journal(self) -> None:
        self.journal_actions.journal()

    def action_export(self) -> None:
        self.journal_actions.export()

    def action_find(self, words: str = "") -> None:
        self.backup_actions.find(words)

    def action_trust(self) -> None:
        self.host_keys.again()

    def action_log(self) -> None:
        from etcdtui.ui.journal.command_log import LogScreen

        if not isinstance(self.screen, LogScreen):
            self.push_screen(LogScreen(self.cluster))

    def action_help(self, words: str = "") -> None:
        """Show all keys, or the manual page on this topic."""
        from etcdtui.ui.documents.help import HelpScreen, keys_of

        if words:
            self._open_page(words)
        elif not isinstance(self.screen, HelpScreen):
            self.push_screen(HelpScreen(() if self.screen is self.dashboard else keys_of(self.screen)))

    def _open_page(self, topic: str) -> None:
        from etcdtui.manual.pages import page
        from etcdtui.ui.documents.manual import PageScreen

        try:
            self.push_screen(PageScreen(page(topic)))
        except ConfigError as error:
            self.tell(error)

    def action_manual(self) -> None:
        from etcdtui.ui.documents.manual import ManualScreen

        if not isinstance(self.screen, ManualScreen):
            self.push_screen(ManualScreen())

    def action_command_line(self) -> None:
        from etcdtui.ui.dialogs.command_line import CommandLineScreen

        if not isinstance(self.screen, CommandLineScreen):
            allowed = [command for command in COMMANDS if self.allows(command)]
            self.push_screen(CommandLineScreen(allowed), lambda said: self.do(*said) if said else None)

    async def action_back(self) -> None:
        if len(self.screen_stack) > 1:
            self.pop_screen()

    async def action_leave(self) -> None:
        await self.action_quit()

    async def action_quit(self) -> None:
        if self.control.running:
            self.control.ask_before_leaving(self.exit)
        else:
            self.exit()

    def _member(self, words: str) -> MemberHealth | None:
        """The member with this name or ID, by default the one that the page is about, or under the cursor.
        Shows an error if there is none."""
        words = words.strip()
        rows = self.state.health.members if self.state is not None else ()
        named = [r for r in rows if words and words in {r.member.label, r.member.name, r.member.hex_id}]
        row = named[0] if len(named) == 1 else None if words else self._present_member(rows)
        if row is None and words:
            names = ", ".join(clean(r.member.label, 60) for r in rows)
            self.tell(
                NotAllowed(f"No member is called {words[:100]!r}.", f"There are: {names}." if names else "")
            )
        elif row is None:
            self.tell(NotAllowed("No member is known yet.", "Wait until the members are shown."))
        return row

    def _present_member(self, rows: Sequence[MemberHealth]) -> MemberHealth | None:
        shown = getattr(self.screen, "member_id", None)  # of the page of a member
        row = next((row for row in rows if row.member.id == shown), None)
        if row is None:
            self.dashboard.members.keep_cursor()
        return row or self.dashboard.members.current
