"""Chooses the next step for an unhealthy member from its diagnosis. All commands suggest this step. Pure.

A repair may have to wait for that of another member. If two wait for each other, one must be done manually.
"""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.advice.defragmentation import NOSPACE, is_only_full
from etcdtui.model.advice.quorum_return import Prospect, advise_recovery, assess_return
from etcdtui.model.cluster.health import ClusterHealth, Level, MemberHealth, in_words
from etcdtui.model.cluster.quorum import may_remove
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.report import Advice, Cause, Examination, get_diagnosis
from etcdtui.model.hints import advise_diagnosis, name_page, pick
from etcdtui.model.write_keys import WriteKey, advise_repair
from etcdtui.way_on import WayKind, WayOn

NEW_CERTIFICATE = (
    "Issue a certificate from the cluster's own CA, and put it at the path that the manifest specifies."
)
STOP_FIRST = "Before you replace it, stop its etcd by moving etcd-pod.yaml out of /etc/kubernetes/manifests."

_PASSING = frozenset({Cause.ASKING, Cause.STARTING, Cause.UNLISTED, Cause.CATCHING_UP, Cause.DEFRAGMENTING})
# The etcd operator renews these certificates.
_RENEWED = frozenset({Cause.EXPIRED, Cause.UNTRUSTED, Cause.MISNAMED, Cause.EXPIRES})
_LEAVES = (Advice.REPLACE, Advice.REMOVE)


