"""The dashboard on a must-gather."""

import pytest

from etcdtui.monitoring.saved.loading import load_saved_cluster
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.commands import COMMANDS
from etcdtui.ui.saved_ports import NoProcedures, SavedClusterPort
from tests.support.must_gather import MustGather
from tests.support.ui.driver import drive, in_tier
from tests.support.ui.frames import assert_frame


@pytest.fixture
def app(tmp_path):
    gather = MustGather()
    gather.crash("cp-c", "failed to read WAL, cannot be repaired", error="wal: crc mismatch")
    saved = load_saved_cluster([gather.pack(tmp_path / "must-gather.tar.gz")])
    return EtcdTui(SavedClusterPort(saved), NoProcedures(), clock=lambda: 1000.0, tick=3600.0)


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", (160, 50))])
async def test_dashboard_and_diagnosis_of_a_must_gather_match_their_frames(app, size):
    async with drive(app, size) as driver:
        assert_frame(app, f"must-gather-{size[0]}x{size[1]}")
        await driver.press("enter")
        await driver.wait_for_text("Evidence from its host")
        assert_frame(app, f"must-gather-diagnosis-{size[0]}x{size[1]}")
        await driver.press("l")
        await driver.wait_for_text("1 line")


@pytest.mark.tier("ci")
async def test_every_command_either_works_on_saved_files_or_is_disabled(app):
    async with drive(app) as driver:
        for command in COMMANDS:
            if command.name == "quit":
                continue
            app.run_command(command)
            await driver.settle()
            assert ("These are saved files" in driver.text) == app.is_action_disabled(command.action), (
                command.name
            )
            assert "needs the live cluster" not in driver.text, command.name
            app.action_home()
            await driver.settle()


@pytest.mark.tier("ci")
async def test_events_of_a_must_gather_lead_to_its_log(app):
    async with drive(app) as driver:
        await driver.press("6")
        assert "cp-c crashed: failed to read WAL" in driver.text
        await driver.press("enter")
        await driver.wait_for_screen("ClusterLogScreen")


@pytest.mark.tier("ci")
async def test_dashboard_of_a_paste_names_the_failed_endpoint(tmp_path):
    paste = tmp_path / "paste"
    paste.write_text("a:2379 is healthy: successfully committed proposal\nb:2379 is unhealthy: timeout\n")
    app = EtcdTui(SavedClusterPort(load_saved_cluster([paste])), NoProcedures(), tick=3600.0)
    async with drive(app) as driver:
        assert "DEGRADED" in driver.text and "b:2379: failed its health check" in driver.text
        assert "0/0" not in driver.text and "Connect to a node" not in driver.text
