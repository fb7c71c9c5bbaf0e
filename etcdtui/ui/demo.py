"""The demo app, which is the normal app plus a menu that breaks and heals its lab."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from textual.binding import Binding, BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.background import in_background
from etcdtui.ui.dialogs.menu import MenuScreen
from etcdtui.ui.ports import ClusterPort, FindFindings, MenuEntry, ProcedurePort

MENU = Binding("exclamation_mark", "faults", "Break/heal", key_display="!", tooltip="Break or heal the lab")


class DemoTui(EtcdTui):
    """The app with a fault menu. ``apply_entry`` takes an entry's name, blocks, and returns what it did."""

    BINDINGS: ClassVar[list[BindingType]] = [MENU]
    OWN_KEYS = (("!", MENU.tooltip),)

    def __init__(
        self,
        cluster: ClusterPort,
        procedures: ProcedurePort[Any],
        findings: FindFindings,
        entries: Sequence[MenuEntry],
        apply: Callable[[str], str],
    ) -> None:
        super().__init__(cluster, procedures, findings)
        self._entries, self._apply = entries, apply
        self._applying = ""

    def action_faults(self) -> None:
        if self._applying:
            self.notify(f"Wait: “{self._applying}” is still in progress.", markup=False)
        else:
            menu = MenuScreen("Break or heal the lab", ("ACTION", "THEN TRY"), self._entries)
            self.push_screen(menu, self._do)

    def _do(self, name: str | None) -> None:
        if name is not None:
            self._applying = name
            self.notify(f"{name}…", timeout=120, markup=False)
            in_background(self, lambda: self._apply(name), self._report, self._fail, name="fault")

    def _report(self, said: str) -> None:
        self._finish()
        self.notify(said, timeout=6, markup=False)

    def _fail(self, error: EtcdTuiError) -> None:
        self._finish()
        self.tell(error)

    def _finish(self) -> None:
        self._applying = ""
        self.clear_notifications()
        self.cluster.refresh()
