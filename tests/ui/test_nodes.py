"""Nodes without a member, and the commands that take a node's name."""

import pytest

from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.support.ui import fakes
from tests.support.ui.dashboard_views import make_view_without_member
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame

pytestmark = pytest.mark.tier("ci")


@pytest.mark.parametrize("name", [pytest.param("masternode3", marks=pytest.mark.tier("quick")), ""])
async def test_node_without_a_member_is_replaced_from_its_row_its_finding_and_their_pages(name):
    async with drive_app(make_view_without_member(name)) as driver:
        assert_frame(driver.app, f"{'no-member' if name else 'missing-node'}-80x24")
        for keys in ((), ("enter",), ("escape", "g", "4"), ("enter",)):
            await driver.press(*keys)
            assert driver.footer.startswith(" X Replace")
            await driver.press("X")
            await driver.wait_for_screen("ProcedureScreen")
            await driver.press("escape")
        assert driver.procedures.requests == [ReplaceRequest(node=name)] * 4


@pytest.mark.parametrize("name", ["masternode3", ""])
async def test_command_of_the_next_step_plans_its_node_wherever_the_cursor_is(name):
    async with drive_app(make_view_without_member(name)) as driver:
        await driver.press("g")
        await driver.run_command(driver.app.state.assessment.next_steps[0].command)
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [ReplaceRequest(node=name)]


@pytest.mark.parametrize("name", ["masternode3", ""])
async def test_marked_node_is_replaced_and_loses_its_mark_when_it_gets_a_member(name):
    async with drive_app(make_view_without_member(name)) as driver:
        await driver.press("x", "g")
        assert "Safe to replace" in driver.text
        await driver.press("X")
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [ReplaceRequest(node=name)]
        await driver.show_view(fakes.make_healthy_view())
        assert driver.app.state.marks == ()


async def test_node_without_a_member_is_explained_sorted_last_and_refuses_keys_for_members():
    async with drive_app(make_view_without_member(), (160, 50)) as driver:
        assert_frame(driver.app, "no-member-160x50")
        for key in "FLml":
            await driver.press(key)
            assert driver.app.screen.error.next_step.node == "masternode3"
            await driver.press("escape")
        for _ in range(11):
            await driver.press("s")
            assert driver.app.dashboard.members.keys[-1] == "node/masternode3"
        assert driver.procedures.requests == []


async def test_exchange_is_completed_with_tab_and_the_replace_key_never_requests_one():
    async with drive_app() as driver:
        await driver.press("colon", *"exc", "tab", "tab", "2", "enter")
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("escape", "X")
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [
            ReplaceRequest(0xA2, exchange=True),
            ReplaceRequest(0xA1, (0xA1,)),
        ]


async def test_named_node_is_replaced_although_another_is_marked():
    async with drive_app(make_view_without_member()) as driver:
        await driver.press("g", "x")
        await driver.run_command("replace masternode3")
        await driver.wait_for_screen("ProcedureScreen")
        assert driver.procedures.requests == [ReplaceRequest(node="masternode3")]
