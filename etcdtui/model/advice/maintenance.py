"""Decides from the state of all other members whether a member can be taken down now. Pure.

Unknown counts as no, so only recent readings can allow it. The exception is a cluster without a configured
API: what only the API could show is reported as unknown, but does not block.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from etcdtui.model.advice.departures import departures
from etcdtui.model.advice.member_return import AWAY, pod_ready, spare
from etcdtui.model.advice.next_step import advise_member, describe_trouble
from etcdtui.model.advice.reasons import Reason, Weight, no, ok, warn
from etcdtui.model.advice.unsettled import (
    advise_guard_on,
    describe_restore_pod,
    find_restore_pods,
    is_revision_due,
)
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.backup_inventory import foreign_to, last_proven
from etcdtui.model.cluster.health import ClusterHealth, MemberHealth, MemberState, in_words, judge
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.platform import OPERATORS, ApiFacts
from etcdtui.model.cluster.quorum import Quorum, quorum_of
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import FRESH_API, FRESH_ETCDCTL, FRESH_HOST, ClusterView
from etcdtui.model.diagnosis.next_leader import heir
from etcdtui.model.write_keys import WriteKey
from etcdtui.refusals import Refusal
from etcdtui.text import age, clean, counted, grouped, listed

FRESH_PLACE = 900.0  # how long the listing of an off-cluster location counts as current
OPERATOR_SILENCE_SECONDS = 180.0  # its lease lasts 137 s
REBOOTING = "machine-config"  # this operator reboots hosts, one at a time


@dataclass(frozen=True, slots=True)
class MaintenanceVerdict:
    """Whether a member can be taken down.

    ``message`` is the verdict in one line, ``reasons`` has all reasons for and against, and
    ``remaining_quorum`` is the quorum while the member is down.
    """

    allowed: bool
    sentence: str
    reasons: tuple[Reason, ...]
    rest: Quorum | None = None

    def of(self, weight: Weight) -> tuple[str, ...]:
        """Return the messages of all reasons that have this weight."""
        return tuple(reason.sentence for reason in self.reasons if reason.weight is weight)


def may_take_down(view: ClusterView, member_id: int, *, leadership_moves: bool = False) -> MaintenanceVerdict:
    """Check whether this member can be down for a while now, for example for a reboot or a repair.

    ``leadership_moves`` means that leadership is moved to another member first.
    """
    health = judge(view)
    row = health.member(member_id)
    if row is None:
        sentence = f"Do not take {member_id:x} down: it is not in the member list."
        return MaintenanceVerdict(False, sentence, (Reason(Weight.NO, sentence),))
    name = row.member.label
    if row.state in AWAY or row.state is MemberState.UNSTARTED:
        sentence = f"{describe_trouble(view, row)}. Take no other node down until it is healthy."
        return MaintenanceVerdict(False, sentence, (_refuse_for(view, health, row),))
    case = _Case(view, health, row, leadership_moves)
    # If etcd is managed externally, the other rules do not apply.
    reasons = tuple(_keeper(case)) or tuple(reason for rule in _RULES for reason in rule(case))
    allowed = all(reason.weight is not Weight.NO for reason in reasons)
    answer = MaintenanceVerdict(allowed, "", reasons, case.rest)
    if not allowed:
        return replace(answer, sentence=f"Do not take {name} down: {_first(answer.of(Weight.NO))}")
    minded = answer.of(Weight.WARNING)
    note = f" Note: {_first(minded)}" if minded else ""
    return replace(answer, sentence=f"{name} can go down now.{note}")


def safe_to_take_one_down(view: ClusterView, *, done: Collection[int] = ()) -> MaintenanceVerdict:
    """Check whether any single voter can go down now, and which. Members in ``done`` are skipped."""
    health = judge(view)
    rows = [r for r in health.members if not r.member.learner and r.member.id not in done]
    if not rows:
        sentence = "All members are done." if health.members else "No member is known."
        return MaintenanceVerdict(False, sentence, (Reason(Weight.NO, sentence),))
    # Unhealthy members come first, because they best explain why no other member can go down.
    rows.sort(key=lambda row: row.well)
    answers = [may_take_down(view, row.member.id) for row in rows]
    reasons = tuple(Reason(_weight(answer), answer.sentence) for answer in answers)
    may = [(row, answer) for row, answer in zip(rows, answers, strict=True) if answer.allowed]
    if not may:
        against = _shared(answers, Weight.NO) or tuple(a.of(Weight.NO)[0] for a in answers)
        return MaintenanceVerdict(False, f"No member can go down now: {_first(against)}", reasons)
    follow = " or ".join(row.member.label for row, _ in may if row.role != "leader")
    last = " last (leader)" if follow else " (leader)"
    lead = "".join(f"{row.member.label}{last}" for row, _ in may if row.role == "leader")
    which = "; ".join(part for part in (follow, lead) if part)
    sentence = f"One member can go down now: {which}."
    minded = _shared([answer for _, answer in may], Weight.WARNING)
    mind = f"Note: {_first(minded)}" if minded else ""
    barred = _together(
        [(row, answer) for row, answer in zip(rows, answers, strict=True) if not answer.allowed]
    )
    return MaintenanceVerdict(True, " ".join(part for part in (sentence, mind, *barred) if part), reasons)


def _together(barred: Sequence[tuple[MemberHealth, MaintenanceVerdict]]) -> Iterator[str]:
    """Yield why these members must stay up. Members with the same reasons share one message."""
    alike: dict[tuple[str, ...], list[tuple[MemberHealth, MaintenanceVerdict]]] = {}
    for row, answer in barred:
        alike.setdefault(answer.of(Weight.NO), []).append((row, answer))
    for (_, first), *rest in alike.values():
        yield first.sentence
        if rest:
            yield f"The same applies to {listed([row.member.label for row, _ in rest])}."


def _weight(answer: MaintenanceVerdict) -> Weight:
    if not answer.allowed:
        return Weight.NO
    return Weight.WARNING if answer.of(Weight.WARNING) else Weight.OK


def _shared(answers: Sequence[MaintenanceVerdict], weight: Weight) -> tuple[str, ...]:
    """Return the messages of this weight that all verdicts have in common."""
    each = [answer.of(weight) for answer in answers]
    return tuple(sentence for sentence in each[0] if all(sentence in told for told in each))


def _first(sentences: Sequence[str]) -> str:
    """Return the first message, adapted to follow a colon, and the number of further messages."""
    word, _, rest = sentences[0].partition(" ")
    lowered = f"{word.lower()} {rest}" if word in _OPENINGS else sentences[0]
    more = len(sentences) - 1
    return f"{lowered} ({counted(more, 'more reason')}.)" if more else lowered


# Only these opening words are lower-cased after a colon, because others may be names.
_OPENINGS = frozenset({"A", "An", "How", "It", "No", "Other", "Quorum", "Rollouts", "Running", "The"})


# -- one function for each rule


@dataclass(frozen=True, slots=True)
class _Case:
    view: ClusterView
    health: ClusterHealth
    row: MemberHealth
    leadership_moves: bool = False

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def others(self) -> tuple[MemberHealth, ...]:
        """All voters except this member."""
        mine = self.row.member.id
        return tuple(r for r in self.health.members if r.member.id != mine and not r.member.learner)

    @property
    def rest(self) -> Quorum:
        """The quorum while the member is down."""
        members = [row.member for row in self.health.members]
        return quorum_of(members, [row.member.id for row in self.others if row.votes and row.current])

    @property
    def facts(self) -> ApiFacts | None:
        return self.view.api.current(self.view.now, FRESH_API)


def _quorum(case: _Case) -> Iterator[Reason]:
    listed_at = case.view.members
    if listed_at.current(case.view.now, FRESH_ETCDCTL) is None or not case.row.member.listed:
        when = f"is {age(listed_at.age(case.view.now))} old" if listed_at.at else "is not known yet"
        yield no(f"The member list {when}.", Refusal.STALE_DATA)
    rest = case.rest
    without = f"{rest.healthy} of {counted(rest.voters, 'member')} healthy without {case.name}"
    if rest.voters == 1 and not case.row.member.learner:
        yield no(
            f"{case.name} is the only member: the whole cluster stops while it is down.",
            Refusal.QUORUM_AT_RISK,
        )
    elif not rest.present:
        yield no(f"Quorum would be lost: {without}, {rest.needed} needed.", Refusal.QUORUM_AT_RISK)
    elif case.row.member.learner:
        yield ok(f"{case.name} is a learner: the quorum does not change.")
    else:
        yield ok(f"Quorum holds: {without}, {rest.needed} needed; {spare(rest)}.")


def _itself(case: _Case) -> Iterator[Reason]:
    state = case.row.state
    if state in {MemberState.UNKNOWN, MemberState.FOREIGN}:
        yield no(f"{case.name} {in_words(state)}.", Refusal.MEMBER_UNHEALTHY)
    elif state not in {MemberState.HEALTHY, MemberState.LEARNER}:
        yield warn(f"{case.name} {in_words(state)} already.")


def _refuse_for(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> Reason:
    way = advise_member(view, health, row)
    return Reason(Weight.NO, f"{describe_trouble(view, row)}. {way.sentence}", Refusal.MEMBER_UNHEALTHY, way)


def _the_others(case: _Case) -> Iterator[Reason]:
    good = []
    for row in case.others:
        name = row.member.label
        if not row.well or not row.current:
            yield _refuse_for(case.view, case.health, row)
        elif row.lag is None:
            yield no(f"The lag of {name} is unknown.", Refusal.STALE_DATA)
        elif row.lag > LAGGING:
            yield no(
                f"{name} is {grouped(row.lag)} entries behind. Wait until it has caught up.",
                Refusal.MEMBER_UNHEALTHY,
            )
        elif row.state is MemberState.SLOW:
            yield warn(f"{name} is slow and will get more load while {case.name} is down.")
        else:
            good.append(f"{name} ({counted(row.lag, 'entry', 'entries')} behind)")
    if good:
        yield ok(f"{listed(good)} {'is' if len(good) == 1 else 'are'} healthy.")
    for row in case.health.members:
        if row.member.learner and row.member.id != case.row.member.id:
            changing = warn(f"{row.member.label} is a learner, so a membership change is in progress.")
            yield changing if row.member.started else _refuse_for(case.view, case.health, row)


def _leadership(case: _Case) -> Iterator[Reason]:
    named = {row.status.leader_id for row in case.health.members if row.current and row.status} - {0}
    leader = case.health.leader
    if len(named) > 1:
        yield no("The members report different leaders. Wait for the election.", Refusal.NO_LEADER)
    elif leader is None:
        yield no("The leader is unknown.", Refusal.NO_LEADER)
    elif not case.others:
        return
    elif leader.member.id != case.row.member.id:
        yield ok(f"{leader.member.label} is the leader, not {case.name}.")
    elif case.leadership_moves:
        yield ok(f"Leadership moves away from {case.name} first.")
    else:
        to = heir(case.view, case.row.member.id)
        key = WriteKey.LEADERSHIP.shown(case.view.read_only)
        offer = f". Move leadership to {to.member.label} first ({key})" if to else ""
        yield warn(f"{case.name} is the leader{offer}.")


def _alarms(case: _Case) -> Iterator[Reason]:
    statuses = [row.status for row in case.health.members if row.current and row.status]
    kinds = {kind for status in statuses for kind in status.alarms}
    if kinds:
        yield no(
            f"The {listed(sorted(kinds))} alarm is active. Clear it first (see the findings).", Refusal.ALARM
        )
    else:
        yield ok("No alarm is active.")


def _platform(case: _Case) -> Iterator[Reason]:
    view, facts = case.view, case.facts
    if not view.api_configured:
        yield warn("Rollouts and nodes were not checked: no API is configured.")
        return
    if facts is None:
        problem = view.api.problem
        reason = f": {clean(problem.message).rstrip('.')}" if problem else ""
        how = (
            "has not responded yet"
            if problem is None and view.api.at is None
            else f"is not responding{reason}"
        )
        yield no(f"Rollouts and nodes cannot be checked: the API {how}.", Refusal.NO_API)
        return
    yield from departures(facts, case.row.member.name)
    yield from _rollouts(view, facts)
    yield from _operator_state(view, facts)
    yield from _nodes(case, facts)


def _restore_pods(case: _Case) -> Iterator[Reason]:
    for node, kind in find_restore_pods(case.view).items():
        item = describe_restore_pod(node, kind)
        yield no(f"{item.state}. {item.step}", Refusal.ROLLOUT_RUNNING)


def _operator_state(view: ClusterView, facts: ApiFacts) -> Iterator[Reason]:
    if facts.guard_off:
        yield no(
            "The quorum guard is off, so a rollout could stop a second member. "
            f"{advise_guard_on(judge(view), view.read_only)}",
            Refusal.QUORUM_AT_RISK,
        )
    silence = view.now - facts.lease_renewed if facts.lease_renewed is not None else 0.0
    if silence > OPERATOR_SILENCE_SECONDS:  # only a warning: two clocks are compared
        yield warn(
            f"The etcd operator last renewed its lease {age(silence)} ago, so its status may be outdated."
        )


def _rollouts(view: ClusterView, facts: ApiFacts) -> Iterator[Reason]:
    # The ClusterOperator follows the etcd operator's own resource with a delay.
    rolling = [o.name for o in facts.operators if o.progressing or (o.name == "etcd" and facts.nodes_behind)]
    barring = [name for name in rolling if name in OPERATORS or name == REBOOTING]
    missing = [name for name in OPERATORS if all(o.name != name for o in facts.operators)]
    if barring:
        word = "operator is" if len(barring) == 1 else "operators are"
        yield no(
            f"The {listed(barring)} {word} rolling out. Wait until the rollout ends.", Refusal.ROLLOUT_RUNNING
        )
    if missing:
        yield no(f"The rollout state of {listed(missing)} could not be read from the API.", Refusal.NO_API)
    if facts.updating:
        to = clean(facts.version, 40)
        yield warn(f"OpenShift is being updated to {to}, so operators will restart etcd and reboot nodes.")
    rest = [clean(name, 60) for name in rolling if name not in barring]
    if rest:
        yield warn(f"Other operators are rolling out: {listed(rest[:4])}.")
    if not barring and is_revision_due(view, facts.revision_voters):
        yield no("An etcd rollout is pending. Wait until it has finished.", Refusal.ROLLOUT_RUNNING)
    elif not barring and not missing:
        yield ok("No rollout is running.")


def _nodes(case: _Case, facts: ApiFacts) -> Iterator[Reason]:
    mine, good = case.row.member.name, True
    known = {node.name: node for node in facts.nodes}
    for node in facts.nodes:
        if not node.ready:
            good = False
            node_state = f"The node {clean(node.name, 100)} is not Ready"
            if node.name == mine:
                yield warn(f"{node_state} already.")
            else:
                yield no(f"{node_state}.", Refusal.NODE_NOT_READY)
    for row in case.health.members:
        name = row.member.name
        if not row.member.started:
            good = False
            continue
        if name not in known:
            good = False
            yield no(f"The API has no node {row.member.label}.", Refusal.NODE_NOT_READY)
        if not pod_ready(facts, name):
            good = False
            pod = facts.pod_on(name)
            readiness = f"{pod.ready}/{pod.containers} ready" if pod else "not known"
            pod_state = f"The etcd pod on {row.member.label} is {readiness}"
            if name == mine and pod:
                yield warn(f"{pod_state} already.")
            else:
                yield no(f"{pod_state}.", Refusal.NODE_NOT_READY)
    bare = sorted(set(known) - {row.member.name for row in case.health.members})
    if bare:
        yield warn(f"No etcd member runs on {listed([clean(name, 100) for name in bare])}.")
    elif good:
        yield ok("All control plane nodes and etcd pods are ready.")


def _backup(case: _Case) -> Iterator[Reason]:
    view = case.view
    off = [b for b in view.known_backups if b.off_cluster and not b.dirty and foreign_to(view, b) is False]
    seen = [(old, b) for b in off if _labels(view, b) and (old := b.age(view.now)) is not None]
    dark = [
        p for p in view.places if not p.place.on_cluster and p.sets.current(view.now, FRESH_PLACE) is None
    ]
    blind = f" {listed([p.place.label for p in dark])} cannot be listed now." if dark else ""
    first = f"Take one first ({WriteKey.BACKUP.shown(view.read_only)})"
    if seen:
        old, last = min(seen, key=lambda aged: aged[0])
        where = f"{age(old)} old ({listed(_labels(view, last))})"
        if old <= view.max_backup_age:
            yield ok(f"The last verified backup off the cluster is {where}.")
        else:
            limit = f"the limit is {age(view.max_backup_age)}"
            yield no(
                f"The last verified backup off the cluster is {where}, but {limit}. {first}.{blind}",
                Refusal.NO_BACKUP,
            )
        return
    last_one = last_proven(view)
    only = f" The last one is only on {listed(last_one.places)}." if last_one else ""
    ahead = next((f" Backup {b.stamp} is dated in the future." for b in off), "")
    only += ahead if all(b.age(view.now) is None for b in off) else ""
    yield no(f"No verified backup is stored off the cluster. {first}.{only}{blind}", Refusal.NO_BACKUP)


def _labels(view: ClusterView, backup: Backup) -> list[str]:
    """Return the off-cluster locations that hold a verified copy and were listed recently."""
    now = {p.place for p in view.places if p.sets.current(view.now, FRESH_PLACE) is not None}
    return [c.place.label for c in backup.copies if c.proven and not c.place.on_cluster and c.place in now]


def _changes(case: _Case) -> Iterator[Reason]:
    """Check the locks on the hosts for running or interrupted procedures that change the cluster."""
    locks: dict[str, Lock] = {}
    for host in case.view.hosts:
        facts = host.facts.current(case.view.now, FRESH_HOST)
        if facts is not None and facts.lock is not None:
            lock = facts.lock.later(host.facts.age(case.view.now) or 0.0)
            locks[lock.run] = min(locks.get(lock.run, lock), lock, key=lambda one: one.silent)
    for lock in locks.values():
        if lock.over or lock.stale:
            yield warn(f"A procedure was interrupted: {lock.sentence}")
        else:
            yield no(f"A procedure is running: {lock.sentence} Wait until it has finished.", Refusal.BUSY)


def _work(case: _Case) -> Iterator[Reason]:
    """Check for running backups on any host, and for other jobs on the member's host."""
    view = case.view
    busy = {host for host, _ in view.writing}
    own, all_seen = case.row.host, True
    for host in view.hosts:
        facts = host.facts.current(view.now, FRESH_HOST)
        jobs = facts.running_jobs if facts else ()
        if any(job.startswith("backup-") for job in jobs):
            busy.add(host.name)
        elif jobs and own is not None and host.name == own.name:
            yield no(
                f"An etcdtui job is running on {host.name} ({clean(jobs[0], 100)}). Wait for it to finish.",
                Refusal.BUSY,
            )
        if facts is None and (own is None or host.name != own.name):
            all_seen = False
            yield warn(f"{host.name} is unreachable, so it was not checked for running backups.")
    hidden = [h.name for h in view.hosts if h.facts.value is not None and not h.facts.value.whole]
    if hidden:
        all_seen = False
        yield warn(f"Running backups cannot be detected on {listed(hidden)}: only API access is available.")
    if busy:
        yield no(f"A backup is running on {listed(sorted(busy))}. Wait for it to finish.", Refusal.BUSY)
    if own is None or own.facts.current(view.now, FRESH_HOST) is None:
        yield no(
            f"The host of {case.name} is unreachable, so it was not checked for running backups.",
            Refusal.STALE_DATA,
        )
    elif all_seen and not busy:
        yield ok("No backup is running.")


def _keeper(case: _Case) -> Iterator[Reason]:
    other = keeper(case.view)
    if other is not None:
        yield no(f"{other.why}. {other.hint}", Refusal.MANAGED_ELSEWHERE)


_RULES: tuple[Callable[[_Case], Iterator[Reason]], ...] = (
    _quorum,
    _itself,
    _the_others,
    _leadership,
    _alarms,
    _restore_pods,
    _platform,
    _changes,
    _backup,
    _work,
)
