"""Download and verification of a backup: both files with digests, then every byte.

The facts from the host are saved beside the files (``Arrival``), so that later steps do not
need the host, which may fail next.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.etcd.snapshot.verify_resources import prove_resources
from etcdtui.local_files import Moved, alone_in, faults, replace_small
from etcdtui.model.backups.file_names import manifest_name
from etcdtui.model.backups.host_files import BackupSet, FoundFile, join
from etcdtui.model.backups.locations import HERE
from etcdtui.model.backups.manifest import Copy, Manifest
from etcdtui.model.backups.time_taken import OUR_CLOCK, taken_at
from etcdtui.model.backups.verification import (
    IDENTITY,
    Check,
    Outcome,
    Proof,
    ResourcesProof,
    behind,
    same_cluster,
)
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.cluster_version import ClusterVersion
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup import verify_on_host as backup_proof
from etcdtui.procedures.backup.decision import BackupDecision, BackupFolders
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import Reporter, StepContext
from etcdtui.remote.download import Source, fetch
from etcdtui.text import size

NAME = ".arrival.json"
SIGN = {Outcome.OK: "✓", Outcome.FAILED: "✗", Outcome.NOT_APPLICABLE: "·"}
FoldersOf = Callable[[StepContext], BackupFolders]


@dataclass(frozen=True, slots=True)
class Arrival:
    """Facts about a downloaded backup on its host. ``taken`` is epoch seconds by our clock.

    ``digests`` (name -> SHA-256 in hex) were computed on the host.
    ``just_taken``: by the run that downloaded it.
    """

    host: str
    directory: str
    stamp: str
    taken: float
    digests: dict[str, str]
    just_taken: bool

    def keep(self, folder: Path) -> None:
        """Raises LocalFault."""
        replace_small(folder / NAME, json.dumps(asdict(self)).encode())

    @classmethod
    def of(cls, folder: Path) -> Arrival | None:
        """None if ``folder`` has no download of ours. Raises LocalFault."""
        path = folder / NAME
        if not path.exists():
            return None
        with faults(f"{path} cannot be read"):
            raw = path.read_bytes()
        try:
            return cls(**json.loads(raw))
        except (ValueError, TypeError):
            return None

    def files(self, folder: Path) -> BackupSet:
        """The two files in ``folder``. Raises NotAllowed, LocalFault."""
        with faults(f"{folder} cannot be read"):
            found = [
                FoundFile(self.host, self.directory, name, (folder / name).stat().st_size, self.taken)
                for name in self.digests
            ]
        sets = join(found)
        if len(sets) != 1 or not sets[0].complete:
            raise NotAllowed(f"The backup in {folder} is incomplete.", "Copy it from the cluster again.")
        return sets[0]


@deferred
def folders_of(world: StepContext, decided: BackupDecision) -> BackupFolders:
    """Locations of this run's backup; the host is queried only before the download."""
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
    return CheckResult(True, f"Both files ({total}) are in {homes.folder}, SHA-256 compared.")


@deferred_work
def prove_here(world: StepContext, report: Reporter, homes_of: FoldersOf) -> CheckResult:
    """Verify every byte of both files and write the result into the manifest beside them."""
    folder = homes_of(world).folder
    arrival = Arrival.of(folder)
    if arrival is None:
        raise NotAllowed(f"Nothing was brought to {folder} by etcdtui.", "Bring it off the cluster again.")
    with alone_in(folder):
        return _prove(world, report, folder, arrival)


def _prove(world: StepContext, report: Reporter, folder: Path, arrival: Arrival) -> CheckResult:
    made = arrival.files(folder)
    proof, resources = prove_files(made, folder, report)
    view = world.view()
    # A merely remembered cluster ID does not invalidate a backup that was taken here a moment ago.
    doubtful = view.openshift_remembered and arrival.just_taken
    present = ClusterVersion() if doubtful else view.openshift
    checks = [
        *named_checks(proof, resources),
        _arrived(arrival, proof, resources),
        whose := identity(view, proof, present),
    ]
    for check in checks:
        report.say(f"{SIGN[check.outcome]} {check.name}: {check.sentence}")
    # It may have been verified here earlier.
    for bad in (proof, resources):
        if not bad.good:
            aside = manifests.refute(folder / manifest_name(made))
            return CheckResult(False, f"{bad.verdict} Do not rely on it, take another one. {aside}".rstrip())
    short = next((check for check in checks if not check.ok and not check.whose_unknown), None)
    other = proof.facts is not None and proof.facts.openshift.other_than(present)
    if short is not None and not (other and short is whose):
        aside = manifests.refute(folder / manifest_name(made)) if short is not whose else ""
        return CheckResult(False, f"{proof.name} is NOT good: {short.sentence} {aside}".rstrip())
    now = world.now()
    copies = (
        Copy(arrival.host, arrival.directory, manifests.moment(now), "sha256 made there"),
        Copy(HERE.label, str(folder), manifests.moment(now), "sha256 made here"),
    )
    manifest = manifests.manifest_of(
        view,
        made,
        proof,
        resources,
        checks,
        taken=arrival.taken,
        proven=now,
        copies=copies,
        present=present,
        just_taken=arrival.just_taken,
    )
    with manifests.alone_with(folder / manifest_name(made)):
        manifest = _with_earlier(manifest, view, folder)
        manifests.keep(folder, made, manifest)
    if other:
        return CheckResult(False, f"{proof.name} is not to be restored here. {whose.sentence}")
    if not manifest.good:
        return CheckResult(False, f"{proof.name} is whole, but {manifests.NOT_RESTORED}")
    said = [proof.verdict, resources.verdict, _behind(view, proof)]
    if whose.whose_unknown:
        said.append(f"{whose.sentence} A restore asks to type that you accept it.")
    return CheckResult(True, " ".join(word for word in said if word))


