"""Builders for the backups, host reports, surveys and plans of a restore."""

from __future__ import annotations

import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import etcdtui.lab
from etcdtui.model.advice.surviving_data import DataPosition, Survivor
from etcdtui.model.backups.host_files import BackupSet, ListedFile
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.restore import plan as restore
from etcdtui.procedures.restore.decision import RestoreDecision
from etcdtui.procedures.restore.survey import Survey
from tests.views import NAMES, NOW, gone, healthy, leaderless, member

FILES = Path(etcdtui.lab.__file__).parent / "files"
SCRIPT = (FILES / "cluster-restore.sh").read_text()
TOOLS = (FILES / "etcd-common-tools").read_text().replace("@ROOT@", "")
GIB = 1 << 30


def stamp_of(taken: float) -> str:
    return time.strftime("%Y-%m-%d_%H%M%S", time.localtime(taken))


def placed(
    place: Location = LOCAL_MACHINE,
    *,
    ago: float = 7200,
    good: bool = True,
    manifest: bool = True,
    only: int = 2,
    name: str = "prod",
    members: tuple[Member, ...] = tuple(member(n) for n in (1, 2, 3)),
    version: str = "4.16.3",
    revision: int = 800,
    dirty: bool = False,
) -> BackupCopy:
    taken = NOW - ago
    stamp, mark = stamp_of(taken), "__POSSIBLY_DIRTY__" if dirty else ""
    files = (
        ListedFile(place.name, "/b", f"snapshot_{stamp}{mark}.db", 4096 * 25 + 32, taken),
        ListedFile(place.name, "/b", f"static_kuberesources_{stamp}{mark}.tar.gz", 900, taken),
    )
    told = Manifest(
        "1",
        datetime.fromtimestamp(taken, UTC),
        datetime.fromtimestamp(taken, UTC),
        ManifestFile(files[0].name, files[0].size, "ab" * 32),
        ManifestFile(files[1].name, files[1].size, "cd" * 32),
        name,
        members,
        revision,
        700,
        1,
        1,
        (Check("all", CheckOutcome.OK if good else CheckOutcome.FAILED, "So."),),
        openshift_version=version,
        host="masternode2",
    )
    found = BackupSet(place.name, "/b", stamp, files[:only], dirty)
    return BackupCopy(place, found, told if manifest else None)


def report(number: int, **changes: object) -> HostReport:
    base = HostReport(
        hostname=f"masternode{number}",
        script=SCRIPT,
        tools=TOOLS,
        related_files=frozenset(),
        disks={name: (50 * GIB, "/dev/sda4") for name in ("data", "parent", "folder")},
        data_size=GIB,
        entries=("member",),
        certificates={"peer": "valid", "serving": "valid"},
        has_crictl=True,
    )
    return replace(base, **changes)  # type: ignore[arg-type]


def survivors(*revisions: int, running: frozenset[int] = frozenset({1, 2, 3})) -> tuple[Survivor, ...]:
    return tuple(
        Survivor(name, name, number in running, DataPosition(r + 100, r, 7), NOW - 30)
        for number, (name, r) in enumerate(zip(NAMES, revisions, strict=True), 1)
    )


def looked(
    *sets: BackupCopy,
    view: ClusterView | None = None,
    reports: dict[int, HostReport | str] | None = None,
    found: tuple[Survivor, ...] | None = None,
) -> Survey:
    kinds: dict[Location, list[BackupCopy]] = {}
    for one in sets:
        kinds.setdefault(one.location, []).append(one)
    places = tuple(LocationView(place, Reading(tuple(there), NOW)) for place, there in kinds.items())
    base = view or lost()
    seen = replace(base, locations=places)
    told = {f"masternode{n}": (reports or {}).get(n, report(n)) for n in (1, 2, 3)}
    return Survey(seen, found or survivors(900, 900, 900), told)


def lost(**changes: object) -> ClusterView:
    return healthy(endpoints=(gone(1), gone(2), leaderless(3)), **changes)


def plan(seen: Survey, **wanted: str) -> Procedure:
    return restore.plan_restore(
        seen,
        lambda name: Layout(),
        procedure_id="restore-1",
        stamp="20260921-143000",
        **wanted,  # type: ignore[arg-type]
    )


def decided(seen: Survey, **wanted: str) -> RestoreDecision:
    return plan(seen, **wanted).decision


def keys(made: Procedure) -> list[str]:
    return [step.key for step in made.steps]


def step_of(made: Procedure, key: str) -> Step:
    return made.get_step(key)
