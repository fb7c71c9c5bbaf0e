"""The app's actions, which commands and keys run. Base classes hold the actions for one subject each."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import ClassVar, cast

from textual.command import Hit, Hits, Provider

from etcdtui.errors import ConfigError
from etcdtui.ui import requests
from etcdtui.ui.backups.navigation import BackupActions
from etcdtui.ui.commands import COMMANDS, Command
from etcdtui.ui.context_actions import ContextActions
from etcdtui.ui.dialogs.host_key_prompt import HostKeys
from etcdtui.ui.journal.navigation import JournalActions
from etcdtui.ui.member_actions import MemberActions
from etcdtui.ui.procedure.guard_debt import GuardReminders
from etcdtui.ui.read_only import explain
from etcdtui.ui.restore.navigation import RestoreActions


class CommandProvider(Provider):
    """Provides etcdtui's commands to Textual's command palette."""

    def _allowed(self) -> list[tuple[Command, Callable[[], None]]]:
        app = cast(VerbActions, self.app)
        return [(one, partial(app.do, one)) for one in COMMANDS if not app.refuses(one.action)]

    async def discover(self) -> Hits:
        for one, run in self._allowed():
            yield Hit(1.0, one.name.capitalize(), run, help=one.help)

    async def search(self, query: str) -> Hits:
        matcher = self.matcher(query)
        for one, run in self._allowed():
            score = matcher.match(f"{one.name} {one.help}")
            if score > 0:
                yield Hit(score, matcher.highlight(one.name.capitalize()), run, help=one.help)


class VerbActions(MemberActions, BackupActions, RestoreActions, JournalActions, ContextActions):
    """All actions of the app.

    Textual does not run an action that ``check_action`` rejects, so the actions need not check for read-only
    mode themselves.
    """

    # keys that a subclass adds to the help
    OWN_KEYS: ClassVar[tuple[tuple[str, str], ...]] = ()
    host_keys: HostKeys
    debts: GuardReminders

    def do(self, command: Command, words: str = "") -> None:
        """Run a command as if its key had been pressed, or explain that read-only mode disables it."""
        if self.refuses(command.action):
            self.tell(explain(self.cluster.name, command.action))
        elif command.takes:
            self.call_later(self.run_action, ("app", command.action, (words,)))
        else:
            self.call_later(self.run_action, f"app.{command.action}")

    # procedures

    def action_backup(self) -> None:
        """Show the running procedure, or plan a backup."""
        if not self.control.reopen():
            self.control.plan(requests.backup)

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

    def action_resume(self) -> None:
        self.control.ask_about_interrupted(wanted=True)

    def action_debts(self) -> None:
        self.debts.again()

    # views

    def action_go_to(self, pane: int) -> None:
        self.action_home()
        self.dashboard.action_pane(pane)

    def action_refresh_now(self) -> None:
        self.cluster.refresh()
        self.notify("Refreshing all sources.", timeout=2, markup=False)

    def action_trust(self) -> None:
        self.host_keys.again()

    def action_help(self, words: str = "") -> None:
        """Show all keys, or the manual page on this topic."""
        from etcdtui.ui.documents.help import HelpScreen, keys_of

        if words:
            self._open_page(words)
        elif not isinstance(self.screen, HelpScreen):
            here = () if self.screen is self.dashboard else keys_of(self.screen)
            self.push_screen(HelpScreen((*here, *self.OWN_KEYS)))

    def _open_page(self, topic: str) -> None:
        from etcdtui.ui.documents.manual import PageScreen

        try:
            self.push_screen(PageScreen(topic))
        except ConfigError as error:
            self.tell(error)

    def action_manual(self) -> None:
        from etcdtui.ui.documents.manual import ManualScreen

        self.open_once(ManualScreen)

    def action_command_line(self) -> None:
        from etcdtui.ui.dialogs.command_line import CommandLineScreen

        if not isinstance(self.screen, CommandLineScreen):
            allowed = [command for command in COMMANDS if not self.refuses(command.action)]
            self.push_screen(CommandLineScreen(allowed), lambda said: self.do(*said) if said else None)

    async def action_back(self) -> None:
        if len(self.screen_stack) > 1:
            self.pop_screen()

    async def action_quit(self) -> None:
        if self.control.running:
            self.control.ask_before_leaving(self.exit)
        else:
            self.exit()
