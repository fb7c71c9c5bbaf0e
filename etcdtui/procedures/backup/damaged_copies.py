"""Records that a verified copy has been found damaged, so that no later plan relies on it."""

import hashlib
import os
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from etcdtui.local_files import compute_sha256, translate_os_errors
from etcdtui.model.backups.file_names import format_manifest_name
from etcdtui.model.backups.manifest import ManifestFile
from etcdtui.model.backups.manifest_check import MANIFEST_CHECK
from etcdtui.model.backups.verification import Check, CheckOutcome
from etcdtui.procedures.backup import manifests
from etcdtui.procedures.engine.procedure import Reporter, StepContext


def move_changed_files_aside(directory: Path, files: Iterable[ManifestFile], report: Reporter) -> None:
    """Rename local files that are not the verified ones, because a download never overwrites a file."""
    for file in files:
        path = directory / file.name
        if path.is_file() and compute_sha256(path, report.cancelled) != file.sha256:
            report.check_before_change()
            with translate_os_errors(f"{path} cannot be renamed"):
                os.replace(path, f"{path}.refuted")
            report.log(f"{path} is damaged, and was renamed to {path.name}.refuted")


def invalidate_host_copy(
    context: StepContext, report: Reporter, host: str, snapshot_path: str, reason: str
) -> None:
    """Add a failed check to the manifest of a copy on a host, if it has one there.

    Removing the manifest would not do: the original on a host is verified by that of any other copy.
    """
    copies = (copy for listing in context.view().locations for copy in listing.copies.value or ())
    for copy in copies:
        files, manifest = copy.file_set, copy.manifest
        if (
            manifest is None
            or not copy.is_verified
            or not copy.location.is_host
            or copy.location.name != host
        ):
            continue
        if f"{files.directory}/{manifest.snapshot.name}" == snapshot_path:
            checks = (*manifest.checks, Check(MANIFEST_CHECK, CheckOutcome.FAILED, reason))
            raw = manifests.encode_manifest(replace(manifest, checks=checks))
            path, sudo = f"{files.directory}/{format_manifest_name(files)}", context.get_layout(host).sudo
            report.check_before_change()
            manifests.write_to_host(context.runner(host), sudo, path, raw, hashlib.sha256(raw).hexdigest())
