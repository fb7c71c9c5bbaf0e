"""The screen that shows what fills the database."""

from __future__ import annotations

from etcdtui.errors import Unreachable
from etcdtui.model.cluster.database_usage import KeyGroup, KeySize, SpaceUsage
from tests.support.ui.driver import drive_app

SPACE = SpaceUsage(
    9000, 8000, (KeyGroup("[b]reports", "blue", 3, 5000, 1000),), (KeySize("/a/\x1b[2Jb", 4000),)
)


async def test_failed_space_measurement_shows_an_error_and_the_r_key_retries_it() -> None:
    async with drive_app() as driver:
        driver.cluster.space = Unreachable("No member responds.")
        await driver.press("colon", *"space", "enter")
        await driver.wait_until(lambda: "No member responds." in driver.text)
        driver.cluster.space = SPACE
        await driver.press("r")
        await driver.wait_until(lambda: "[b]reports in blue" in driver.text)
        assert "/a/\\x1b[2Jb" in driver.text and "No member responds." not in driver.text
        assert driver.cluster.calls.count("space") == 2
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"
