"""The app's actions, which commands and keys run. Base classes hold the actions for one subject each."""

from collections.abc import Callable
from functools import partial
from typing import ClassVar, cast

from textual import on
from textual.command import Hit, Hits, Provider
from textual.content import Content

from etcdtui.config.theme_choice import save_theme_choice
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.ui import requests
from etcdtui.ui.backups.navigation import BackupActions
from etcdtui.ui.commands import COMMANDS, AppCommand
from etcdtui.ui.context_actions import ContextActions
from etcdtui.ui.dialogs.host_key_prompt import HostKeyPrompts
from etcdtui.ui.journal.navigation import JournalActions
from etcdtui.ui.keys import KEY_NAMES
from etcdtui.ui.member_actions import MemberActions
from etcdtui.ui.members.node_ref import (
    format_node_label,
)
from etcdtui.ui.messages import ExploreRequested
from etcdtui.ui.procedure.guard_prompt import QuorumGuardPrompts
from etcdtui.ui.restore.navigation import RestoreActions
from etcdtui.ui.theme import THEMES

NAME_MATCH_BONUS = 1000  # puts a command whose name was typed above those that only mention the word


class CommandProvider(Provider):
    """Provides etcdtui's commands to Textual's command palette."""

    def _list_allowed_commands(self) -> list[tuple[AppCommand, Callable[[], None]]]:
        app = cast(AppActions, self.app)
        return [
            (command, partial(app.run_command, command))
            for command in COMMANDS
            if not app.is_action_disabled(command.action)
        ]

    async def discover(self) -> Hits:
        for command, run in self._list_allowed_commands():
            yield Hit(1.0, self._render_row(command), run, text=command.name)

    async def search(self, query: str) -> Hits:
        matcher = self.matcher(query)
        for command, run in self._list_allowed_commands():
            score = matcher.match(f"{command.name} {command.help}")
            if score > 0:
                is_named = command.name.startswith(query.lower().lstrip(":"))
                yield Hit(
                    score + NAME_MATCH_BONUS * is_named, self._render_row(command), run, text=command.name
                )

    def _render_row(self, command: AppCommand) -> Content:
        """Render a command on one line: its name, its key and what it does."""
        first_key = command.key.partition(",")[0]
        return Content.assemble(
            (f"{command.name:<13}", "bold"),
            (f"{KEY_NAMES.get(first_key, first_key):<3}", "bold $text-accent"),
            command.help,
        )


