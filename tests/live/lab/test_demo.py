"""The demo and a drill as a new user starts them. They leave nothing behind."""

import json
import sys
from contextlib import closing
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.drill.demo import Demo
from etcdtui.monitoring import Cluster
from etcdtui.procedures.journal.writer import Journal
from tests.live.labs import Lab, acquire_lab_slot
from tests.support.terminal import TerminalProgram, make_environment
from tests.support.waiting import PROCEDURE_TIMEOUT, WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live


@pytest.mark.tier("ci")
def test_drill_runs_in_a_terminal_from_briefing_to_debrief_and_cleans_up(tmp_path: Path) -> None:
    home = {**make_environment(tmp_path), "TMPDIR": str(tmp_path)}
    args = [sys.executable, "-m", "etcdtui", "demo", "--release", "4.12", "--drill", "refused-tokens"]
    with acquire_lab_slot(), TerminalProgram(args, home, columns=80, lines=24) as program:
        assert program.wait_for_text("Press Enter", timeout=PROCEDURE_TIMEOUT), program.get_output_tail()
        program.send("\n")
        for args in ("OpenShift 4.12", "WARNING  3/3 healthy", "clock on masternode3 is"):
            assert program.wait_for_text(args, timeout=WAIT_TIMEOUT), (args, program.get_output_tail())
        program.send("q")
        assert program.wait_for_text("drill>", timeout=WAIT_TIMEOUT), program.get_output_tail()
        position = program.get_position()
        program.send("clock-right masternode3\n")
        assert program.wait_for_text("drill>", timeout=WAIT_TIMEOUT, since=position), (
            program.get_output_tail()
        )
        program.send("\n")  # return to the dashboard; the goal is checked again when it is quit
        assert program.wait_for_text("1 Members", timeout=WAIT_TIMEOUT, since=position), (
            program.get_output_tail()
        )
        program.send("q")
        assert program.wait_for_exit(WAIT_TIMEOUT), program.get_output_tail()
        assert program.process.returncode == 0, program.text()[-2000:]
    leftovers = [path.name for path in tmp_path.iterdir() if path.name.startswith("etcdtui-")]
    assert not leftovers, "the lab's directory was not removed"


def test_demo_takes_a_backup_and_its_menu_injects_and_heals_faults(tmp_path: Path) -> None:
    with Lab(keys=100) as lab:
        config = clusters.load_config(lab.config).get_cluster(None)

        def list_unhealthy() -> list[str]:
            nodes = json.loads(lab.run_action("status"))["nodes"]
            return [name for name, node in nodes.items() if node["etcd"] != "healthy"]

        with Demo(lab, config, tmp_path) as demo, closing(Cluster(config, tmp_path)) as cluster:
            cluster.start()
            demo.create_operations(cluster)
            demo.wait_for_backup()
            assert list((lab.directory / "outside").rglob("snapshot_*"))
            assert not any(run.is_unfinished for run in Journal(tmp_path / "journal").list_runs(config.name))
            poll_until(lambda: not list_unhealthy())
            assert "Damage the data of masternode3" in [entry.name for entry in demo.list_faults()]
            demo.apply_fault("Damage the data of masternode3")
            poll_until(lambda: list_unhealthy() == ["masternode3"])
            demo.apply_fault("Heal everything")
            poll_until(lambda: not list_unhealthy())
