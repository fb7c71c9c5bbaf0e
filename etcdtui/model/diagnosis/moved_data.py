"""Diagnoses a member whose data somebody has moved away, as OpenShift's manual procedures do.

A printed command may be run much later, so it first tests that the host is still as it was seen.
"""

import shlex
from dataclasses import replace

from etcdtui.model.cluster.member_state import MemberHealth
from etcdtui.model.cluster.operators.open_items import find_restore_pods
from etcdtui.model.cluster.probes.host_evidence import OLD_MEMBER_DATA_PATH, TMP_DATA_PATH
from etcdtui.model.cluster.view import HOST_MAX_AGE_SECONDS
from etcdtui.model.diagnosis.causes import Cause, Diagnosis
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import join_with_and, sanitize

MAX_NEW_DATABASE_BYTES = 2**20  # In an empty directory, etcd creates a database far smaller than this.
_RETURNING_DATA_NAME = "member.returning"  # is found as moved data if it stays behind
_REQUIRE_NO_ETCD_COMMAND = """running=$(sudo crictl ps -q --name '^etcd$') && test -z "$running\""""
_UNUSED_DATA_NAME = "restore-unused"  # also shows that the host has gone back to its earlier data


def account_for_moved_data(evidence: Evidence, wiped: Diagnosis) -> Diagnosis | None:
    """Return what takes the place of a diagnosis of deleted data, or None if no moved data was seen."""
    moved, own_host = evidence.host_evidence.moved_data, evidence.probe.own_host
    data = own_host.data if own_host else None
    if not moved or (data and (data.database_size or 0) > MAX_NEW_DATABASE_BYTES):
        return None
    reasons = (*make_rows("Data", f"{moved} holds its database"), *wiped.reasons)
    if own_host is None or data is None:
        return replace(wiped, reasons=reasons)  # it may be a mere copy
    summary = f"{evidence.name}'s etcd data was moved to {moved}"
    if procedure := _find_superseding_procedure(evidence):
        return replace(wiped, summary=f"{summary} for a {procedure}", reasons=reasons)
    check = _advise_on_unread_hosts(evidence)
    step = f"{check}If it is this member's latest data, move it back"
    if moved.endswith(TMP_DATA_PATH):
        step = f"Do not reboot its host, which can empty /tmp. {check}If the data is sound, move it back"
    command = ""
    if evidence.has_data:
        step = f"{step}, in place of the empty database that etcd has made"
    else:
        directory = sanitize(data.path, 200)
        absent = [own_host.manifest_path] if evidence.lacks_manifest else []
        command = _join_commands(
            *(("test", "!", "-e", path) for path in (*absent, f"{directory}/member/snap/db")),  # no etcd runs
            ("mkdir", "-pm", "700", directory),
            *_list_return_commands(moved, directory),
        )
    return Diagnosis(
        Cause.DATA_MOVED,
        summary,
        reasons,
        step=step,
        command=command,
        log_entries=wiped.log_entries,
        may_need_replacement=True,
    )


def diagnose_data_restored_by_hand(evidence: Evidence) -> Diagnosis | None:
    """Detect a restore with etcdctl that has replaced the member's data, but has not reached quorum.

    Going on would lose writes and lower the revision, while the earlier data is still there.
    """
    moved, own_host = evidence.host_evidence.moved_data, evidence.probe.own_host
    if not (moved.endswith(OLD_MEMBER_DATA_PATH) and own_host and own_host.data and evidence.has_data):
        return None
    voters = [row for row in evidence.health.members if row.is_voting]
    if voters and not any(_UNUSED_DATA_NAME in _list_leftovers(row) for row in voters):
        return None  # they run on the restored data
    probes = evidence.view.probes.values() if own_host.has_manifest else (evidence.probe,)
    paths = (
        path for probe in probes if probe.host_evidence for path in probe.host_evidence.moved_manifests or ()
    )
    manifest = next((path for path in paths if path.endswith("/manifests-backup/etcd-pod.yaml")), "")
    if not manifest:
        return None
    summary = f"an unfinished restore by hand has replaced {evidence.name}'s data"
    reasons = make_rows("Data", f"{moved} holds its earlier database")
    choice = "Finish that restore if you mean to lose the writes since its backup. To keep them,"
    choice = _advise_on_unread_hosts(evidence) + choice
    if own_host.has_manifest:
        # Going back takes the earlier data from there, and finishing takes the other manifests.
        unfinished = (moved, *(evidence.host_evidence.moved_manifests or ())[:1])
        command = _join_commands(
            *(("test", "-e", path) for path in unfinished), ("mv", "-n", own_host.manifest_path, manifest)
        )
        return Diagnosis(
            Cause.RESTORE_BY_HAND, summary, reasons, step=f"{choice} stop its etcd", command=command
        )
    directory = sanitize(own_host.data.path, 200)
    tests = _join_commands(("test", "!", "-e", own_host.manifest_path), ("test", "-e", moved))
    moves = _join_commands(
        ("mv", "-T", f"{directory}/member", f"{directory}/{_UNUSED_DATA_NAME}"),
        *_list_return_commands(moved, directory),
    )
    command = f"{tests} && {_REQUIRE_NO_ETCD_COMMAND} && {moves}"
    return Diagnosis(
        Cause.DATA_MOVED, summary, reasons, step=f"{choice} move its earlier data back", command=command
    )


def _list_return_commands(moved: str, directory: str) -> list[tuple[str, ...]]:
    """From another file system, mv copies, and etcd must not start on half of its data."""
    member, returning = f"{directory}/member", f"{directory}/{_RETURNING_DATA_NAME}"
    if moved.startswith(f"{directory}/"):
        return [("mv", "-T", moved, member)]
    return [("mv", "-T", moved, returning), ("mv", "-T", returning, member)]


def _advise_on_unread_hosts(evidence: Evidence) -> str:
    """Return the sentences to put first if a restored cluster may be running unseen, or ""."""
    view = evidence.view
    if evidence.health.quorum.has_majority:
        return ""
    unread = [
        sanitize(host.name, 100)
        for host in view.hosts
        if host.name != evidence.host_name and host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS) is None
    ]
    if not unread:
        return ""
    return (
        f"First check {join_with_and(unread)}, which could not be read. If a restore has run there, finish "
        "it instead. Go on only if none has, or if what you cannot check is powered off for good. "
    )


def _join_commands(*commands: tuple[str, ...]) -> str:
    return " && ".join(shlex.join(("sudo", *arguments)) for arguments in commands)


def _find_superseding_procedure(evidence: Evidence) -> str:
    """Return the procedure that is too far along for the data to come back, or ""."""
    if find_restore_pods(evidence.view):
        return "restore"  # it would start the old cluster beside the restored one
    if not evidence.health.quorum.has_majority:
        return ""
    waiting = [
        row
        for row in evidence.health.members
        if any(name.startswith("restore-") for name in _list_leftovers(row))
    ]
    if evidence.row in waiting and not any(row.is_voting for row in waiting):
        return "restore"  # with etcdctl, and the other members already run from its data
    # Only the documented replacement puts the manifest there, and with quorum it loses nothing.
    manifests = evidence.host_evidence.moved_manifests or ()
    is_replacement = any(path.endswith("/etcd-backup/etcd-pod.yaml") for path in manifests)
    return "replacement" if is_replacement else ""


def _list_leftovers(row: MemberHealth) -> tuple[str, ...]:
    facts = row.host.facts.value if row.host else None
    return facts.leftover_files if facts else ()
