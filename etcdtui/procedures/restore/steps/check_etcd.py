"""Checks, on the recovery host, that the restored etcd responds, is the only member, and has the backup's
keys.

A restore that raises the revision compacts all earlier ones. The keys are then read at the raised revision.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcdtui.errors import Unreachable
from etcdtui.etcd import etcdctl_output as answers
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd import stderr_causes as causes
from etcdtui.etcd.commands import ClientAccess, endpoint_status_json, etcdctl, member_list_json
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.members import EndpointStatus
from etcdtui.model.revision_bump import RAISE
from etcdtui.openshift.host.host_output import parse_access, script_failed
from etcdtui.openshift.host.host_scripts import access_script
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import RestoreDecision, RestoreTargets
from etcdtui.text import clean, grouped, listed

ASK = 20.0  # seconds
_COMPACTED = re.compile(r'"CompactRevision":\s*(\d{1,19})\b')


def access_of(decided: RestoreTargets, world: StepContext) -> ClientAccess:
    """Return how to reach etcd from the recovery host itself. Raises Unreachable or CommandFailed."""
    recovery = decided.recovery
    done = world.runner(recovery.host).run(access_script(recovery.layout), timeout=ASK)
    if not done.ok:
        raise script_failed(recovery.host, done.status, done.err())
    access = parse_access(done.stdout, recovery.host)
    if not access.can_etcdctl:
        raise Unreachable(f"There is no etcdctl on {recovery.host} yet.")
    return access.client(recovery.layout.sudo, (recovery.client_url,))


@deferred
def restored(world: StepContext, decided: RestoreDecision) -> CheckResult:
    """Check that the host's etcd is the only member, has a leader, and holds the backup's keys.

    The number of keys at the backup's revision, or at the raised one, must match the verified backup.
    """
    host, backup = decided.recovery.host, decided.backup
    access = access_of(decided, world)
    status = alone(decided, world, access)
    if isinstance(status, CheckResult):
        return status
    if status.revision < backup.revision:
        return CheckResult(
            False,
            f"etcd on {host} is at revision {grouped(status.revision)}, but the backup is at "
            f"{grouped(backup.revision)}. This is not the backup's data.",
        )
    point = point_of(decided, world, access)
    same = point is not None and point.keys == backup.live_keys
    if point is not None and point.certain and not same:
        return CheckResult(
            False,
            f"At revision {grouped(point.revision)}, etcd on {host} has {grouped(point.keys)} keys, but the "
            f"backup has {grouped(backup.live_keys)}. This is not the backup's data.",
        )
    keys = f", with all {grouped(backup.live_keys)} keys of the backup" if same else ""
    seen = seen_before(decided, world)
    if seen < status.revision:
        keys += f"; the highest revision seen before was {grouped(seen)}"
    return CheckResult(
        True,
        f"etcd on {host} is healthy as the only member, at revision {grouped(status.revision)}{keys}.",
        {"revision": status.revision},
    )


def alone(decided: RestoreTargets, world: StepContext, access: ClientAccess) -> EndpointStatus | CheckResult:
    """Return the status of etcd if it is the only member and has a leader.

    Otherwise return a check result that says why not. That result passes if other members have already
    joined.
    """
    host, url = decided.recovery.host, decided.recovery.client_url
    runner = world.runner(host)
    done = runner.run(member_list_json(access, [url]), timeout=ASK)
    if not done.ok:
        return CheckResult(False, f"etcd on {host} is not responding yet: {why_not(done.err())}")
    members = answers.member_list(done.out()).members
    if [m.name for m in members] != [decided.recovery.node]:
        if len(members) > 1 and decided.recovery.node in [m.name for m in members]:
            return _joined_already(decided, len(members))
        return CheckResult(
            False, f"{host} should be the only member, but its list has {listed([m.label for m in members])}."
        )
    done = runner.run(endpoint_status_json(access, [url]), timeout=ASK)
    status = answers.endpoint_statuses(done.out()).get(url) if done.ok else None
    if status is None or not status.is_leader:
        return CheckResult(False, f"etcd on {host} has no leader yet. {why_not(done.err())}".strip())
    return status


def _joined_already(decided: RestoreTargets, count: int) -> CheckResult:
    return CheckResult(
        True, f"etcd on {decided.recovery.host} is responding and already has {count} members."
    )


@dataclass(frozen=True, slots=True)
class Point:
    """The number of ``keys`` at a revision where it should match the backup.

    If ``is_conclusive``, any difference means that the data is not the backup's. Otherwise, a difference may
    come from later writes.
    """

    revision: int
    keys: int
    certain: bool


def point_of(decided: RestoreDecision, world: StepContext, access: ClientAccess) -> Point | None:
    """Count the keys at the backup's revision or, if a bump compacted that, at the raised revision.

    A bump leaves the keys unchanged. Return None if the raised revision is compacted too.
    """
    at = decided.backup.revision
    keys = _keys_at(decided, world, access, at)
    if keys is not None:
        return Point(at, keys, certain=True)
    if not (decided.bump or decided.etcd_only):
        return None
    raised = _compacted_at(decided, world, access)
    keys = _keys_at(decided, world, access, raised) if raised else None
    # Other scripts may raise it by any amount, or this may be a later compaction.
    certain = decided.bump and raised == at + RAISE
    return None if keys is None else Point(raised, keys, certain)


def _keys_at(decided: RestoreDecision, world: StepContext, access: ClientAccess, revision: int) -> int | None:
    """Return the number of keys at a revision, or None if that revision is compacted."""
    # etcdctl 3.4 has no --count-only, but the response for the first key includes the count.
    words = ("get", "", "--from-key", "--keys-only", "--limit=1", "--consistency=s")
    at = f"--rev={revision}"
    where = (decided.recovery.client_url,)
    argv = etcdctl(access, *words, at, endpoints=where, json=True, timeout="15s")
    done = world.runner(decided.recovery.host).run(argv, timeout=ASK)
    if not done.ok:
        if "compacted" in done.err():
            return None
        raise Unreachable(f"The keys cannot be counted: {why_not(done.err())}")
    answer = shapes.table(shapes.load(done.out(), "etcdctl get"), "The output of etcdctl get")
    return shapes.number(answer.get("count"), "count")


def _compacted_at(decided: RestoreDecision, world: StepContext, access: ClientAccess) -> int:
    """Return the revision up to which etcd is compacted, or 0 if it is unknown."""
    # Only a watch from a compacted revision reports it. Such a watch ends immediately.
    words = ("watch", "etcdtui", f"--rev={decided.backup.revision}")
    argv = etcdctl(access, *words, endpoints=(decided.recovery.client_url,), json=True, timeout="15s")
    done = world.runner(decided.recovery.host).run(argv, timeout=ASK)
    match = _COMPACTED.search(done.out())
    return int(match[1]) if match else 0


def seen_before(decided: RestoreTargets, world: StepContext) -> int:
    """Return the highest revision before the restore. Writes made after planning are in the safety copy."""
    return max(decided.highest_revision, world.fact("safe", "revision") or 0)


def why_not(said: str) -> str:
    """Return etcdctl's error as a sentence."""
    problem = causes.explain(said)
    if problem:
        return f"{problem.message}."
    return clean(causes.last_words(said), 200) or "there was no error message."
