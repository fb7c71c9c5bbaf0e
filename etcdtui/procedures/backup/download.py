"""Download both files of a backup, compare their digests, and then verify every byte.

What was learned from the host is saved next to the files (``DownloadRecord``), so that later steps do not
need the host, which may fail at any time.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.local_files import alone_in, faults, replace_small
from etcdtui.model.backups.host_files import BackupSet
from etcdtui.model.backups.locations import HERE
from etcdtui.model.backups.manifest import Copy
from etcdtui.model.backups.origin import identify
from etcdtui.model.backups.time_taken import OUR_CLOCK, taken_at
from etcdtui.model.backups.verification import (
    behind,
)
from etcdtui.model.cluster.backup_inventory import identity_of
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup import verify_on_host as backup_proof
from etcdtui.procedures.backup.arrived import SIGN, prove_arrived
from etcdtui.procedures.backup.decision import BackupDecision, BackupFolders
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext, pass_with
from etcdtui.refusals import Refusal
from etcdtui.remote.download import Source, fetch
from etcdtui.text import size

NAME = ".arrival.json"
FoldersOf = Callable[[StepContext], BackupFolders]


@dataclass(frozen=True, slots=True)
class Arrival:
    """What was known about a downloaded backup on its host.

    ``taken`` is in epoch seconds on the local clock. ``digests`` maps file names to SHA-256 digests in hex,
    as computed on the host. ``just_taken`` is true if the same run took and downloaded the backup.
    """

    host: str
    directory: str
    stamp: str
    taken: float
    digests: dict[str, str]
    just_taken: bool

    def keep(self, folder: Path) -> None:
        """Write the record into ``directory``. Raises LocalFault."""
        replace_small(folder / NAME, json.dumps(asdict(self)).encode())

    @classmethod
    def of(cls, folder: Path) -> Arrival | None:
        """Read the record in ``directory``, or return None if there is no valid one. Raises LocalFault."""
        path = folder / NAME
        if not path.exists():
            return None
        with faults(f"{path} cannot be read"):
            raw = path.read_bytes()
        try:
            return cls(**json.loads(raw))
        except (ValueError, TypeError):
            return None


@deferred
def folders_of(world: StepContext, decided: BackupDecision) -> BackupFolders:
    """Return the paths of this run's backup. The host is queried only if it has not been downloaded yet."""
    stamps = (decided.stamp,) if decided.stamp else backup_proof.stamps_in(world.output_of("take"))
    for stamp in stamps:
        homes = BackupFolders.of(world.backup_locations, stamp, decided.host)
        if Arrival.of(homes.folder) is not None:
            return homes
    return BackupFolders.of(world.backup_locations, decided.made(world).stamp, decided.host)


@deferred_work
def download_files(world: StepContext, report: Reporter, decided: BackupDecision) -> CheckResult:
    """Download both files, hashing them in transit, and compare the digests with the host's."""
    made, runner, sudo = decided.made(world), world.runner(decided.host), decided.layout.sudo
    homes = BackupFolders.of(world.backup_locations, made.stamp, decided.host)
    paths = {file.name: f"{made.directory}/{file.name}" for file in made.files}
    fetched = fetch(
        runner,
        [Source(paths[file.name], file.size) for file in made.files],
        homes.folder,
        sudo=sudo,
        progress=report.moved,
        cancelled=report.cancelled,
    )
    for file in fetched:
        report.say(f"{file.path.name}  {size(file.size)}  sha256 {file.sha256}")
    digests = {file.path.name: file.sha256 for file in fetched}
    taken = _taken(world.view(), made, just_taken=not decided.stamp)
    Arrival(made.host, made.directory, made.stamp, taken, digests, not decided.stamp).keep(homes.folder)
    total = size(sum(file.size for file in fetched))
    return CheckResult(True, f"Both files ({total}) are in {homes.folder}, and their SHA-256 digests match.")


@deferred_work
def prove_here(world: StepContext, report: Reporter, homes_of: FoldersOf) -> CheckResult:
    """Verify every byte of both files and write the result into the manifest beside them."""
    folder = homes_of(world).folder
    arrival = Arrival.of(folder)
    if arrival is None:
        raise NotAllowed(
            f"etcdtui has not downloaded a backup to {folder}.",
            "Copy it from the cluster again.",
            code=Refusal.NO_BACKUP,
        )
    with alone_in(folder):
        return _prove(world, report, folder, arrival)


def _prove(world: StepContext, report: Reporter, folder: Path, arrival: Arrival) -> CheckResult:
    came = prove_arrived(folder, arrival.host, arrival.digests, report)
    if rejected := came.reject_if_bad():
        return rejected
    proof, view, now = came.proof, world.view(), world.now()
    assert proof.facts is not None
    # A cluster ID that is only cached must not invalidate a backup that was just taken from this cluster.
    present = ClusterVersion() if view.openshift_remembered and arrival.just_taken else view.openshift
    whose = identify(proof.facts, replace(identity_of(view), openshift=present))
    report.say(f"{SIGN[whose.check.outcome]} {whose.check.name}: {whose.sentence}")
    refused = CheckResult(
        False, f"{proof.name} must not be restored here. {whose.sentence}", code=Refusal.OTHER_CLUSTER
    )
    if whose.foreign and not proof.facts.openshift.other_than(present):
        return refused  # write no manifest, because it could not name the other cluster
    copies = (
        Copy(arrival.host, arrival.directory, manifests.moment(now), "sha256 made there"),
        Copy(HERE.label, str(folder), manifests.moment(now), "sha256 made here"),
    )
    manifest = manifests.manifest_of(
        view,
        came.made,
        proof,
        came.resources,
        [*came.checks, whose.check],
        taken=arrival.taken,
        proven=now,
        copies=copies,
        present=present,
        just_taken=arrival.just_taken,
    )
    known_manifests = [c.manifest for b in view.known_backups for c in b.copies if c.manifest]
    manifest = came.keep(manifest, known_manifests)
    if whose.foreign:
        return refused
    if not manifest.good:
        return CheckResult(
            False, f"{proof.name} is intact, but {manifests.NOT_RESTORED}", code=Refusal.BAD_BACKUP
        )
    said = [proof.verdict, came.resources.verdict]
    warnings: list[str] = []
    if live := [e.status.value.revision for e in view.endpoints if e.status.value is not None]:
        comparison = behind(proof.facts.last_revision, max(live))
        if proof.facts.last_revision > max(live):
            warnings.append(comparison)
        else:
            said.append(comparison)
    if whose.foreign is None:
        warnings.append(f"{whose.sentence} A restore will ask you to type a confirmation.")
    return pass_with(" ".join(said), *warnings)


def _taken(view: ClusterView, made: BackupSet, *, just_taken: bool) -> float:
    """Return the time at which the snapshot was written, on the local clock."""
    facts = next((h.facts.value for h in view.hosts if h.name == made.host), None)
    offset = facts.clock_offset if facts else None
    written = (made.snapshot.modified if made.snapshot else made.finished) - (offset or 0.0)
    found = None if just_taken else taken_at(made.stamp, written, facts.clock if facts else OUR_CLOCK)
    return found.at if found else written
