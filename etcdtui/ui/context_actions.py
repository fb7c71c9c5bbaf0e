"""The `:ctx` and `:ssh` commands, which exit the app so that its caller opens another cluster."""

from collections.abc import Sequence
from functools import partial

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.ports import ContextsPort, MenuEntry


class ContextActions(BaseApp):
    """Switches clusters. After the app exits, ``next_context`` names the cluster to open next."""

    contexts: ContextsPort | None
    next_context: str | None = None

    def action_context(self, name: str | None = "") -> None:
        """Switch to this cluster.

        An empty name lists all clusters. None means that the user closed that list without choosing.
        """
        contexts = self.contexts
        if name is None or self._refuse_switch_if_running():
            return
        if contexts is None:
            self.notify("The demo has only one cluster. To open yours, quit and run etcdtui.", markup=False)
        elif not name:
            run_in_background(
                self, contexts.list_entries, self._show_contexts, self.show_error, name="contexts"
            )
        elif name == contexts.current:
            self.notify(f"{self.cluster.view().name} is already open.", markup=False)
        else:
            prepare = partial(contexts.prepare, name)
            run_in_background(
                self, prepare, lambda _: self._exit_to_switch(name), self.show_error, name="context"
            )

    def action_connect_to_node(self, target: str | None = "") -> None:
        """Open the cluster of this node over SSH. An empty target asks for one, and None is no answer."""
        from etcdtui.ui.dialogs.node_prompt import NodePromptScreen, check_node_target

        contexts = self.contexts
        if target is None or self._refuse_switch_if_running():
            return
        if contexts is None:
            self.notify("The demo has only its own nodes. To open yours, quit and run etcdtui.", markup=False)
        elif not target or check_node_target(target):
            self.push_screen(NodePromptScreen(target), self.action_connect_to_node)
        else:
            prepare = partial(contexts.prepare_node, target)
            run_in_background(self, prepare, self._exit_to_switch, self.show_error, name="context")

    def _show_contexts(self, entries_and_errors: tuple[Sequence[MenuEntry], Sequence[str]]) -> None:
        from etcdtui.ui.dialogs.menu import MenuScreen

        if not self.is_user_busy:
            entries, errors = entries_and_errors
            menu = MenuScreen("Switch cluster", ("NAME", "SOURCE"), entries, errors)
            self.push_screen(menu, self.action_context)

    def _exit_to_switch(self, name: str) -> None:
        # Meanwhile the user may have quit, or started a procedure.
        if self.return_code is None and not self._refuse_switch_if_running():
            self.next_context = name
            self.exit_because(f"the user switched to {name}")

    def _refuse_switch_if_running(self) -> bool:
        """Show an error and return True if a procedure is running."""
        run = self.controller.run
        if run is None or not run.is_running:
            return False
        key = "m" if self.cluster.read_only else "b"  # the key that reopens the run's screen
        self.show_error(
            NotAllowed(
                f"Cannot switch clusters: “{run.procedure.title}” is running on {self.cluster.view().name}.",
                f"Wait for it to finish, or stop it. Press {key} on the dashboard to see it.",
                code=Refusal.BUSY,
            )
        )
        return True
