"""If the API is down and no host is known, the dashboard asks for a node to reach over SSH."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.dialogs.node_prompt import check_node_target
from etcdtui.ui.screen_state import ScreenState
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame


def make_failure(fault: Fault, message: str = "It failed.", **details: str) -> Reading:
    return Reading(problem=SourceFailure(fault, message, **details), failing_since=fakes.NOW - 20)


API_DOWN = ClusterView(
    "prod",
    fakes.NOW,
    api=make_failure(Fault.REFUSED, "The API at api.prod:6443 refuses the connection."),
    api_configured=True,
    started=fakes.NOW - 20,
)


class FakeContexts:
    current = "prod"

    def prepare_node(self, target: str) -> str:
        return f"ssh/{target}"


@pytest.mark.tier("ci")
async def test_enter_asks_for_a_node_until_it_is_valid_and_then_opens_its_cluster(monkeypatch):
    async with drive_app(API_DOWN) as driver:
        exits = []
        monkeypatch.setattr(driver.app, "exit", lambda: exits.append(driver.app.next_context))
        driver.app.contexts = FakeContexts()
        assert_frame(driver.app, "no-host-80x24")
        assert "etcdtui --ssh core@NODE" in driver.words
        await driver.press("R")
        assert driver.screen_name == "NodePromptScreen"
        await driver.press("escape", "enter", "escape")
        assert driver.screen_name == "DashboardScreen" and not exits
        await driver.press("enter", "enter")
        assert "Type the name or address" in driver.words
        await driver.press(*"core@", "enter")
        assert_frame(driver.app, "node-prompt-80x24")
        await driver.press(*"m1", "enter")
        await driver.wait_until(lambda: exits == ["ssh/core@m1"])


@pytest.mark.tier("ci")
async def test_command_with_an_invalid_node_opens_the_prompt_with_the_reason():
    async with drive_app() as driver:
        driver.app.contexts = FakeContexts()
        await driver.run_command("ssh m1:port")
        assert driver.screen_name == "NodePromptScreen" and "✗" in driver.text


@pytest.mark.parametrize(
    "target",
    ["", "core@", "m1 m2", "-oProxyCommand=x", "m1:0", "[fd00::1", "https://api.x:6443", "ssh core@m1"],
)
def test_invalid_node_is_refused_with_a_reason(target):
    assert check_node_target(target)


@pytest.mark.parametrize(
    ("link", "expected"),
    [
        (make_failure(Fault.UNREACHABLE), True),
        (make_failure(Fault.HOST_KEY, host_key="SHA256:abc"), False),
        (Reading(), False),
        (Reading(0.001, fakes.NOW), False),
    ],
)
def test_another_node_is_asked_for_only_if_the_named_one_cannot_be_reached(link, expected):
    view = replace(API_DOWN, hosts=(HostView("typo", "typo", link=link),))
    assert ScreenState(view, assess_cluster(view).health).needs_node is expected
