"""An app that only asks which cluster to open, so that none is opened by its position in a file."""

from typing import Any, ClassVar

from etcdtui.errors import EtcdTuiError
from etcdtui.ui.dialogs.error import ErrorScreen
from etcdtui.ui.dialogs.menu import MenuScreen
from etcdtui.ui.ports import ContextsPort
from etcdtui.ui.terminal_app import TerminalApp


class ClusterChooser(TerminalApp):
    """After it exits, ``chosen`` names the cluster that it has prepared, or is None if the user has quit."""

    CSS_PATH: ClassVar[Any] = ["styles/app.tcss"]
    TITLE = "etcdtui"
    ENABLE_COMMAND_PALETTE = False

    def __init__(self, contexts: ContextsPort) -> None:
        super().__init__()
        self.palette = self.make_palette()
        self.chosen: str | None = None
        self._contexts = contexts

    def on_mount(self) -> None:
        self._show_clusters()

    def is_action_disabled(self, action: str) -> bool:
        return False

    def _show_clusters(self) -> None:
        menu = MenuScreen("Open a cluster", ("NAME", "SOURCE"), *self._contexts.list_entries())
        self.push_screen(menu, self._choose)

    def _choose(self, name: str | None) -> None:
        try:
            if name is not None:
                self._contexts.prepare(name)
        except EtcdTuiError as error:
            self.push_screen(ErrorScreen(error), lambda _: self._show_clusters())
        else:
            self.chosen = name
            self.exit_because(f"the user chose {name or 'no cluster'}")
