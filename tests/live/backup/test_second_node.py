"""Three verified copies of a backup with nothing but a kubeconfig, on a lab without SSH."""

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
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.lab_client import LabClient, list_debug_pod_namespaces
from tests.live.lab_monitor import LabMonitor
from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(ssh="none", keys=2000) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    for name in ("XDG_DATA_HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    config = clusters.make_config_from_kubeconfig(str(lab.directory / "kubeconfig"), None).get_cluster(None)
    cluster = Cluster(config, get_state_directory())
    cluster.start()
    monitor = LabMonitor(lab, cluster, get_state_directory())
    try:
        monitor.wait_until_healthy()
        yield monitor
    finally:
        cluster.close()
        poll_until(lambda: list_debug_pod_namespaces(lab) == [])


def run_backup(monitor: LabMonitor, plan: Procedure, operations: Operations) -> Finished:
    """Run the plan to its end; what fails is skipped."""
    events: list[Event] = []

    def on_progress(event: Event) -> None:
        events.append(event)
        if isinstance(event, StepChanged) and event.choices:
            choice = UserChoice.PROCEED if UserChoice.PROCEED in event.choices else UserChoice.SKIP
            poll_until(lambda: handles)
            handles[0].answer(UserAnswer(choice, "it fails", event.step))

    handles = [operations.run(plan, on_progress)]
    poll_until(lambda: any(isinstance(event, Finished) for event in events))
    handles[0].wait(WAIT_TIMEOUT)
    return next(event for event in events if isinstance(event, Finished))


def list_files_by_node(lab: Lab) -> dict[str, set[Path]]:
    """Files of backups and jobs on each node, below its root."""
    files = {}
    for node in LabClient(lab).list_nodes():
        root = LabClient(lab).root(node)
        directories = (root / "home/core/backup", root / "var/tmp/etcdtui")
        files[node] = {path for directory in directories for path in directory.rglob("*") if path.is_file()}
    return files


def compute_digests(files: set[Path]) -> dict[str, str]:
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in files}


def test_backup_makes_three_identical_copies_and_leaves_nothing_else_on_the_nodes(
    monitor: LabMonitor,
) -> None:
    before, operations = list_files_by_node(monitor.lab), Operations(monitor.cluster, monitor.state)
    plan = operations.plan(BackupRequest())
    first, second = plan.decision.host, plan.decision.second
    assert [step.key for step in plan.steps if step.key.startswith("open ")] == [
        f"open {first}",
        f"open {second}",
    ]
    finished = run_backup(monitor, plan, operations)
    assert finished.ending is Ending.DONE and "on this machine: 3 copies." in finished.message, (
        finished.message
    )
    new = {node: files - before[node] for node, files in list_files_by_node(monitor.lab).items()}
    assert {node for node, files in new.items() if files} == {first, second}
    local_files = set(monitor.cluster.config.backups.directory.glob("*/s*"))
    assert (
        compute_digests(new[first]) == compute_digests(new[second]) == compute_digests(local_files)
        and len(local_files) == 3
    )
    poll_until(lambda: list_debug_pod_namespaces(monitor.lab) == [])
    view = monitor.cluster.refresh_backup_listings(WAIT_TIMEOUT)
    backup = next(
        other for other in view.known_backups if other.copies[0].file_set.stamp in min(local_files).name
    )
    assert set(backup.location_labels) == {first, second, "local"} and all(
        copy.is_verified for copy in backup.copies
    )


def test_backup_killed_while_copying_to_the_second_node_is_resumed(monitor: LabMonitor) -> None:
    common_args = ("--kubeconfig", str(monitor.lab.directory / "kubeconfig"), "--yes", "--json")

    def start_etcdtui(*args: str) -> subprocess.Popen[str]:
        argv = [sys.executable, "-m", "etcdtui", *args, *common_args]
        return subprocess.Popen(argv, env=dict(os.environ), stdout=subprocess.PIPE, text=True)

    def is_copy_started(line: str) -> bool:
        output = json.loads(line)
        return (output.get("step"), output.get("state")) == ("second node", StepState.RUNNING.value)

    with start_etcdtui("backup", "--second-node") as process:
        assert process.stdout is not None
        poll_until(lambda: is_copy_started(process.stdout.readline()))  # type: ignore[union-attr]
        process.kill()
    with start_etcdtui("resume") as process:
        output, _ = process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 0, output
    assert "on this machine: 3 copies." in json.loads(output.splitlines()[-1])["sentence"]