class AppActions(MemberActions, BackupActions, RestoreActions, JournalActions, ContextActions):
    """All actions of the app.

    Textual does not run an action that ``check_action`` rejects, so the actions need not check for read-only
    mode themselves.
    """

    # keys that a subclass adds to the help
    EXTRA_HELP_KEYS: ClassVar[tuple[tuple[str, str], ...]] = ()
    host_key_prompts: HostKeyPrompts
    guard_prompts: QuorumGuardPrompts

    def run_command(self, command: AppCommand, argument: str = "") -> None:
        """Run a command as if its key had been pressed, or explain that read-only mode disables it."""
        if self.is_action_disabled(command.action):
            self.show_error(self.restriction.make_error(self.cluster.view().name, command.action))
        elif command.example_argument:
            # Textual takes an action with arguments as (namespace, name, arguments).
            self.call_later(self.run_action, ("app", command.action, (argument,)))
        else:
            self.call_later(self.run_action, f"app.{command.action}")

    # procedures

    def action_backup(self) -> None:
        """Show the running procedure, or plan a backup."""
        if not self.controller.reopen_screen():
            self.controller.plan(requests.make_backup_request)

    def action_view_run(self) -> None:
        run = self.controller.run
        if run is not None and run.has_started:
            self.controller.show_screen()
        else:
            self.notify("No procedure is running here. Use :resume for an interrupted one.", markup=False)

    def action_upload(self) -> None:
        self.controller.plan(requests.make_upload_request)

    def action_prune(self) -> None:
        self.controller.plan(requests.make_prune_request)

    def action_approve_csrs(self) -> None:
        self.controller.plan(requests.make_csr_request)

    def action_defragment(self) -> None:
        self.controller.plan_repair(requests.make_defragment_request)

    def action_move_leftovers(self) -> None:
        self.controller.plan(requests.make_leftovers_request)

    def action_resume(self) -> None:
        self.controller.check_interrupted_runs(user_requested=True)

    def action_quorum_guard(self) -> None:
        self.guard_prompts.prompt_again()

    # views

    def action_go_to(self, pane: int) -> None:
        self.action_home()
        self.dashboard.action_pane(pane)

    def action_refresh_now(self) -> None:
        self.cluster.refresh()
        self.notify("Refreshing all sources.", timeout=2, markup=False)

    @on(ExploreRequested)
    def _explore_backup(self, event: ExploreRequested) -> None:
        from etcdtui.ui.space.screen import ExplorerScreen

        if self.require_local_copy(event.backup, "explore"):
            self.push_screen(ExplorerScreen(event.backup))

    def action_doctor(self) -> None:
        from etcdtui.config.user import get_state_directory
        from etcdtui.procedures.doctor.checkup import check_with_own_connections
        from etcdtui.ui.doctor import DoctorScreen

        if not isinstance(self.screen, DoctorScreen):
            run_checks = partial(check_with_own_connections, self.cluster.config, get_state_directory())
            self.push_screen(DoctorScreen(run_checks))

    def action_change_theme(self, choice: str = "") -> None:
        """Switch to the named theme, or else to the other one, and remember it for the next start."""
        choice = choice.lower() or ("light" if self.current_theme.dark else "dark")
        if choice not in THEMES:
            self.show_error(
                ConfigError(f"There is no theme {choice[:40]!r}.", "Use :theme dark or :theme light.")
            )
            return
        self.theme = THEMES[choice].name
        try:
            save_theme_choice(choice)
        except EtcdTuiError as error:
            self.notify(
                f"The theme applies only until you quit. {error.message}", severity="warning", markup=False
            )

    def action_trust(self) -> None:
        self.host_key_prompts.prompt_again()

    def action_help(self, topic: str = "") -> None:
        """Show all keys, or the manual page on this topic."""
        from etcdtui.ui.documents.help import HelpScreen, list_active_keys

        if topic:
            self._open_manual_page(topic)
        elif not isinstance(self.screen, HelpScreen):
            page_keys = () if self.screen is self.dashboard else list_active_keys(self.screen)
            self.push_screen(HelpScreen((*page_keys, *self.EXTRA_HELP_KEYS)))

    def _open_manual_page(self, topic: str) -> None:
        from etcdtui.ui.documents.manual import make_page_screen

        try:
            self.push_screen(make_page_screen(topic))
        except ConfigError as error:
            self.show_error(error)

    def action_manual(self, query: str = "") -> None:
        from etcdtui.ui.documents.manual import ManualScreen

        if query:
            self._open_manual_page(query)
        else:
            self.open_screen_once(ManualScreen)

    def action_command_palette(self) -> None:
        from etcdtui.ui.dialogs.palette import CompactPalette

        self.open_screen_once(CompactPalette)

    def action_command_line(self) -> None:
        from etcdtui.ui.dialogs.command_line import CommandLineScreen

        def run_typed_command(result: tuple[AppCommand, str] | None) -> None:
            if result:
                command, argument = result
                self.run_command(command, argument)

        if not isinstance(self.screen, CommandLineScreen):
            allowed = [command for command in COMMANDS if not self.is_action_disabled(command.action)]
            nodes = self.state.assessment.nodes if self.state else ()
            node_names = [format_node_label(node) for node in nodes if node.name]
            self.push_screen(CommandLineScreen(allowed, node_names), run_typed_command)

    async def action_back(self) -> None:
        if len(self.screen_stack) > 1:
            self.pop_screen()

    async def action_quit(self) -> None:
        if self.controller.is_running:
            self.controller.confirm_quit(self.exit_on_request)
        else:
            self.exit_on_request()
