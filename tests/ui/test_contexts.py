"""`:ctx` ends the app only for a cluster that can be opened, and never during a procedure."""

from __future__ import annotations

import pytest

from etcdtui.errors import ConfigError
from etcdtui.ui.ports import MenuEntry
from tests.ui import fakes
from tests.ui.driving import driven


class FakeContexts:
    current = "prod"

    def list_entries(self) -> tuple[list[MenuEntry], list[str]]:
        return [MenuEntry("test", "[b]file"), MenuEntry("prod", "file", current=True)], ["It is broken."]

    def prepare(self, name: str) -> None:
        if name != "test":
            raise ConfigError("There is no such cluster.")


async def test_list_begins_on_the_open_cluster_and_enter_switches(monkeypatch: pytest.MonkeyPatch) -> None:
    async with driven() as it:
        left: list[str | None] = []
        # Pilot may wait in vain for an app that a thread ends meanwhile.
        monkeypatch.setattr(it.app, "exit", lambda: left.append(it.app.next_context))
        it.app.contexts = FakeContexts()
        await it.press("colon", *"ctx", "enter")
        await it.until(lambda: "▸ ● prod" in it.text and "[b]file" in it.text and "It is broken." in it.text)
        await it.press("k", "enter")
        await it.until(lambda: left == ["test"])


async def test_cluster_that_cannot_be_opened_leaves_the_user_here() -> None:
    async with driven() as it:
        it.app.contexts = FakeContexts()
        await it.press("colon", *"ctx other", "enter")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert it.app.next_context is None and it.app.return_code is None


async def test_switch_is_refused_while_a_procedure_runs() -> None:
    async with driven() as it:
        it.app.contexts = FakeContexts()
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit(fakes.at_work())
        await it.press("escape", "colon", *"ctx test", "enter")
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert "Cannot switch" in it.text and it.app.next_context is None


async def test_switch_that_is_ready_after_quitting_opens_nothing() -> None:
    async with driven() as it:
        it.app.exit()
        it.app._exit_to_switch("test")
        assert it.app.next_context is None
