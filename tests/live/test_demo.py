"""The demo and a drill as a new user starts them. They leave nothing behind."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.drill.demo import Demo
from etcdtui.procedures.journal.writer import Journal
from tests.bench.program import environment
from tests.bench.terminal import Program
from tests.live.labs import Lab, take_free_place
from tests.waiting import GIVE_UP, until

pytestmark = pytest.mark.live


def test_a_drill_from_its_story_to_its_debrief(tmp_path: Path) -> None:
    home = {**environment(tmp_path), "TMPDIR": str(tmp_path)}
    words = [sys.executable, "-m", "etcdtui", "demo", "--era", "4.12", "--drill", "refused-tokens"]
    with take_free_place(), Program(words, home, columns=80, lines=24) as program:
        assert program.when("Press Enter", timeout=GIVE_UP), program.last_words()
        program.send("\n")
        for words in ("OpenShift 4.12", "WARNING  3/3 healthy", "masternode3: clock is"):
            assert program.when(words, timeout=GIVE_UP), (words, program.last_words())
        program.send("q")
        assert program.when("drill>", timeout=GIVE_UP), program.last_words()
        asked = program.place()
        program.send("clock-right masternode3\n")
        assert program.when("drill>", timeout=GIVE_UP, since=asked), program.last_words()
        program.send("\n")  # return to the dashboard; the goal is checked again when it is quit
        assert program.when("1 Members", timeout=GIVE_UP, since=asked), program.last_words()
        program.send("q")
        assert program.ended(GIVE_UP), program.last_words()
        assert program.process.returncode == 0, program.text()[-2000:]
    left = [path.name for path in tmp_path.iterdir() if path.name.startswith("etcdtui-")]
    assert not left, "the lab's directory was not removed"


def test_demo_has_a_backup_at_once_and_its_menu_breaks_and_heals(tmp_path: Path) -> None:
    with Lab(keys=100) as lab:
        config = clusters.load_config(lab.config).get_cluster(None)

        def list_unhealthy() -> list[str]:
            nodes = json.loads(lab.run_action("status"))["nodes"]
            return [name for name, node in nodes.items() if node["etcd"] != "healthy"]

        with Demo(lab, config, tmp_path) as demo:
            assert list((lab.directory / "outside").rglob("snapshot_*"))
            demo.stop_backups()
            assert not any(run.is_unfinished for run in Journal(tmp_path / "journal").list_runs(config.name))
            until(lambda: not list_unhealthy())
            demo.apply_fault("Damage a member's data")
            until(list_unhealthy)
            demo.apply_fault("Heal everything")
            until(lambda: not list_unhealthy())
