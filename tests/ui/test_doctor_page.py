"""The page of :doctor."""

import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import Cancelled
from etcdtui.procedures.doctor import checkup
from etcdtui.procedures.doctor.results import Checkup, DoctorCode, DoctorResult, Topic
from tests.support.ui.driver import drive_app
from tests.support.ui.frames import assert_frame
from tests.support.waiting import WAIT_TIMEOUT

HOSTS = ("masternode1", "masternode2", "masternode3")
RESULTS = (
    DoctorResult(Topic.API, DoctorCode.OK, "Logged in to api.prod.example.com:6443."),
    DoctorResult(Topic.SSH, DoctorCode.OK, "The login works.", subjects=HOSTS),
    DoctorResult(
        Topic.SUDO,
        DoctorCode.SUDO_REFUSED,
        "[b]A password is required.\x1b[2J",
        "Test it there:",
        (("sudo", "-n", "a b"),),
        subjects=HOSTS[2:],
        blocked=(Topic.SCRIPTS, Topic.JOBS),
    ),
    DoctorResult(Topic.STORE, DoctorCode.NOT_CONFIGURED, "No store."),
    DoctorResult(
        Topic.BACKUP, DoctorCode.BACKUP_OLD, "It is 3 d old.", "Take one:", (("etcdtui", "backup"),)
    ),
)


@dataclass
class FakeChecks:
    """Reports its first result at once, and the others when ``may_finish`` is set."""

    may_finish: threading.Event = field(default_factory=threading.Event)
    run_count: int = 0

    def __call__(
        self,
        config: ClusterConfig,
        state: Path,
        report: Callable[[Checkup], None],
        cancelled: Callable[[], bool],
    ) -> Checkup:
        self.run_count += 1
        report(Checkup(RESULTS[:1], pending=(Topic.SSH,)))
        self.may_finish.wait(WAIT_TIMEOUT)
        if cancelled():
            raise Cancelled("Stopped.")
        return Checkup(RESULTS, hosts=frozenset(HOSTS))


@pytest.fixture
def checks(monkeypatch: pytest.MonkeyPatch) -> FakeChecks:
    fake = FakeChecks()
    monkeypatch.setattr(checkup, "check_with_own_connections", fake)
    return fake


async def test_results_appear_as_they_arrive_and_can_be_copied_and_refreshed(checks: FakeChecks) -> None:
    async with drive_app() as driver:
        await driver.run_command("doctor")
        await driver.wait_for_text("Logged in")
        assert "○ ssh         checking…" in driver.text
        await driver.press("r")
        checks.may_finish.set()
        await driver.wait_for_text("2 failed")
        assert_frame(driver.app, "doctor-80x24")
        await driver.press("y", "r")
        assert "All 3 hosts: The login works." in driver.app.clipboard and checks.run_count == 2


@pytest.mark.tier("ci")
async def test_stopped_checks_keep_their_results_and_give_no_verdict(checks: FakeChecks) -> None:
    async with drive_app() as driver:
        await driver.press("colon", *"doctor", "enter", "x")
        checks.may_finish.set()
        await driver.wait_for_text("Stopped before it finished.")
        assert "Logged in" in driver.text and "○ ssh         not checked" in driver.text
        assert "✓" not in driver.text.splitlines()[0]


@pytest.mark.tier("ci")
async def test_read_only_mode_runs_the_checks_but_offers_no_backup(checks: FakeChecks) -> None:
    checks.may_finish.set()
    async with drive_app(read_only=True) as driver:
        await driver.run_command("doctor")
        await driver.wait_for_text(":backup (not available in read-only mode)")
        await driver.press("b")
        assert driver.screen_name == "DoctorScreen" and not driver.procedures.requests
