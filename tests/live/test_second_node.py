"""Three verified copies of a backup with nothing but a kubeconfig, on a lab without SSH."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.config import clusters
from etcdtui.config.user import get_state_directory
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.lab_client import LabClient, debug_pods
from tests.live.labs import Lab
from tests.live.watched import Watched
from tests.waiting import GIVE_UP, until

pytestmark = [pytest.mark.live, pytest.mark.long]


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(ssh="none", keys=2000) as running:
        yield running


@pytest.fixture
def watch(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    for name in ("XDG_DATA_HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    found = clusters.make_config_from_kubeconfig(str(lab.directory / "kubeconfig"), None).get_cluster(None)
    cluster = Cluster(found, get_state_directory())
    cluster.start()
    watch = Watched(lab, cluster, get_state_directory())
    try:
        watch.healthy()
        yield watch
    finally:
        cluster.close()
        until(lambda: debug_pods(lab) == [])


def backed_up(watch: Watched, made: Procedure, operations: Operations) -> Finished:
    """Run the plan to its end; what fails is skipped."""
    events: list[Event] = []

    def on_progress(event: Event) -> None:
        events.append(event)
        if isinstance(event, StepChanged) and event.choices:
            choice = UserChoice.PROCEED if UserChoice.PROCEED in event.choices else UserChoice.SKIP
            until(lambda: handles)
            handles[0].answer(UserAnswer(choice, "it fails", event.step))

    handles = [operations.run(made, on_progress)]
    until(lambda: any(isinstance(event, Finished) for event in events))
    handles[0].wait(GIVE_UP)
    return next(event for event in events if isinstance(event, Finished))


def on_hosts(lab: Lab) -> dict[str, set[Path]]:
    """Files of backups and jobs on each node, below its root."""
    found = {}
    for node in LabClient(lab).nodes():
        root = LabClient(lab).root(node)
        places = (root / "home/core/backup", root / "var/tmp/etcdtui")
        found[node] = {path for place in places for path in place.rglob("*") if path.is_file()}
    return found


def digests(files: set[Path]) -> dict[str, str]:
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in files}


def test_three_copies_and_nothing_else_stays_on_the_cluster(watch: Watched) -> None:
    before, operations = on_hosts(watch.lab), Operations(watch.cluster, watch.state)
    made = operations.plan(BackupRequest())
    first, second = made.decision.host, made.decision.second
    assert [step.key for step in made.steps if step.key.startswith("open ")] == [
        f"open {first}",
        f"open {second}",
    ]
    finished = backed_up(watch, made, operations)
    assert finished.ending is Ending.DONE and "here: 3 copies." in finished.message, finished.message
    new = {node: files - before[node] for node, files in on_hosts(watch.lab).items()}
    assert {node for node, files in new.items() if files} == {first, second}
    here = set(watch.cluster.config.backups.directory.glob("*/s*"))
    assert digests(new[first]) == digests(new[second]) == digests(here) and len(here) == 3
    until(lambda: debug_pods(watch.lab) == [])
    view = watch.cluster.refresh_backup_listings(GIVE_UP)
    known = next(other for other in view.known_backups if other.copies[0].file_set.stamp in min(here).name)
    assert set(known.location_labels) == {first, second, "here"} and all(
        copy.is_verified for copy in known.copies
    )


def test_a_second_node_whose_disk_fills_up_spoils_nothing(watch: Watched) -> None:
    operations = Operations(watch.cluster, watch.state)
    made = operations.plan(BackupRequest())
    second = made.decision.second
    before = on_hosts(watch.lab)[second]
    watch.lab.run_action("fill-disk", second)
    try:
        finished = backed_up(watch, made, operations)
        assert finished.ending is Ending.DONE
        assert f"and here: 2 copies. There is no copy on {second}. Skipped: it fails." in finished.message
        assert on_hosts(watch.lab)[second] == before
    finally:
        watch.lab.run_action("free-disk", second)


def test_killed_while_it_copies_to_the_second_node_it_goes_on(watch: Watched) -> None:
    where = ("--kubeconfig", str(watch.lab.directory / "kubeconfig"), "--yes", "--json")

    def started(*words: str) -> subprocess.Popen[str]:
        argv = [sys.executable, "-m", "etcdtui", *words, *where]
        return subprocess.Popen(argv, env=dict(os.environ), stdout=subprocess.PIPE, text=True)

    def copies(line: str) -> bool:
        told = json.loads(line)
        return (told.get("step"), told.get("state")) == ("second node", StepState.RUNNING.value)

    with started("backup", "--second-node") as process:
        assert process.stdout is not None
        until(lambda: copies(process.stdout.readline()))  # type: ignore[union-attr]
        process.kill()
    with started("resume") as process:
        told, _ = process.communicate(timeout=GIVE_UP)
    assert process.returncode == 0, told
    assert "here: 3 copies." in json.loads(told.splitlines()[-1])["sentence"]
