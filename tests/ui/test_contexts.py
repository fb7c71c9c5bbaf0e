"""`:ctx` ends the app only for a cluster that can be opened, and never during a procedure."""

import pytest

from etcdtui.errors import ConfigError
from etcdtui.ui.ports import MenuEntry
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


class FakeContexts:
    current = "prod"

    def list_entries(self) -> tuple[list[MenuEntry], list[str]]:
        return [MenuEntry("test", "[b]file"), MenuEntry("prod", "file", current=True)], ["It is broken."]

    def prepare(self, name: str) -> None:
        if name != "test":
            raise ConfigError("There is no such cluster.")


@pytest.mark.tier("ci")
async def test_unknown_cluster_is_refused_and_the_list_switches_from_the_current_to_the_selected_one(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with drive_app() as driver:
        exits: list[str | None] = []
        # Pilot may wait in vain for an app that a thread ends meanwhile.
        monkeypatch.setattr(driver.app, "exit", lambda: exits.append(driver.app.next_context))
        driver.app.contexts = FakeContexts()
        await driver.run_command("ctx other")
        assert driver.screen_name == "ErrorScreen" and driver.app.next_context is None and not exits
        await driver.press("escape")
        await driver.run_command("ctx")
        await driver.wait_until(
            lambda: "▸ ● prod" in driver.text and "[b]file" in driver.text and "It is broken." in driver.text
        )
        await driver.press("k", "enter")
        await driver.wait_until(lambda: exits == ["test"])


async def test_switch_is_refused_while_a_procedure_runs() -> None:
    async with drive_app() as driver:
        driver.app.contexts = FakeContexts()
        await driver.start_plan()
        await driver.emit(fakes.make_running_events())
        await driver.press("escape", "colon", *"ctx test", "enter")
        await driver.wait_for_screen("ErrorScreen")
        assert "Cannot switch" in driver.text and driver.app.next_context is None


async def test_switch_is_ignored_after_the_user_has_quit() -> None:
    async with drive_app() as driver:
        driver.app.exit()
        driver.app._exit_to_switch("test")
        assert driver.app.next_context is None
