"""A monitored lab with backups in all locations, faults, automatic answers, and the command line."""

import hashlib
import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from etcdtui.config import clusters
from etcdtui.local_files import PART_SUFFIX
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup
from etcdtui.monitoring import Cluster
from etcdtui.procedures.backup import manifests, verify_on_host
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.stores.directory import DirectorySettings
from tests.live.lab_monitor import LabMonitor
from tests.live.labs import Lab
from tests.support.waiting import PROCEDURE_TIMEOUT, WAIT_TIMEOUT

ROOT = Path(__file__).parents[2]
HOST = "masternode2"

# Replaces the hosts' sudo: can simulate a full disk, and stall a snapshot's transfer at an offset. Every
# attempt stalls there until the test lifts it, so an attempt that is lost does not use the fault up.
FAULTY_SUDO_SCRIPT = """#!/bin/sh
case "$3,$6,$7" in
  sh,send-file,*.db)
    if at=$(cat {directory}/drop 2>/dev/null); then
      "$@" | head -c $((at - $8 * 1048576))
      exec sleep 60
    fi ;;
  */cluster-backup.sh,*)
    if [ -e {directory}/full ]; then ulimit -S -f 8000; PATH={directory}/bin:$PATH; fi ;;
esac
exec "$@"
"""
# The script first copies etcdctl, which is larger than the snapshot. Only the snapshot is to hit the limit.
UNLIMITED_CP_SCRIPT = """#!/bin/sh
ulimit -S -f unlimited
exec /bin/cp "$@"
"""

STORE = "outside"


class BackupLab:
    """A monitored lab with its faults and locations. ``stores``: configuration of additional stores."""

    def __init__(self, lab: Lab, directory: Path, stores: str = "") -> None:
        self.lab, self.directory = lab, directory
        faulty_sudo = directory / "faulty"
        faulty_sudo.write_text(FAULTY_SUDO_SCRIPT.format(directory=directory))
        faulty_sudo.chmod(0o755)
        (directory / "bin").mkdir(exist_ok=True)
        (directory / "bin" / "cp").write_text(UNLIMITED_CP_SCRIPT)
        (directory / "bin" / "cp").chmod(0o755)
        self.config = directory / "clusters.toml"
        config_text = lab.config.read_text().replace(
            "[clusters.lab.backups]\n", "[clusters.lab.backups]\nkeep = {last = 1}\n"
        )
        sudo = f'[clusters.lab.layout]\nsudo = ["{faulty_sudo}", "sudo", "-n"]\n'
        self.config.write_text(f"{config_text}{sudo}{stores}")
        self.environment = {**os.environ, "XDG_STATE_HOME": str(directory / "state")}
        self.state = directory / "state" / "etcdtui"
        cluster_config = clusters.load_config(self.config).get_cluster(None)
        self.local_directory = cluster_config.backups.directory
        settings = cluster_config.stores[0].settings
        assert isinstance(settings, DirectorySettings)
        self.store = settings.path
        self.cluster = Cluster(cluster_config, self.state)
        self.cluster.start()
        self.monitor = LabMonitor(lab, self.cluster, self.state)
        self.journal = Journal(self.state / "journal")
        self.operations = Operations(self.cluster, self.state)

    @property
    def host_directory(self) -> Path:
        layout = self.cluster.get_layout(HOST)
        return Path(layout.resolve(layout.backups))

    def plan_backup(self) -> Procedure:
        return self.operations.plan(BackupRequest(HOST), self.monitor.wait_until_healthy().view)

    def make_run(self, plan: Procedure | None = None) -> BackupRun:
        return BackupRun(self, plan or self.plan_backup())

    def run_etcdtui(self, *args: str, child: str = "", **options: Any) -> subprocess.CompletedProcess[str]:
        """Run the command line. ``child``: code that runs before it in the same process."""
        return subprocess.run(
            self.build_argv(*args, child=child),
            env=self.environment,
            cwd=ROOT,
            capture_output=True,
            text=True,
            timeout=PROCEDURE_TIMEOUT,
            check=False,
            **options,
        )

    def build_argv(self, *args: str, child: str = "") -> list[str]:
        code = f"{child}\nimport sys\nfrom etcdtui.cli.main import main\nsys.exit(main(sys.argv[1:]))"
        return [sys.executable, "-c", code, args[0], "--config", str(self.config), *args[1:]]

    def find_backup(self, stamp: str) -> Backup:
        """Return the backup as it is known now, with its copies in all locations."""
        view = self.cluster.refresh_backup_listings(WAIT_TIMEOUT)
        return next(
            b for b in view.known_backups if b.stamp == stamp and b.find_copy(LOCAL_MACHINE) is not None
        )

    def get_local_copy_directory(self, stamp: str) -> Path:
        return self.local_directory / f"{stamp}-{HOST}"

    def assert_identical_copies(self, stamp: str) -> None:
        """Check that host, this machine and store have the same two files and manifest."""
        local_copy, store_copy = self.get_local_copy_directory(stamp), self.store / "lab" / f"{stamp}-{HOST}"
        local_digests = compute_digests(local_copy, stamp)
        assert len(local_digests) == 3
        assert (
            local_digests == compute_digests(self.host_directory, stamp) == compute_digests(store_copy, stamp)
        )
        assert {
            directory.stat().st_mode & 0o777 for directory in (local_copy, store_copy, store_copy.parent)
        } == {0o700}
        _, manifest = manifests.load_manifest(self.get_local_copy_directory(stamp))
        assert manifest.is_good and local_digests[manifest.snapshot.name] == manifest.snapshot.sha256
        assert self.find_backup(stamp).is_verified
        assert not [*self.directory.rglob(f"*{PART_SUFFIX}"), *self.host_directory.rglob(f"*{PART_SUFFIX}")]