def prove_files(made: BackupSet, folder: Path, report: Reporter) -> tuple[Proof, ResourcesProof]:
    """Verify the two files of ``made`` in ``folder``. Raises Unreadable and Cancelled."""
    snapshot, resources = made.snapshot, made.resources
    assert snapshot is not None and resources is not None
    proof = prove(
        folder / snapshot.name,
        progress=lambda done, total: report.moved(Moved(f"the proof of {snapshot.name}", done, total)),
        cancelled=report.cancelled.is_set,
    )
    return proof, prove_resources(folder / resources.name, cancelled=report.cancelled.is_set)


def _with_earlier(manifest: Manifest, view: ClusterView, folder: Path) -> Manifest:
    """Merge facts from earlier manifests of the same files: versions, time and host of the backup, other
    copies, and the local rehearsal result."""
    known: list[Manifest] = []
    with suppress(EtcdTuiError):  # there is none yet, or it is invalid
        known.append(manifests.kept(folder)[1])
        manifest = manifests.remembering(manifest, known[0])
    known += (copy.manifest for b in view.known_backups for copy in b.copies if copy.manifest is not None)
    for earlier in known:
        if earlier.snapshot.sha256 != manifest.snapshot.sha256:
            continue
        places = {copy.place for copy in manifest.copies}
        manifest = replace(
            manifest,
            taken=min(manifest.taken, earlier.taken),
            member=earlier.member or manifest.member,
            host=earlier.host or manifest.host,
            openshift_version=manifest.openshift_version or earlier.openshift_version,
            etcd_version=manifest.etcd_version or earlier.etcd_version,
            copies=(*manifest.copies, *(copy for copy in earlier.copies if copy.place not in places)),
        )
    return manifest


def named_checks(proof: Proof, resources: ResourcesProof) -> list[Check]:
    """The checks of both files, with a prefix for those of the second."""
    return [*proof.checks, *(replace(check, name=f"resources {check.name}") for check in resources.checks)]


def _arrived(arrival: Arrival, proof: Proof, resources: ResourcesProof) -> Check:
    """Whether the files are unchanged since the download."""
    made = {proof.name: proof.sha256, resources.name: resources.sha256}
    if made == arrival.digests:
        return Check(
            "arrival", Outcome.OK, f"Both SHA-256 are those of the files that came from {arrival.host}."
        )
    said = f"A file is not the one that was fetched from {arrival.host}: its SHA-256 is another."
    return Check("arrival", Outcome.FAILED, said)


def identity(view: ClusterView, proof: Proof, present: ClusterVersion) -> Check:
    """Whether it is a backup of this cluster, as far as both tell."""
    members = view.members.value.members if view.members.value else ()
    found = same_cluster(proof, members, present)
    if found.same is None:
        return Check(IDENTITY, Outcome.NOT_APPLICABLE, found.sentence)
    return Check(IDENTITY, Outcome.OK if found.same else Outcome.FAILED, found.sentence)


def _behind(view: ClusterView, proof: Proof) -> str:
    live = [e.status.value.revision for e in view.endpoints if e.status.value is not None]
    return behind(proof, max(live)) if live else ""


def _taken(view: ClusterView, made: BackupSet, *, just_taken: bool) -> float:
    """When the snapshot was written, by our clock."""
    facts = next((h.facts.value for h in view.hosts if h.name == made.host), None)
    offset = facts.clock_offset if facts else None
    written = (made.snapshot.modified if made.snapshot else made.finished) - (offset or 0.0)
    found = None if just_taken else taken_at(made.stamp, written, facts.clock if facts else OUR_CLOCK)
    return found.at if found else written
