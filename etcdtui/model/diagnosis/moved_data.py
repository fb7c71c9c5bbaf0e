"""Diagnoses a member whose data somebody has moved away, as OpenShift's manual procedures do."""

from __future__ import annotations

import posixpath
import shlex
from dataclasses import replace

from etcdtui.model.cluster.operators.open_items import find_restore_pods
from etcdtui.model.diagnosis.causes import Cause, Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import sanitize


def account_for_moved_data(evidence: Evidence, wiped: Diagnosis) -> Diagnosis | None:
    """Return what takes the place of a diagnosis of deleted data, or None if no moved data was seen."""
    moved, own_host = evidence.host_evidence.moved_data, evidence.probe.own_host
    if not moved:
        return None
    reasons = (*make_rows("Data", f"{moved} holds its database"), *wiped.reasons)
    summary = f"{evidence.name}'s etcd data was moved to {moved}"
    if procedure := _find_superseding_procedure(evidence):
        return replace(wiped, summary=f"{summary} for a {procedure}", reasons=reasons)
    step = "If it is this member's latest data, move it back"
    if moved.endswith("/tmp/etcd/member"):
        step = "Do not reboot its host, which can empty /tmp. If the data is sound, move it back"
    command = ""
    if own_host and own_host.data and evidence.has_data is False:
        directory = sanitize(own_host.data.path, 200)
        commands = (
            ("mkdir", "-pm", "700", directory),
            ("mv", "-T", moved, posixpath.join(directory, "member")),
        )
        command = " && ".join(shlex.join(("sudo", *arguments)) for arguments in commands)
    else:
        step = f"{step}, in place of the empty database that etcd has made"
    return Diagnosis(
        Cause.DATA_MOVED,
        summary,
        reasons,
        step=step,
        command=command,
        log_entries=wiped.log_entries,
        may_need_replacement=True,
    )


def _find_superseding_procedure(evidence: Evidence) -> str:
    """Return the procedure that is too far along for the data to come back, or ""."""
    if find_restore_pods(evidence.view):
        return "restore"  # it would start the old cluster beside the restored one
    # Only the documented replacement puts the manifest there, and with quorum it loses nothing.
    manifests = evidence.host_evidence.moved_manifests or ()
    is_replacement = any(path.endswith("/etcd-backup/etcd-pod.yaml") for path in manifests)
    return "replacement" if is_replacement and evidence.health.quorum.has_majority else ""
