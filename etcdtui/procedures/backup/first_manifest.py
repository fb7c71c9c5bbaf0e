"""Write the first manifest for a backup that was copied to this machine by other means."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from etcdtui.model.backups.file_names import folder_name, manifest_name
from etcdtui.model.backups.locations import HERE, BackupCopy
from etcdtui.model.backups.manifest import Copy
from etcdtui.model.backups.origin import identify
from etcdtui.model.backups.verification import Check, Outcome, Proof, ResourcesProof
from etcdtui.model.cluster.backup_inventory import identity_of
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.backup.arrived import named_checks


def write_first(view: ClusterView, copy: BackupCopy, proof: Proof, resources: ResourcesProof) -> Check:
    """Write the manifest after a successful verification.

    From then on, the backup counts as verified, or as belonging to another cluster. Return the identity check
    if it failed, and otherwise a check that reports the new manifest. Raises NotAllowed, LocalFault.
    """
    folder, found = Path(copy.set.directory), copy.set
    whose = identify(proof.facts, identity_of(view)).check
    host = next((h.name for h in view.hosts if folder.name == folder_name(found.stamp, h.name)), "")
    at = manifests.moment(view.now)
    manifest = manifests.manifest_of(
        view,
        replace(found, host=host),
        proof,
        resources,
        [*named_checks(proof, resources), whose],
        taken=found.taken or found.finished,
        proven=view.now,
        copies=[Copy(HERE.label, str(folder), at, "sha256 made here")],
        present=view.openshift,
        just_taken=False,
    )
    path = folder / manifest_name(found)
    with manifests.alone_with(path):
        manifests.replace_with(path, manifest)
    if whose.outcome is Outcome.FAILED:
        return whose
    return Check("manifest", Outcome.OK, "A manifest was written, so the backup now counts as verified.")
