"""Decides whether a member can be removed or added now. This is the verdict next to a marked member. Pure.

The check is stricter than etcd's own, which only protects the current quorum and so allows removing a healthy
member while another has never started. The final decision is made from a fresh view, immediately before the
change.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from etcdtui.model.cluster.etcd_versions import parse
from etcdtui.model.cluster.health import Level, MemberHealth, MemberState, in_words, judge
from etcdtui.model.cluster.quorum import CheckResult, may_remove, quorum_of, without
from etcdtui.model.cluster.surplus_member import surplus
from etcdtui.model.cluster.view import ClusterView, Transport
from etcdtui.model.hints import name_diagnosis, pick
from etcdtui.model.members import Member
from etcdtui.model.write_keys import WriteKey
from etcdtui.refusals import Refusal
from etcdtui.text import age, listed

NO_QUORUM = "the cluster has no quorum"
STALE = 5.0  # an older view is too stale for this decision
# etcd does not count a reconnected member for this long (HealthInterval). There is one sample per second.
SETTLING = 5
# Older versions of etcd refuse to add a member while any peer is disconnected.
MAJORITY_SUFFICES = ((3, 5, 30), (3, 6, 11))


@dataclass(frozen=True, slots=True)
class Removal(CheckResult):
    """Whether a member can be removed.

    ``summary`` is the decision and its cause, ``member_counts`` is the quorum arithmetic, and ``reason`` has
    both. ``must_wait`` means that the removal is only refused until another marked member is replaced.
    """

    short: str = ""
    sums: str = ""
    waits: bool = False
    hint: str = ""


def mark_verdict(
    view: ClusterView, target: int, marked: Collection[int] = (), *, now: float | None = None
) -> Removal:
    """Check whether ``target`` can be removed. ``marked`` lists all marked members in order.

    Pass ``now`` in epoch seconds if the view may be outdated.
    """
    rows = judge(view).members
    row = next((r for r in rows if r.member.id == target), None)
    members = [r.member for r in rows]
    voting = [r.member.id for r in rows if r.votes]
    if row is None:
        verdict = may_remove(members, voting, target)
        return Removal(verdict.allowed, verdict.reason, code=verdict.code, short=verdict.reason)
    name = row.member.label
    sums = without(members, voting, target)
    told = f"Members: {sums}."

    def refused(why: str, hint: str = "", code: Refusal = Refusal.QUORUM_AT_RISK) -> Removal:
        short = f"Cannot remove {name}: {why}."
        return Removal(False, f"{short} {told}", code=code, short=short, sums=told, hint=hint)

    hindrance = _hindrance(view, rows, now)
    if hindrance:
        restore = WriteKey.RESTORE.shown(view.read_only)
        back_first = (
            f"Regain quorum first. Diagnose a failed member ({name_diagnosis('its row')}), "
            f"or restore ({restore})."
        )
        if hindrance == NO_QUORUM:
            return refused(hindrance, back_first, Refusal.NO_QUORUM)
        return refused(hindrance, code=Refusal.READ_ONLY if view.read_only else Refusal.STALE_DATA)
    unneeded = surplus(view, row.member)
    first = next((r for r in rows if r is not row and _failed(r) and surplus(view, r.member)), None)
    if first is not None and not unneeded and quorum_of(members, voting).present:
        return refused(f"remove the surplus member {first.member.label} first")
    earlier = _earlier(rows, target, marked)
    if earlier:
        turn = _turn(view, row, earlier)
        short = f"Waiting: {turn}."
        return Removal(False, f"{short} {told}", code=Refusal.BUSY, short=short, sums=told, waits=True)
    if row.state is MemberState.UNKNOWN:
        return refused("its state is unknown", code=Refusal.STALE_DATA)
    verdict = may_remove(members, voting, target)
    if not verdict.allowed:
        others = [r for r in rows if r.member.id != target and not r.member.learner and not r.votes]
        failed = listed([f"{r.member.label} {in_words(r.state)}" for r in others])
        beside = f" Also failed: {failed}." if failed else ""
        why = _lost(members, voting, target) + (f" ({failed})" if failed else "")
        short = f"Cannot remove {name}: {why}."
        hint = ""
        if others:
            hint = f"Repair {listed([r.member.label for r in others])} first ({name_diagnosis('its row')})."
        return Removal(
            False, f"{verdict.reason}{beside}", code=verdict.code, short=short, sums=told, hint=hint
        )
    coming = [r.member.label for r in rows if r.member.learner and not row.member.learner]
    if coming:
        return refused(f"wait until the learner {listed(coming)} is promoted")
    returned = _returned(rows)
    settled = len(voting) - len(returned)
    # etcd always allows removing a disconnected member. Otherwise it only counts the members that have been
    # connected for 5 s.
    if row.votes and settled - 1 < quorum_of(members, voting).after_removal:
        came = f"{listed(returned)} came back less than {SETTLING} s ago"
        return refused(f"{came}, so etcd would refuse")
    if unneeded:
        short = f"No control plane node needs {name}, so just remove it. Quorum holds."
        return Removal(True, verdict.reason, short=short, sums=told)
    notes = _notes(view, row, rows, marked)
    short = f"Safe to remove {name}: quorum holds.{notes}"
    return Removal(True, verdict.reason + notes, short=short, sums=told)


def _lost(members: Collection[Member], voting: Collection[int], target: int) -> str:
    """Return why the number of voters does not allow the removal."""
    after = quorum_of([m for m in members if m.id != target], voting)
    if not after.voters:
        return "it is the last voting member"
    if not quorum_of(members, voting).present:
        return "too few members are responding for a quorum"
    return "another member has failed; replace that one" if after.present else "quorum would be lost"


def may_add(
    view: ClusterView, *, learner: bool = True, version: str = "", now: float | None = None
) -> CheckResult:
    """Check whether another member can be added now.

    ``version`` is the oldest etcd version in the cluster, by default the oldest that a member reports.
    """
    rows = judge(view).members
    members = [r.member for r in rows]
    voting = [r.member.id for r in rows if r.votes]
    quorum = quorum_of(members, voting)
    more = quorum.voters + (0 if learner else 1)
    needed = more // 2 + 1
    kind = "learner" if learner else "voting member"
    sums = f"with one more {kind}, {quorum.healthy} of {more} members are healthy, {needed} needed"

    def refused(why: str) -> CheckResult:
        return CheckResult(False, f"Cannot add a member: {why}; {sums}.")

    hindrance = _hindrance(view, rows, now)
    if hindrance:
        return refused(hindrance)
    if not quorum.present:
        return refused(f"the cluster has no quorum, which needs {quorum.needed} members")
    if quorum.healthy < needed:
        return refused("the cluster would stop until the new member votes")
    if learner and any(r.member.learner for r in rows):
        names = listed([r.member.label for r in rows if r.member.learner])
        return refused(f"{names} is already a learner, and etcd allows only one at a time")
    if not learner and any(not r.votes for r in rows if not r.member.learner):
        names = listed([r.member.label for r in rows if not r.votes and not r.member.learner])
        return refused(f"{names} has failed and must be removed first")
    away = [r.member.label for r in rows if not r.votes and r.state is not MemberState.LEARNER]
    away += _returned(rows)
    oldest = _oldest(rows, version)
    if away and not _majority_suffices(oldest):
        said = f"{_old(oldest)} adds no member until {listed(away)} has been connected for {SETTLING} s"
        return refused(said)
    connected, asked = quorum.healthy - len(_returned(rows)), (quorum.voters + 1) // 2 + 1
    if connected < asked:
        counts = f"{connected} members have been connected for {SETTLING} s, {asked} needed"
        return refused(f"etcd counts the new member as down ({counts})")
    return CheckResult(True, f"A member can be added: {sums}.")


def refuses_additions(view: ClusterView, *, operator: bool | None = None) -> str:
    """Return what refuses to add members while a failed one is listed: the etcd operator, an old etcd, or "".

    ``operator`` says whether the cluster has an etcd operator. By default this is taken from the view.
    """
    facts = view.api.value
    if operator is None:
        operator = facts is not None and facts.etcd_operator
    if operator:
        return "the etcd operator"
    oldest = _oldest(judge(view).members, "")
    return "" if _majority_suffices(oldest) else _old(oldest)


def _hindrance(view: ClusterView, rows: tuple[MemberHealth, ...], now: float | None) -> str:
    """Return why the member list cannot be changed at all, or "" if it can."""
    if view.read_only:
        return f"{view.name} is open in read-only mode"
    # Without quorum all data is stale, and a refresh would not help.
    if judge(view).level is Level.NO_QUORUM:
        return NO_QUORUM
    at = view.now if now is None else max(now, view.now)
    listed_age = view.members.age(at)
    if listed_age is None or any(not row.member.listed for row in rows):
        return "the member list is not known yet"
    ages = [listed_age]
    ages += [seen for r in rows if r.votes and r.endpoint and (seen := r.endpoint.reads.age(at)) is not None]
    if max(ages) > STALE:
        return f"the data shown is {age(max(ages))} old; {pick('press r to refresh', 'refresh')} first"
    return ""


def _earlier(
    rows: tuple[MemberHealth, ...], target: int, marked: Collection[int]
) -> tuple[MemberHealth, ...]:
    """Return the members that were marked before ``target``, in order."""
    found = []
    for one in marked:
        if one == target:
            break
        found += [row for row in rows if row.member.id == one]
    return tuple(found)


def _failed(row: MemberHealth) -> bool:
    return not row.votes and not row.member.learner


def _turn(view: ClusterView, row: MemberHealth, earlier: tuple[MemberHealth, ...]) -> str:
    """Describe when a marked member will be removed, relative to the ``earlier`` ones."""
    name, first = row.member.label, earlier[0].member.label
    if surplus(view, earlier[0].member):
        return f"one at a time. {name} follows once {first} is removed"
    if _failed(row) and _failed(earlier[0]):
        who = refuses_additions(view)
        if who:
            before = listed([one.member.label for one in earlier if _failed(one)])
            return (
                f"{name} is removed right after {before} in the same procedure, because {who} adds no member "
                "while a failed one is listed"
            )
        if view.api_configured and view.api.value is None:
            return (
                f"one at a time. {name} follows {first}. Whether both are removed first depends on the API, "
                "which has not responded yet"
            )
    return f"one at a time. {name} follows once {first} is replaced"


def _returned(rows: tuple[MemberHealth, ...]) -> list[str]:
    """Return the members that are responding again after failing a few seconds ago."""
    return [
        r.member.label
        for r in rows
        if r.votes
        and r.endpoint is not None
        and r.endpoint.way is not Transport.ETCDCTL
        and None in r.endpoint.linearizable.samples[-SETTLING:]
    ]


def _notes(
    view: ClusterView, row: MemberHealth, rows: tuple[MemberHealth, ...], marked: Collection[int]
) -> str:
    """Return the advice that is shown with a permitted removal."""
    notes = []
    if row.votes:
        notes.append("It is healthy and needs no replacement.")
    if row.role == "leader":
        key = WriteKey.LEADERSHIP.shown(view.read_only)
        notes.append(f"It is the leader, so move leadership first ({key}).")
    others = [r for r in rows if r is not row and _failed(r)]
    who = refuses_additions(view) if others and _failed(row) else ""
    if who:
        because = f"{who} adds no member while a failed one is listed"
        next_ones = [r.member.label for r in others if r.member.id in marked]
        missing = [r.member.label for r in others if r.member.id not in marked]
        if next_ones:
            verb = "is" if len(next_ones) == 1 else "are"
            notes.append(f"{listed(next_ones)} {verb} removed right after it, because {because}.")
        if missing:
            notes.append(f"Also mark {listed(missing)}, because {because}.")
    elif others:
        notes.append(f"Then replace {listed([r.member.label for r in others])}.")
    return "".join(f" {note}" for note in notes)


def _oldest(rows: tuple[MemberHealth, ...], version: str) -> str:
    if version:
        return version
    told = [(number, r.status.version) for r in rows if r.status and (number := parse(r.status.version))]
    return min(told)[1] if told else ""


def _old(version: str) -> str:
    """Return "etcd" with its version, or with the affected versions if that is unknown."""
    return f"etcd {version}" if version else "etcd before 3.5.30 and 3.6.11"


def _majority_suffices(version: str) -> bool:
    """Return whether this etcd version adds a member while a minority of its peers is disconnected."""
    number = parse(version)
    if number is None:
        return False
    return number >= MAJORITY_SUFFICES[1] or (number[:2] == (3, 5) and number >= MAJORITY_SUFFICES[0])
