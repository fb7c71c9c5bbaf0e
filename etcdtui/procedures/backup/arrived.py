"""Verification of a downloaded backup, whether it came from a host or from a store."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.etcd.snapshot.verify_resources import prove_resources
from etcdtui.local_files import Moved, faults
from etcdtui.model.backups.file_names import manifest_name
from etcdtui.model.backups.host_files import BackupSet, FoundFile, join
from etcdtui.model.backups.manifest import Manifest
from etcdtui.model.backups.verification import RESTORED, Check, Outcome, Proof, ResourcesProof
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.engine.procedure import Reporter
from etcdtui.refusals import Refusal

SIGN = {Outcome.OK: "✓", Outcome.FAILED: "✗", Outcome.NOT_APPLICABLE: "·"}


@dataclass(frozen=True, slots=True)
class Arrived:
    """The two files of a backup in a local directory, and the results of verifying them."""

    made: BackupSet
    proof: Proof
    resources: ResourcesProof
    checks: tuple[Check, ...]

    @property
    def manifest_path(self) -> Path:
        return Path(self.made.directory, manifest_name(self.made))

    def reject_if_bad(self) -> CheckResult | None:
        """Return a failed result if any check failed, or None otherwise.

        On failure, a manifest from an earlier verification is moved aside.
        """
        failed = next((check for check in self.checks if not check.ok), None)
        if failed is None:
            return None
        name = self.resources.name if self.proof.good and not self.resources.good else self.proof.name
        advice = f"Do not rely on it. Move {self.made.directory} away and copy it again, or take a new one."
        manifest_note = manifests.refute(self.manifest_path)
        said = f"{name} is NOT good: {failed.sentence} {advice} {manifest_note}"
        return CheckResult(False, said.rstrip(), code=Refusal.BAD_BACKUP)

    def keep(self, manifest: Manifest, known: Iterable[Manifest] = ()) -> Manifest:
        """Merge earlier manifests of the same files into ``manifest``, write it and return it.

        Earlier manifests contribute the local rehearsal, the versions, the time and host of the backup, and
        other copies.
        """
        with manifests.alone_with(self.manifest_path):
            local = None
            with suppress(EtcdTuiError):  # an invalid manifest is ignored
                local = manifests.read(self.manifest_path)
            for earlier in (local, *known):
                if earlier is not None and earlier.snapshot.sha256 == manifest.snapshot.sha256:
                    manifest = _merge(manifest, earlier, rehearsal=earlier is local)
            manifests.replace_with(self.manifest_path, manifest)
        return manifest


def prove_arrived(folder: Path, place: str, digests: Mapping[str, str], report: Reporter) -> Arrived:
    """Verify every byte of the files that were downloaded from ``origin``.

    ``digests`` maps each file name to its expected SHA-256. Raises NotAllowed, LocalFault, Unreadable,
    Cancelled.
    """
    with faults(f"{folder} cannot be read"):
        sets = join(
            FoundFile(place, str(folder), name, (folder / name).stat().st_size, 0.0) for name in digests
        )
    if len(sets) != 1 or sets[0].snapshot is None or sets[0].resources is None:
        raise NotAllowed(f"The backup in {folder} is incomplete.", "Copy it again.", code=Refusal.BAD_BACKUP)
    snapshot, stopped = folder / sets[0].snapshot.name, report.cancelled.is_set
    proof = prove(
        snapshot,
        progress=lambda done, total: report.moved(Moved(f"verification of {snapshot.name}", done, total)),
        cancelled=stopped,
    )
    resources = prove_resources(folder / sets[0].resources.name, cancelled=stopped)
    if {proof.name: proof.sha256, resources.name: resources.sha256} == digests:
        arrival = Check("arrival", Outcome.OK, f"Both SHA-256 digests match the files from {place}.")
    else:
        said = f"A file has changed since it was fetched from {place}: its SHA-256 does not match."
        arrival = Check("arrival", Outcome.FAILED, said)
    checks = (*named_checks(proof, resources), arrival)
    for check in checks:
        report.say(f"{SIGN[check.outcome]} {check.name}: {check.sentence}")
    return Arrived(sets[0], proof, resources, checks)


def named_checks(proof: Proof, resources: ResourcesProof) -> list[Check]:
    """Return the checks of both files. Checks of the resources archive get the prefix "resources"."""
    return [*proof.checks, *(replace(check, name=f"resources {check.name}") for check in resources.checks)]


def _merge(manifest: Manifest, earlier: Manifest, *, rehearsal: bool) -> Manifest:
    """Return ``manifest`` completed with the details from an earlier one.

    With ``keep_rehearsal``, the earlier rehearsal result is kept too. A new verification does not invalidate
    it.
    """
    rehearsed = [check for check in earlier.checks if rehearsal and check.name == RESTORED]
    places = {copy.place for copy in manifest.copies}
    return replace(
        manifest,
        checks=(*(check for check in manifest.checks if not rehearsed or check.name != RESTORED), *rehearsed),
        taken=min(manifest.taken, earlier.taken),
        member=earlier.member or manifest.member,
        host=earlier.host or manifest.host,
        openshift_version=manifest.openshift_version or earlier.openshift_version,
        etcd_version=manifest.etcd_version or earlier.etcd_version,
        copies=(*manifest.copies, *(copy for copy in earlier.copies if copy.place not in places)),
    )
