"""The demo app, which is the normal app plus a menu that breaks and heals its lab."""

from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from textual.binding import Binding, BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.ui.background import run_in_background
from etcdtui.ui.dialogs.menu import MenuScreen
from etcdtui.ui.lab_app import LabTui, LabWorkFinder
from etcdtui.ui.ports import ClusterPort, FindingsCollector, MenuEntry, ProcedurePort

FAULT_MENU_BINDING = Binding(
    "exclamation_mark", "faults", "Break/heal", key_display="!", tooltip="Break or heal the lab"
)


class DemoTui(LabTui):
    """The app with a fault menu.

    ``list_entries`` is called whenever the menu opens. ``apply_entry`` takes an entry's name and returns what
    it did. Both block.
    """

    BINDINGS: ClassVar[list[BindingType]] = [FAULT_MENU_BINDING]
    EXTRA_HELP_KEYS = (("!", FAULT_MENU_BINDING.tooltip),)

    def __init__(
        self,
        cluster: ClusterPort,
        procedures: ProcedurePort[Any],
        findings: FindingsCollector,
        list_entries: Callable[[], Sequence[MenuEntry]],
        apply_entry: Callable[[str], str],
        menu_notes: Sequence[str] = (),
        *,
        find_work: LabWorkFinder = lambda procedure, step: None,
        is_backing_up: Callable[[], bool] = lambda: False,
    ) -> None:
        super().__init__(cluster, procedures, findings, find_work)
        self._list_entries, self._apply_entry = list_entries, apply_entry
        self._is_listing = False
        self._menu_notes = menu_notes
        self._is_backing_up = is_backing_up

    def describe_planning_wait(self) -> str:
        if self._is_backing_up():
            return "waiting for the demo's own backup"
        return super().describe_planning_wait()

    def action_faults(self) -> None:
        if self._work_in_progress:
            self.notify(f"Wait: “{self._work_in_progress}” is still in progress.", markup=False)
        elif not self._is_listing:
            self._is_listing = True
            run_in_background(
                self, self._list_entries, self._open_menu, self._report_listing_failure, name="fault menu"
            )

    def _open_menu(self, entries: Sequence[MenuEntry]) -> None:
        self._is_listing = False
        menu = MenuScreen("Break or heal the lab", ("ACTION", "THEN TRY"), entries, self._menu_notes)
        self.push_screen(menu, self._start_entry)

    def _report_listing_failure(self, error: EtcdTuiError) -> None:
        self._is_listing = False
        self.show_error(error)

    def _start_entry(self, name: str | None) -> None:
        if name is not None:
            self._start_work(name, lambda: self._apply_entry(name))
