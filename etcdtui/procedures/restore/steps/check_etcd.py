"""Checks, on the recovery host, that the restored etcd responds, is the only member, and has the backup's
keys.

A restore that raises the revision compacts all earlier ones. The keys are then read at the raised revision.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcdtui.errors import Unreachable
from etcdtui.etcd import json_fields
from etcdtui.etcd.commands import (
    ClientAccess,
    make_etcdctl_command,
)
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.backups.revision_bump import DEFAULT_REVISION_BUMP
from etcdtui.model.membership.members import EndpointStatus
from etcdtui.openshift.host.host_output import make_script_error, parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.text import format_number, join_with_and

REQUEST_TIMEOUT = 20.0  # seconds
_COMPACT_REVISION_PATTERN = re.compile(r'"CompactRevision":\s*(\d{1,19})\b')


def find_recovery_etcd_access(decision: RestoreTargets, context: StepContext) -> ClientAccess:
    """Return how to reach etcd from the recovery host itself. Raises Unreachable or CommandFailed."""
    recovery = decision.recovery
    result = context.runner(recovery.host).run(build_access_script(recovery.layout), timeout=REQUEST_TIMEOUT)
    if not result.ok:
        raise make_script_error(recovery.host, result.status, result.stderr_text())
    access = parse_access(result.stdout, recovery.host)
    if not access.can_run_etcdctl:
        raise Unreachable(f"There is no etcdctl on {recovery.host} yet.")
    return access.make_client_access(recovery.layout.sudo, (recovery.client_url,))


@deferred
def check_backup_restored(context: StepContext, decision: RestoreDecision) -> CheckResult:
    """Check that the host's etcd is the only member, has a leader, and holds the backup's keys.

    The number of keys at the backup's revision, or at the raised one, must match the verified backup.
    """
    host, backup = decision.recovery.host, decision.backup
    access = find_recovery_etcd_access(decision, context)
    status = read_single_member_status(decision, context, access)
    if isinstance(status, CheckResult):
        return status
    if status.revision < backup.revision:
        return CheckResult(
            False,
            f"etcd on {host} is at revision {format_number(status.revision)}, but the backup is at "
            f"{format_number(backup.revision)}. This is not the backup's data.",
        )
    key_count = count_restored_keys(decision, context, access)
    keys_match = key_count is not None and key_count.keys == backup.live_keys
    if key_count is not None and key_count.is_conclusive and not keys_match:
        return CheckResult(
            False,
            f"At revision {format_number(key_count.revision)}, "
            f"etcd on {host} has {format_number(key_count.keys)} keys, but the "
            f"backup has {format_number(backup.live_keys)}. This is not the backup's data.",
        )
    details = f", with all {format_number(backup.live_keys)} keys of the backup" if keys_match else ""
    highest_revision = get_highest_revision_before_restore(decision, context)
    if highest_revision < status.revision:
        details += f"; the highest revision seen before was {format_number(highest_revision)}"
    return CheckResult(
        True,
        f"etcd on {host} is healthy as the only member, "
        f"at revision {format_number(status.revision)}{details}.",
        {"revision": status.revision},
    )


def read_single_member_status(
    decision: RestoreTargets, context: StepContext, access: ClientAccess
) -> EndpointStatus | CheckResult:
    """Return the status of etcd if it is the only member and has a leader.

    Otherwise return a check result that says why not. That result passes if other members have already
    joined.
    """
    host, url = decision.recovery.host, decision.recovery.client_url
    etcdctl = EtcdctlClient(context.runner(host), access)
    try:
        members = etcdctl.list_members(url).members
    except EtcdctlFailed as error:
        return CheckResult(False, f"etcd on {host} is not responding yet. {error.message}")
    member_names = [member.name for member in members]
    if member_names != [decision.recovery.node]:
        if len(members) > 1 and decision.recovery.node in member_names:
            return _pass_with_joined_members(decision, len(members))
        return CheckResult(
            False,
            f"{host} should be the only member, but its list has "
            f"{join_with_and([member.label for member in members])}.",
        )
    try:
        status = etcdctl.read_status(url)
    except EtcdctlFailed as error:
        return CheckResult(False, f"etcd on {host} is not responding yet. {error.message}")
    if not status.is_leader:
        return CheckResult(False, f"etcd on {host} has no leader yet.")
    return status


def _pass_with_joined_members(decision: RestoreTargets, count: int) -> CheckResult:
    return CheckResult(
        True, f"etcd on {decision.recovery.host} is responding and already has {count} members."
    )


@dataclass(frozen=True, slots=True)
class KeyCount:
    """The number of ``keys`` at a revision where it should match the backup.

    If ``is_conclusive``, any difference means that the data is not the backup's. Otherwise, a difference may
    come from later writes.
    """

    revision: int
    keys: int
    is_conclusive: bool


def count_restored_keys(
    decision: RestoreDecision, context: StepContext, access: ClientAccess
) -> KeyCount | None:
    """Count the keys at the backup's revision or, if a bump compacted that, at the raised revision.

    A bump leaves the keys unchanged. Return None if the raised revision is compacted too.
    """
    backup_revision = decision.backup.revision
    key_count = _count_keys_at_revision(decision, context, access, backup_revision)
    if key_count is not None:
        return KeyCount(backup_revision, key_count, is_conclusive=True)
    may_be_bumped = decision.bump or decision.etcd_only
    if not may_be_bumped:
        return None
    compacted_revision = _read_compact_revision(decision, context, access)
    if not compacted_revision:
        return None
    key_count = _count_keys_at_revision(decision, context, access, compacted_revision)
    if key_count is None:
        return None
    # Other scripts may raise the revision by any amount, or this may be a later compaction.
    is_conclusive = decision.bump and compacted_revision == backup_revision + DEFAULT_REVISION_BUMP
    return KeyCount(compacted_revision, key_count, is_conclusive)


def _count_keys_at_revision(
    decision: RestoreDecision, context: StepContext, access: ClientAccess, revision: int
) -> int | None:
    """Return the number of keys at a revision, or None if that revision is compacted."""
    # etcdctl 3.4 has no --count-only, but the response for the first key includes the count.
    args = ("get", "", "--from-key", "--keys-only", "--limit=1", "--consistency=s", f"--rev={revision}")
    etcdctl = EtcdctlClient(context.runner(decision.recovery.host), access)
    try:
        response = etcdctl.request_json(
            "count the keys", *args, url=decision.recovery.client_url, command_timeout="15s"
        )
    except EtcdctlFailed as error:
        if error.is_revision_compacted:
            return None
        raise
    return json_fields.parse_uint64(response.get("count"), "count")


def _read_compact_revision(decision: RestoreDecision, context: StepContext, access: ClientAccess) -> int:
    """Return the revision up to which etcd is compacted, or 0 if it is unknown."""
    # Only a watch from a compacted revision reports it. Such a watch ends immediately.
    args = ("watch", "etcdtui", f"--rev={decision.backup.revision}")
    argv = make_etcdctl_command(
        access, *args, endpoints=(decision.recovery.client_url,), json=True, timeout="15s"
    )
    result = EtcdctlClient(context.runner(decision.recovery.host)).run_unchecked(argv)
    match = _COMPACT_REVISION_PATTERN.search(result.stdout_text())
    return int(match[1]) if match else 0


def get_highest_revision_before_restore(decision: RestoreTargets, context: StepContext) -> int:
    """Return the highest revision before the restore. Writes made after planning are in the safety copy."""
    return max(decision.highest_revision, context.get_fact("safe", "revision") or 0)
