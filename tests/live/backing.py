"""A monitored lab with backups in all locations, faults, automatic answers, and the command line."""

from __future__ import annotations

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
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.stores.directory import DirectorySettings
from tests.live.labs import Lab
from tests.live.watched import Watched
from tests.waiting import GIVE_UP

ROOT = Path(__file__).parents[2]
HOST = "masternode2"

# Replaces the hosts' sudo: can simulate a full disk, and stall a snapshot's transfer at an offset. Every
# attempt stalls there until the test lifts it, so an attempt that is lost does not use the fault up.
FAULTY = """#!/bin/sh
case "$3,$6,$7" in
  sh,send-file,*.db)
    if at=$(cat {folder}/drop 2>/dev/null); then
      "$@" | head -c $((at - $8 * 1048576))
      exec sleep 60
    fi ;;
  */cluster-backup.sh,*)
    if [ -e {folder}/full ]; then ulimit -f 8000; fi ;;
esac
exec "$@"
"""

STORE = "outside"


class Ground:
    """A monitored lab with its faults and locations. ``stores``: configuration of additional stores."""

    def __init__(self, lab: Lab, folder: Path, stores: str = "") -> None:
        self.lab, self.folder = lab, folder
        faulty = folder / "faulty"
        faulty.write_text(FAULTY.format(folder=folder))
        faulty.chmod(0o755)
        self.config = folder / "clusters.toml"
        told = lab.config.read_text().replace(
            "[clusters.lab.backups]\n", "[clusters.lab.backups]\nkeep = {last = 1}\n"
        )
        sudo = f'[clusters.lab.layout]\nsudo = ["{faulty}", "sudo", "-n"]\n'
        self.config.write_text(f"{told}{sudo}{stores}")
        self.environment = {**os.environ, "XDG_STATE_HOME": str(folder / "state")}
        self.state = folder / "state" / "etcdtui"
        found = clusters.load_config(self.config).get_cluster(None)
        self.here = found.backups.directory
        place = found.stores[0].settings
        assert isinstance(place, DirectorySettings)
        self.store = place.path
        self.cluster = Cluster(found, self.state)
        self.cluster.start()
        self.watch = Watched(lab, self.cluster, self.state)
        self.journal = Journal(self.state / "journal")
        self.operations = Operations(self.cluster, self.state)

    @property
    def on_host(self) -> Path:
        layout = self.cluster.get_layout(HOST)
        return Path(layout.resolve(layout.backups))

    def plan(self) -> Procedure:
        return self.operations.plan(BackupRequest(HOST), self.watch.healthy().view)

    def take(self, made: Procedure | None = None) -> Take:
        return Take(self, made or self.plan())

    def etcdtui(self, *words: str, child: str = "", **more: Any) -> subprocess.CompletedProcess[str]:
        """Run the command line. ``child``: code that runs before it in the same process."""
        return subprocess.run(
            self.words(*words, child=child),
            env=self.environment,
            cwd=ROOT,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
            **more,
        )

    def words(self, *words: str, child: str = "") -> list[str]:
        code = f"{child}\nimport sys\nfrom etcdtui.cli.main import main\nsys.exit(main(sys.argv[1:]))"
        return [sys.executable, "-c", code, words[0], "--config", str(self.config), *words[1:]]

    def backup(self, stamp: str) -> Backup:
        """Return the backup as it is known now, with its copies in all locations."""
        view = self.cluster.refresh_backup_listings(GIVE_UP)
        return next(
            b for b in view.known_backups if b.stamp == stamp and b.find_copy(LOCAL_MACHINE) is not None
        )

    def kept(self, stamp: str) -> Path:
        return self.here / f"{stamp}-{HOST}"

    def whole(self, stamp: str) -> None:
        """Check that host, this machine and store have the same two files and manifest."""
        kept, stored = self.kept(stamp), self.store / "lab" / f"{stamp}-{HOST}"
        here = digests(kept, stamp)
        assert len(here) == 3
        assert here == digests(self.on_host, stamp) == digests(stored, stamp)
        assert {folder.stat().st_mode & 0o777 for folder in (kept, stored, stored.parent)} == {0o700}
        _, manifest = manifests.load_manifest(self.kept(stamp))
        assert manifest.is_good and here[manifest.snapshot.name] == manifest.snapshot.sha256
        assert self.backup(stamp).is_verified
        assert not [*self.folder.rglob(f"*{PART_SUFFIX}"), *self.on_host.rglob(f"*{PART_SUFFIX}")]


@dataclass
class Take:
    """A run that confirms all questions, and skips or stops at failures."""

    ground: Ground
    procedure: Procedure
    stuck: UserChoice = UserChoice.STOP
    events: list[Event] = field(default_factory=list)
    when: list[tuple[Callable[[Event], bool], Callable[[], object]]] = field(default_factory=list)
    journal: Journal | None = None  # of another machine

    def __post_init__(self) -> None:
        journal = self.journal or self.ground.journal
        self.engine = Engine(self.procedure, self.ground.cluster, journal, self._emit)

    def __call__(self) -> Finished:
        finished = self.engine.run()
        assert not self.when or finished.ending is not Ending.DONE, "something did not happen"
        return finished

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        for happens, act in list(self.when):
            if happens(event):
                self.when.remove((happens, act))
                act()
        if isinstance(event, StepChanged) and event.choices:
            choice = UserChoice.PROCEED if UserChoice.PROCEED in event.choices else self.stuck
            self.engine.answer(UserAnswer(choice, "it fails", event.step))

    @property
    def failed(self) -> list[str]:
        found = (e for e in self.events if isinstance(e, StepChanged))
        return [e.message for e in found if e.state is StepState.FAILED]

    @property
    def stamp(self) -> str:
        """The time stamp of the backup that this run took."""
        said = next(
            e.get_text("stdout")
            for e in self.ground.journal.read_run(self.procedure.id).entries
            if e.kind == "ended"
        )
        return verify_on_host.parse_stamps(said)[0]


def digests(folder: Path, stamp: str) -> dict[str, str]:
    found = [path for path in folder.iterdir() if stamp in path.name]
    assert all(path.stat().st_mode & 0o777 == 0o600 for path in found)
    return {path.name: hashlib.sha256(path.read_bytes()).hexdigest() for path in found}


def at(step: str, state: StepState) -> Callable[[Event], bool]:
    return lambda e: isinstance(e, StepChanged) and (e.step, e.state) == (step, state)
