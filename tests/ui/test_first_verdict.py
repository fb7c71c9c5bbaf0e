"""The first verdict is drawn without delay, and work that it does not need comes after it."""

import argparse
import gc
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.cli import dashboard
from etcdtui.errors import ConfigError
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.ui import app
from etcdtui.ui.procedure.controller import ProcedureController
from tests.support.ui import fakes
from tests.support.ui.driver import drive, drive_app
from tests.support.ui.frames import assert_frame
from tests.support.ui.timers import CLOCK

NEVER_SECONDS = 3600.0
USUAL_LOGIN_SECONDS = 2.0


def make_connecting_view() -> ClusterView:
    """Return a view in which only the first member has responded."""
    view = fakes.make_healthy_view()
    waiting = (replace(endpoint, status=Reading(), reads=Reading()) for endpoint in view.endpoints[1:])
    return replace(view, endpoints=(view.endpoints[0], *waiting), started=view.now - 1)


@pytest.fixture
def journal_checks(monkeypatch: pytest.MonkeyPatch) -> list[ProcedureController]:
    checks: list[ProcedureController] = []
    monkeypatch.setattr(ProcedureController, "check_interrupted_runs", lambda self: checks.append(self))
    return checks


async def test_verdict_appears_with_the_last_response_and_the_journal_is_checked_after_it(
    monkeypatch: pytest.MonkeyPatch, journal_checks: list[ProcedureController]
) -> None:
    monkeypatch.setattr(app, "UPDATE_DELAY_SECONDS", NEVER_SECONDS)
    monkeypatch.setattr(app, "MAX_JOURNAL_CHECK_DELAY_SECONDS", NEVER_SECONDS)
    async with drive_app(make_connecting_view()) as driver:
        driver.cluster.on_change()
        await driver.settle()
        assert "CONNECTING" in driver.text and not journal_checks
        driver.cluster.current_view = fakes.make_healthy_view()
        driver.cluster.on_change()
        await driver.wait_until(lambda: "HEALTHY" in driver.text and journal_checks)
        driver.app.update_state()
        await driver.settle()
        assert len(journal_checks) == 1


async def test_journal_is_checked_without_a_verdict_only_after_the_time_of_a_usual_login(
    journal_checks: list[ProcedureController],
) -> None:
    async with drive_app(make_connecting_view()) as driver:
        login_end = CLOCK.now + USUAL_LOGIN_SECONDS
        while CLOCK.fire_next_timer(login_end):
            await driver.settle()
        assert not journal_checks
        CLOCK.now = max(CLOCK.now, login_end)
        await driver.wait_until(lambda: journal_checks)
        assert "CONNECTING" in driver.text


async def test_screen_of_an_app_that_crashed_before_its_verdict_is_not_stored_as_a_frame(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("ETCDTUI_UPDATE_FRAMES", "1")
    monkeypatch.setattr("tests.support.ui.frames.FRAMES_DIRECTORY", tmp_path)
    monkeypatch.setattr("etcdtui.model.findings.all_rules.collect_findings", lambda view, health: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        async with drive_app() as driver:
            assert_frame(driver.app, "crashed")
    assert not (tmp_path / "crashed.txt").exists()


def test_garbage_collection_is_on_again_after_a_start_that_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(options: object) -> None:
        raise ConfigError(f"collection is on: {gc.isenabled()}")

    monkeypatch.setattr(dashboard, "load_cluster_config", fail)
    with pytest.raises(ConfigError, match="collection is on: False"):
        dashboard.run_dashboard(argparse.Namespace())
    assert gc.isenabled()


async def test_screen_keeps_updating_without_any_announced_change() -> None:
    cluster = fakes.FakeCluster(fakes.make_healthy_view())
    dashboard_app = app.EtcdTui(cluster, fakes.FakeProcedures(), tick=0.2)
    async with drive(dashboard_app) as driver:
        for name in ("first", "second", "third"):
            cluster.current_view = replace(cluster.current_view, name=name)
            await driver.wait_until(
                lambda name=name: dashboard_app.state and dashboard_app.state.view.name == name
            )
