"""Checks, on the recovery host, that the restored etcd responds, is the only member, and has the backup's
keys.

A restore that raises the revision compacts all earlier ones. The keys are then read at the raised revision.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.errors import Unreachable
from etcdtui.etcd import json_fields
from etcdtui.etcd.commands import (
    ClientAccess,
    make_etcdctl_command,
)
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.revision_bump import DEFAULT_REVISION_BUMP
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.membership.members import EndpointStatus, Member
from etcdtui.model.sources.failures import Fault
from etcdtui.openshift.host.host_output import make_script_error, parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.invariant_watch import refuse_for_violation
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.chosen_backup import get_backup
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.step_facts import get_safety_copy, get_started_etcd
from etcdtui.procedures.restore.steps.raise_revision import START_FACT, get_highest_seen_revision
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.text import format_number, join_with_and

REQUEST_TIMEOUT = 20.0  # seconds
_REPAIR_ADVICE = "Start its failed members and try again, or abandon this run and restore again."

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

    The number of keys at the backup's revision, or at the raised one, must match the verified backup. A
    verification on the host gives no such number.
    """
    host, backup = decision.recovery.host, get_backup(decision, context)
    access = find_recovery_etcd_access(decision, context)
    status = read_restored_status(decision, context, access)
    if isinstance(status, CheckResult):
        return status
    if status.revision < backup.revision:
        return CheckResult(
            False,
            f"etcd on {host} is at revision {format_number(status.revision)}, but the backup is at "
            f"{format_number(backup.revision)}. This is not the backup's data.",
        )
    is_counted = backup.live_keys > 0 or not decision.verifies_on_host
    key_count = count_restored_keys(decision, context, access) if is_counted else None
    keys_match = key_count is not None and key_count.keys == backup.live_keys
    if key_count is not None and key_count.is_conclusive and not keys_match:
        return CheckResult(
            False,
            f"At revision {format_number(key_count.revision)}, "
            f"etcd on {host} has {format_number(key_count.keys)} keys, but the "
            f"backup has {format_number(backup.live_keys)}. This is not the backup's data.",
        )
    details = (
        f", with all {format_number(backup.live_keys)} keys of the {decision.source_noun}"
        if keys_match
        else ""
    )
    highest_revision = get_highest_seen_revision(decision, context)
    if highest_revision < status.revision:
        details += f"; the highest revision seen before was {format_number(highest_revision)}"
    return CheckResult(
        True,
        f"etcd on {host} is healthy without the old members, "
        f"at revision {format_number(status.revision)}{details}.",
        make_start_facts(status),
    )


def _report_no_response(host: str, error: EtcdctlFailed) -> CheckResult:
    """A closed port is normal while etcd starts, so only other errors are quoted."""
    is_port_closed = error.cause is not None and error.cause.fault is Fault.REFUSED
    detail = "Its port is still closed." if is_port_closed else error.message
    return CheckResult(False, f"etcd on {host} is not responding yet. {detail}")


def read_restored_status(
    decision: RestoreTargets, context: StepContext, access: ClientAccess
) -> EndpointStatus | CheckResult:
    """Return the status of etcd if it has a leader and none of the old cluster's other members.

    Otherwise return a refusal that says why not. New members may have joined by the time a run is resumed.
    """
    host, url = decision.recovery.host, decision.recovery.client_url
    etcdctl = EtcdctlClient(context.runner(host), access)
    try:
        members = etcdctl.list_members(url).members
    except EtcdctlFailed as error:
        return _report_no_response(host, error)
    if not is_restored_member_list(decision, context, members):
        return CheckResult(
            False,
            f"{host} should be the only member, but its list has "
            f"{join_with_and([member.label for member in members])}.",
        )
    try:
        status = etcdctl.read_status(url)
    except EtcdctlFailed as error:
        return _report_no_response(host, error)
    if not status.leader_id:
        return CheckResult(False, f"etcd on {host} has no leader yet.")
    return status


def is_restored_member_list(
    decision: RestoreTargets, context: StepContext, members: Sequence[Member]
) -> bool:
    """Return whether the list has the recovery host, and none of the old cluster's other members."""
    old_ids = get_safety_copy(context).member_ids
    others = [member for member in members if member.name != decision.recovery.node]
    return len(others) < len(members) and not any(member.id in old_ids for member in others)


def make_start_facts(status: EndpointStatus) -> dict[str, int]:
    """Return the facts of the step "etcd", by which later steps recognise the restored cluster."""
    return {"revision": status.revision, "cluster_id": status.cluster_id}


@precheck(Refusal.STATE_CHANGED)
def check_restored_etcd_runs(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the cluster which this run started has a leader, agrees, and was not replaced by another."""
    cluster_id, revision = get_started_etcd(context).cluster_id, get_started_etcd(context).revision

    def is_restored(status: EndpointStatus) -> bool:
        return cluster_id in (None, status.cluster_id) and status.revision >= revision

    view, recovery = context.view(), decision.recovery
    if violation := assess_cluster(view).health.find_violation(Invariant.SAME_REVISION):
        return refuse_for_violation(view, violation)
    statuses = (endpoint.status.get_if_fresh(view.now, endpoint.max_age) for endpoint in view.endpoints)
    if not any(status and status.leader_id and is_restored(status) for status in statuses):
        # The view takes a while to find a new etcd container.
        try:
            etcdctl = EtcdctlClient(
                context.runner(recovery.host), find_recovery_etcd_access(decision, context)
            )
            status = etcdctl.read_status(recovery.client_url)
        except (EtcdctlFailed, Unreachable) as error:
            return refuse_as_unknown(f"The restored etcd is not responding. {error.message} {_REPAIR_ADVICE}")
        if not is_restored(status):
            message = f"etcd on {recovery.host} no longer has the data that this run restored."
            return CheckResult(False, f"{message} Abandon this run, and check the cluster.")
        if not status.leader_id:
            return CheckResult(
                False, f"The restored etcd has lost quorum. {_REPAIR_ADVICE}", code=Refusal.NO_QUORUM
            )
    return CheckResult(True, "The restored etcd is running, and has a leader.")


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
    backup_revision = get_backup(decision, context).revision
    key_count = _count_keys_at_revision(decision, context, access, backup_revision)
    if key_count is not None:
        return KeyCount(backup_revision, key_count, is_conclusive=True)
    planned_start = context.get_fact(step_keys.RAISE_REVISION, START_FACT)
    if planned_start is None and decision.bump:
        planned_start = backup_revision + DEFAULT_REVISION_BUMP
    may_be_bumped = planned_start is not None or decision.etcd_only
    if not may_be_bumped:
        return None
    compacted_revision = _read_compact_revision(decision, context, access)
    if not compacted_revision:
        return None
    key_count = _count_keys_at_revision(decision, context, access, compacted_revision)
    if key_count is None:
        return None
    # Other scripts may raise the revision by any amount, or this may be a later compaction.
    is_conclusive = compacted_revision == planned_start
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
    args = ("watch", "etcdtui", f"--rev={get_backup(decision, context).revision}")
    argv = make_etcdctl_command(
        access, *args, endpoints=(decision.recovery.client_url,), json=True, timeout="15s"
    )
    result = EtcdctlClient(context.runner(decision.recovery.host)).run_unchecked(argv)
    match = _COMPACT_REVISION_PATTERN.search(result.stdout_text())
    return int(match[1]) if match else 0
