"""The screen that shows what fills the database."""

from __future__ import annotations

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.database_usage import KeyGroup, KeySize, SpaceUsage
from tests.ui.driving import driven

SPACE = SpaceUsage(
    9000, 8000, (KeyGroup("[b]reports", "blue", 3, 5000, 1000),), (KeySize("/a/\x1b[2Jb", 4000),)
)


async def test_space_shows_a_failure_and_measures_again_on_request() -> None:
    async with driven() as it:
        it.cluster.space = Unreachable("No member responds.")
        await it.press("colon", *"space", "enter")
        await it.until(lambda: "No member responds." in it.text)
        it.cluster.space = SPACE
        await it.press("r")
        await it.until(lambda: "[b]reports in blue" in it.text)
        assert "/a/\\x1b[2Jb" in it.text and "No member responds." not in it.text
        assert it.cluster.calls.count("space") == 2
        await it.press("escape")
        assert it.screen_name == "DashboardScreen"