def advise_member(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> WayOn:
    """Return a step for this member that can be taken in the current state of the whole cluster."""
    way = _advise_in_order(view, health, row, ()) or WayOn(
        WayKind.BY_HAND, "Repair it on its host, using the log in its diagnosis.", row.member.id
    )
    first = health.member(way.member_id or row.member.id)
    if first is None or first.member == row.member or health.level is Level.NO_QUORUM:
        return way
    subject = f"the {NOSPACE} alarm" if is_only_full(first) else first.member.label
    return replace(way, sentence=f"Deal with {subject} first. {way.sentence}")


def describe_trouble(view: ClusterView, row: MemberHealth) -> str:
    """Describe the cause of the member's problem, or its state until that is known, without a full stop."""
    seen = get_diagnosis(view, row.member.id)
    return seen.trouble if seen else f"{row.member.label} {in_words(row.state)}"


def list_full(view: ClusterView, health: ClusterHealth, *, by_operator: bool) -> list[MemberHealth]:
    """Return the members whose NOSPACE alarm blocks a procedure.

    During the alarm nothing can be written to the API, neither for the etcd operator nor to create a debug
    pod.
    """
    operated = by_operator and view.api.value is not None and view.api.value.etcd_operator
    writes = operated or any(host.reach is not Reach.SSH for host in view.hosts)
    return [row for row in health.members if writes and is_only_full(row)]


def _advise_in_order(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, waiting: tuple[int, ...]
) -> WayOn | None:
    """Return the step for this member, or for a member that must be fixed before it.

    ``waiting`` holds the members that wait for this one. Return None if it in turn waits for them.
    """
    seen = get_diagnosis(view, row.member.id)
    if seen is None:
        return _advise_diagnosis(row)
    if health.level is not Level.NO_QUORUM and _is_called_corrupt(health, row):
        step = f"Stop its etcd, disarm the CORRUPT alarm, then replace it. See {name_page('replace')}"
        return WayOn(WayKind.BY_HAND, step, row.member.id)
    earlier = _list_earlier(view, health, row, seen)
    if not earlier:
        return _advise_alone(view, health, row, seen)
    for other in earlier:
        if other.member.id not in waiting and (
            way := _advise_in_order(view, health, other, (*waiting, row.member.id))
        ):
            return way
    if seen.cause is Cause.QUOTA:
        step = f"Free space manually on the running members. See {name_page('maintenance')}"
        return WayOn(WayKind.BY_HAND, step, row.member.id)
    return WayOn(WayKind.BY_HAND, NEW_CERTIFICATE, row.member.id) if seen.cause in _RENEWED else None


def _is_called_corrupt(health: ClusterHealth, row: MemberHealth) -> bool:
    """Return whether a CORRUPT alarm names this member.

    Such a member must not be started, and the alarm rejects the writes that its replacement needs.
    """
    statuses = (one.status for one in health.members if one.current and one.status)
    return any(row.member.id in status.corrupt_members for status in statuses)


def _list_earlier(
    view: ClusterView, health: ClusterHealth, row: MemberHealth, seen: Examination
) -> list[MemberHealth]:
    """Return the members whose problems must be fixed before this member's can be."""
    others = [one for one in health.members if one.member != row.member and not one.well]
    failed = [one for one in others if not one.votes and not one.member.learner]
    if seen.cause in _RENEWED:  # a renewal restarts every member
        return others
    if seen.cause is Cause.QUOTA:  # a defragmentation pauses every member
        return [one for one in others if not is_only_full(one)]
    if health.level is Level.NO_QUORUM:
        return []
    if seen.repairable:
        # A hung member may still be voting.
        needed = seen.cause is Cause.HUNG and not health.quorum.present
        return (failed if needed else []) or list_full(view, health, by_operator=False)
    if seen.advice not in _LEAVES or row.current:
        return []
    voting = [one.member.id for one in health.members if one.votes]
    if not may_remove([one.member for one in health.members], voting, row.member.id).allowed:
        return failed
    learners = [one for one in others if one.member.learner and not row.member.learner]
    return learners or list_full(view, health, by_operator=seen.advice is Advice.REPLACE)


def _advise_alone(view: ClusterView, health: ClusterHealth, row: MemberHealth, seen: Examination) -> WayOn:
    member = row.member.id
    if seen.repairable:
        goal = f"{seen.step[:1].lower()}{seen.step[1:]}"
        return WayOn(WayKind.REPAIR, advise_repair(goal, view.read_only, seen.name), member)
    step = f"{seen.step}: {seen.command}" if seen.command else f"{seen.step}."
    task = WayOn(WayKind.WAIT if seen.cause in _PASSING else WayKind.BY_HAND, step, member)
    if health.level is Level.NO_QUORUM and (seen.advice in _LEAVES or seen.cause is Cause.NO_QUORUM):
        return _advise_without_quorum(view, health, row) or task
    if seen.advice not in _LEAVES:
        return task
    if row.current:
        return replace(task, sentence=f"{step} {STOP_FIRST}")
    if view.read_only:
        instruction = f"See {name_page('replace')}"
    else:
        instruction = pick(
            f"Press {WriteKey.MARK.key} on its row, then run {WriteKey.REPLACE_MARKED}.",
            f"Run {WriteKey.MARK.command} and {WriteKey.REPLACE_MARKED}.",
        )
    return WayOn(WayKind.REPLACE, f"{seen.step}. {instruction}", member)


def _advise_without_quorum(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> WayOn | None:
    """Return the step to regain quorum, or None if that depends on whether this member can be repaired."""
    recovery, found = advise_recovery(view, health), assess_return(view, health)
    if recovery.kind is not WayKind.DIAGNOSE:
        return recovery
    if found.prospect > Prospect.WAITS:
        depends_on_member = found.prospect is Prospect.DOUBTFUL and row in found.select(found.prospect)
        return None if depends_on_member else recovery
    # Enough members are running, so either one has a problem of its own or they cannot reach each other.
    for other in found.select(Prospect.ANSWERS, Prospect.WAITS):
        seen = get_diagnosis(view, other.member.id)
        if seen is None or not (seen.cause is Cause.NO_QUORUM or seen.advice in _LEAVES):
            return _advise_diagnosis(other)
    return WayOn(WayKind.BY_HAND, "Enough members are running. Check port 2380 between them, both ways.")


def _advise_diagnosis(row: MemberHealth) -> WayOn:
    return WayOn(WayKind.DIAGNOSE, advise_diagnosis(row.member.label), row.member.id)