@dataclass
class BackupRun:
    """A run that confirms all questions, and skips or stops at failures."""

    backup_lab: BackupLab
    procedure: Procedure
    choice_on_failure: UserChoice = UserChoice.STOP
    events: list[Event] = field(default_factory=list)
    triggers: list[tuple[Callable[[Event], bool], Callable[[], object]]] = field(default_factory=list)
    journal: Journal | None = None  # of another machine

    def __post_init__(self) -> None:
        journal = self.journal or self.backup_lab.journal
        self.engine = Engine(self.procedure, self.backup_lab.cluster, journal, self._emit)

    def __call__(self) -> Finished:
        finished = self.engine.run()
        assert not self.triggers or finished.ending is not Ending.DONE, "something did not happen"
        return finished

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        for matches, action in list(self.triggers):
            if matches(event):
                self.triggers.remove((matches, action))
                action()
        if isinstance(event, StepChanged) and event.choices:
            choice = UserChoice.PROCEED if UserChoice.PROCEED in event.choices else self.choice_on_failure
            self.engine.answer(UserAnswer(choice, "it fails", event.step))

    @property
    def failure_messages(self) -> list[str]:
        changes = (e for e in self.events if isinstance(e, StepChanged))
        return [e.message for e in changes if e.state is StepState.FAILED]

    @property
    def stamp(self) -> str:
        """The time stamp of the backup that this run took."""
        output = next(
            e.get_text("stdout")
            for e in self.backup_lab.journal.read_run(self.procedure.id).entries
            if e.kind == "ended"
        )
        return verify_on_host.parse_stamps(output)[0]


def compute_digests(directory: Path, stamp: str) -> dict[str, str]:
    paths = [path for path in directory.iterdir() if stamp in path.name]
    assert all(path.stat().st_mode & 0o777 == 0o600 for path in paths)
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in paths}


def match_step_state(step: str, state: StepState) -> Callable[[Event], bool]:
    return lambda e: isinstance(e, StepChanged) and (e.step, e.state) == (step, state)
