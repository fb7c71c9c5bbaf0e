"""The demo's fault menu on the screen."""

from pathlib import Path

import pytest

from etcdtui.drill.fault_menu import plan_faults
from etcdtui.drill.lab_findings import collect_demo_findings
from etcdtui.errors import CommandFailed
from etcdtui.ui.demo import DemoTui
from etcdtui.ui.ports import MenuEntry
from etcdtui.ui.procedure.commands import render_own_command
from etcdtui.ui.rendering.host_roots import hide_host_roots
from etcdtui.ui.rendering.styled_text import to_plain_text
from tests.support.ui.driver import drive
from tests.support.ui.fakes import FakeCluster, FakeProcedures, make_healthy_view

NODES = {f"masternode{number}": {"power": "on", "etcd": "healthy", "node": True} for number in (1, 2, 3)}
ENTRIES = [MenuEntry(fault.name, fault.hint) for fault in plan_faults(NODES)]


async def test_menu_shows_every_node_and_hint_at_80_columns_and_applies_the_chosen_entry() -> None:
    applied: list[str] = []

    def apply_entry(name: str) -> str:
        applied.append(name)
        return "Done."

    cluster = FakeCluster(make_healthy_view())
    app = DemoTui(cluster, FakeProcedures(), collect_demo_findings, lambda: ENTRIES, apply_entry)
    async with drive(app) as driver:
        await driver.wait_until(lambda: app.state is not None)
        await driver.press("!")
        await driver.wait_for_text("Heal everything")
        frame = driver.text
        assert all(entry.name in frame and entry.description in frame for entry in ENTRIES), frame
        await driver.press("down", "enter")
        await driver.wait_until(lambda: applied)
    assert applied == ["Stop etcd on masternode3"]


@pytest.mark.tier("ci")
async def test_menu_opens_again_after_the_lab_did_not_answer() -> None:
    errors = [CommandFailed("The lab does not answer.")]

    def list_entries() -> list[MenuEntry]:
        if errors:
            raise errors.pop()
        return ENTRIES

    app = DemoTui(
        FakeCluster(make_healthy_view()), FakeProcedures(), collect_demo_findings, list_entries, str
    )
    async with drive(app) as driver:
        await driver.wait_until(lambda: app.state is not None)
        await driver.press("!")
        await driver.wait_for_text("The lab does not answer.")
        await driver.press("escape", "!")
        await driver.wait_for_text("Heal everything")


def test_command_in_the_demo_shows_the_paths_of_a_real_host():
    root = "/tmp/etcdtui-1234abcd/nodes/masternode3"
    command = f"mv {root}/var/lib/etcd {root}/var/old"
    with hide_host_roots(Path(root).parent):
        (line,) = render_own_command(command, "masternode3", 80)
    assert to_plain_text(line).startswith("  $ mv /var/lib/etcd /var/old ")
    assert root in to_plain_text(render_own_command(command, "masternode3", 80)[0])
