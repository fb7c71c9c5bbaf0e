"""A cluster view that is ready for node maintenance, with stable operators and a recent verified backup."""

from collections.abc import Iterable
from datetime import UTC, datetime

from etcdtui.model.backups.host_files import ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import LOCAL_MACHINE, BackupCopy, Location, LocationView
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.restart_rules import RESTARTING_OPERATORS
from etcdtui.model.sources.failures import SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import NOW, make_api_reading, make_healthy_view, make_member

OPERATORS = (*RESTARTING_OPERATORS, "dns")


def make_verified_copy(age_hours: float = 2.0, location: Location = LOCAL_MACHINE) -> BackupCopy:
    taken_at = datetime.fromtimestamp(NOW - age_hours * 3600, UTC)
    stamp = taken_at.strftime("%Y-%m-%d_%H%M%S")
    names = (f"snapshot_{stamp}.db", f"static_kuberesources_{stamp}.tar.gz")
    (file_set,) = group_files_into_sets(
        ListedFile(location.name, "/b", name, 512 + 32, NOW) for name in names
    )
    files = [ManifestFile(name, 512 + 32, "ab" * 32) for name in names]
    manifest = Manifest(
        "1",
        taken_at,
        taken_at,
        *files,
        "prod",
        (make_member(1),),
        900,
        1,
        1,
        1,
        (Check("all", CheckOutcome.OK, "Good."),),
    )
    return BackupCopy(location, file_set, manifest)


def make_location_view(
    *copies: BackupCopy, location: Location = LOCAL_MACHINE, problem: SourceFailure | None = None
) -> LocationView:
    return LocationView(location, Reading(copies, NOW - 3, problem))


def list_messages(obstacles: Iterable[Obstacle]) -> tuple[str, ...]:
    return tuple(obstacle.message for obstacle in obstacles)


def make_operators(*progressing: str) -> tuple[OperatorFacts, ...]:
    return tuple(OperatorFacts(name, True, name in progressing, False) for name in OPERATORS)


def make_maintenance_ready_view(**changes: object) -> ClusterView:
    base = {
        "api": make_api_reading(operators=make_operators()),
        "locations": (make_location_view(make_verified_copy()),),
    }
    return make_healthy_view(**(base | changes))
