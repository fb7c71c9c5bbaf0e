"""A cluster view that is ready for node maintenance, with stable operators and a recent verified backup."""

from __future__ import annotations

from datetime import UTC, datetime

from etcdtui.model.advice import node_maintenance
from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.problems import Problem
from etcdtui.model.sources.readings import Reading
from tests.views import NOW, api, healthy, member

OPERATORS = (*node_maintenance.CONTROL_PLANE_OPERATORS, node_maintenance.MACHINE_CONFIG_OPERATOR, "dns")


def placed(hours: float = 2.0, place: Location = LOCAL_MACHINE) -> BackupCopy:
    taken = datetime.fromtimestamp(NOW - hours * 3600, UTC)
    stamp = taken.strftime("%Y-%m-%d_%H%M%S")
    names = (f"snapshot_{stamp}.db", f"static_kuberesources_{stamp}.tar.gz")
    (found,) = group_files_into_sets(ListedFile(place.label, "/b", name, 512 + 32, NOW) for name in names)
    files = [ManifestFile(name, 512 + 32, "ab" * 32) for name in names]
    told = Manifest(
        "1",
        taken,
        taken,
        *files,
        "prod",
        (member(1),),
        900,
        1,
        1,
        1,
        (Check("all", CheckOutcome.OK, "Good."),),
    )
    return BackupCopy(place, found, told)


def place(*sets: BackupCopy, where: Location = LOCAL_MACHINE, problem: Problem | None = None) -> LocationView:
    return LocationView(where, Reading(sets, NOW - 3, problem))


def operators(*progressing: str) -> tuple[OperatorFacts, ...]:
    return tuple(OperatorFacts(name, True, name in progressing, False) for name in OPERATORS)


def good(**changes: object) -> ClusterView:
    base = {"api": api(operators=operators()), "locations": (place(placed()),)}
    return healthy(**(base | changes))
