"""Decides whether a restore is needed, what the alternatives are, and what each backup would lose. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from etcdtui.model.advice.defragmentation import NOSPACE, is_only_full
from etcdtui.model.advice.next_step import advise_member
from etcdtui.model.advice.quorum_return import Prospect, QuorumReturn, assess_return, is_startable, name_some
from etcdtui.model.advice.surviving_data import Gap, Survivor, best, gap, rank
from etcdtui.model.advice.surviving_data import in_words as data_of
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.backup_inventory import foreign_to, looked_in
from etcdtui.model.cluster.health import ClusterHealth, Level, MemberHealth, in_words, judge
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.surplus_member import surplus
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.hints import name_command
from etcdtui.model.write_keys import advise_repair
from etcdtui.text import listed
from etcdtui.way_on import WayKind

ANSWERING: Final = (Level.HEALTHY, Level.DEGRADED)


class Need(StrEnum):
    """Whether a restore is needed."""

    NO = "NO"
    YES = "YES"
    # It depends on unreachable hosts, and only the user knows whether they will come back
    ONLY_IF = "ONLY IF"
    UNKNOWN = "NOT KNOWN"


class AlternativeKind(StrEnum):
    """Alternatives to restoring a backup."""

    RECOVER = "recover"  # create deleted objects again, through the API
    REPLACE = "replace"  # replace one member
    START = "start"  # open the diagnosis of a member that still has its data
    QUORUM = "quorum restore"


@dataclass(frozen=True, slots=True)
class Alternative:
    """An alternative to a restore: an instruction and its reason.

    ``kind`` is None if etcdtui has no action for it. ``member_id`` is the affected member.
    """

    title: str
    reason: str = ""
    kind: AlternativeKind | None = None
    member_id: int | None = None

    @property
    def sentence(self) -> str:
        return f"{self.title}. {self.reason}".rstrip()


def offer_recovery() -> Alternative:
    reason = f"It changes nothing else. Run: {name_command('recover BACKUP -n NAMESPACE')}"
    return Alternative("If something was deleted, recover only that", reason, AlternativeKind.RECOVER)


@dataclass(frozen=True, slots=True)
class Advice:
    """Whether a restore is needed, with the evidence and the alternatives.

    ``reason`` explains ``need``. ``facts`` are labelled lines about etcd, the API and SSH.
    ``survivor_descriptions`` and ``backup_descriptions`` correspond to ``ranked_survivors`` and ``gaps``.
    """

    need: Need
    reason: str
    facts: tuple[tuple[str, str], ...]
    ways: tuple[Alternative, ...]
    survivors: tuple[str, ...]
    backups: tuple[str, ...]
    ranked: tuple[Survivor, ...] = ()
    gaps: tuple[Gap, ...] = ()

    @property
    def answer(self) -> str:
        separator = " " if self.need is Need.ONLY_IF else ". "  # its reason completes the sentence
        return f"{self.need.value}{separator}{self.reason}"

    @property
    def recommends_restore(self) -> bool:
        """Whether to recommend a restore.

        This includes hosts that may come back, because the plan has the user confirm that each of them stays
        off.
        """
        return self.need in (Need.YES, Need.ONLY_IF)

    @property
    def newest(self) -> Survivor | None:
        return best(self.ranked)


def advise(
    view: ClusterView,
    survivors: Sequence[Survivor],
    backups: Sequence[Backup],
    quorum_hosts: frozenset[str] | None = None,
) -> Advice:
    """Derive the advice from the cluster state, the data found on the hosts, and the backups in all
    locations.

    ``quorum_hosts`` are the hosts that have quorum-restore.sh, or None if that is unknown.
    """
    health = judge(view)
    ranked = rank(survivors)
    newest = best(ranked)
    gaps = tuple(gap(b, newest, foreign=foreign_to(view, b), now=view.now) for b in backups)
    need, reason, ways = _answer(view, health, ranked, gaps)
    lost = health.level is Level.NO_QUORUM and not keeper(view)
    sound = best(candidate for candidate in ranked if not candidate.cannot_start)
    if lost and sound is not None and (quorum_hosts is None or quorum_hosts):
        ways = (*ways, _quorum_restore(sound, quorum_hosts))
    answers = health.level in ANSWERING
    return Advice(
        need,
        reason,
        _facts(view, health),
        ways,
        # Members of a working cluster only differ because they were queried at different times.
        survivors=tuple(data_of(s, None if answers and s.running else newest, view.now) for s in ranked),
        backups=tuple(one.sentence for one in gaps) or ("No backup is known.",),
        ranked=ranked,
        gaps=gaps,
    )


_Answer = tuple[Need, str, tuple[Alternative, ...]]


def _answer(
    view: ClusterView, health: ClusterHealth, ranked: Sequence[Survivor], gaps: Sequence[Gap]
) -> _Answer:
    if other := keeper(view):
        return (
            Need.UNKNOWN,
            f"{other.why[:1].upper()}{other.why[1:]}.",
            (Alternative(other.hint.rstrip(".")),),
        )
    if health.level is Level.UNKNOWN:
        hosts = "Check the hosts and the network"
        return Need.UNKNOWN, "Quorum cannot be checked.", (Alternative(hosts, health.sentence),)
    if health.level is Level.NO_QUORUM:
        return _without_quorum(view, assess_return(view, health, ranked))
    state = "etcd is healthy" if health.level is Level.HEALTHY else "etcd has quorum"
    unwell = [row for row in health.members if not row.well and not row.member.learner]
    ways = [_advise_repair(view, health, row) for row in unwell if not is_only_full(row)]
    if full := [row for row in unwell if is_only_full(row)]:
        how = advise_repair(f"clear the {NOSPACE} alarm", view.read_only, full[0].member.label)
        ways.append(Alternative("Free space in the database", how))
    if any(one.comparable for one in gaps):
        ways.append(offer_recovery())
    return Need.NO, f"{state}. {_would_lose(view, gaps)}", tuple(ways)


def _would_lose(view: ClusterView, gaps: Sequence[Gap]) -> str:
    """Describe what restoring the most recent usable backup would lose."""
    ours = [one for one in gaps if one.comparable]
    if not ours:
        return f"No backup of this cluster is known. {looked_in(view)}".strip()
    least = min(ours, key=lambda g: (g.revisions is None, g.revisions or 0, g.seconds or 0.0))
    return f"A restore would lose {least.loss}."


def _advise_repair(view: ClusterView, health: ClusterHealth, row: MemberHealth) -> Alternative:
    name, seen = row.member.label, get_diagnosis(view, row.member.id)
    kind = advise_member(view, health, row).kind
    why = f"{seen.trouble}." if seen else f"It {in_words(row.state)}."
    if seen is None or kind is WayKind.REPLACE:
        verb = "Replace" if seen else "Repair or replace"
        if surplus(view, row.member):
            verb = "Remove"
        return Alternative(f"{verb} {name}", why, AlternativeKind.REPLACE, row.member.id)
    verb = "Wait for" if kind is WayKind.WAIT else "Repair"
    return Alternative(f"{verb} {name}", why, *_open([row]))


# -- without a quorum


def _without_quorum(view: ClusterView, found: QuorumReturn) -> _Answer:
    returns = "Quorum can be regained without a restore or data loss."
    if found.prospect is Prospect.LOST:
        return Need.YES, "Too few members still have their data to form a quorum.", ()
    if found.prospect <= Prospect.WAITS:
        return Need.NO, returns, (_find_cause(found),)
    stopped = found.select(Prospect.STOPPED)[: found.count_missing(Prospect.STOPPED)]
    starts = (_start(view, found, stopped),) if stopped else ()
    if found.prospect is Prospect.STOPPED:
        return Need.NO, returns, starts
    rows = found.select(found.prospect, Prospect.DOUBTFUL)
    missing_votes = found.count_missing(Prospect.DOUBTFUL)
    names = name_some(rows, missing_votes)
    if found.prospect is Prospect.AWAY:
        back = Alternative(f"Bring back {names}, if you can", "That regains quorum without data loss.")
        fatal_losses = len(rows) - missing_votes + 1
        condition = f"{name_some(rows, fatal_losses)} {'is' if fatal_losses == 1 else 'are'} gone for good."
        return Need.ONLY_IF, condition, (back, *starts)
    look = Alternative(f"Check etcd on {names}", "Quorum may return without a restore.", *_open(rows))
    seen = get_diagnosis(view, rows[0].member.id)
    if seen is not None and not seen.repairable:
        return Need.UNKNOWN, f"{seen.trouble}. Its data may be intact.", (look, *starts)
    return Need.UNKNOWN, f"The data of {names} could not be read, but may be intact.", (look, *starts)


def _find_cause(found: QuorumReturn) -> Alternative:
    """Return the advice for when enough members are running but they still have no quorum."""
    waiting = found.select(Prospect.WAITS)
    rows = waiting or found.select(Prospect.ANSWERS)
    one = len(rows) == 1
    subject = "It is" if one else "They are"
    if waiting:
        why = f"{subject} running but not responding."
    else:
        why = f"{subject} running without a leader. Check the network between the members."
    return Alternative(f"Find the cause on {_labels(rows)}", why, *_open(rows))


def _start(view: ClusterView, found: QuorumReturn, rows: Sequence[MemberHealth]) -> Alternative:
    """Return the advice to start members, but no more than the quorum needs."""
    start = all(row.state is MemberState.DOWN and is_startable(view, row) for row in rows)
    others = found.select(Prospect.ANSWERS, Prospect.WAITS)
    waits = f"{_labels(others)} {'is' if len(others) == 1 else 'are'} waiting"
    them = "it" if len(rows) == 1 else "them"
    whole = found.prospect is Prospect.STOPPED
    with_them = f" {waits} for {them} to regain quorum." if others and whole else ""
    title = f"{'Start' if start else 'Repair'} etcd on {_labels(rows)}"
    return Alternative(title, f"The data is intact.{with_them}", *_open(rows))


def _open(rows: Sequence[MemberHealth]) -> tuple[AlternativeKind, int]:
    """Return the kind and member ID of an alternative that opens the first member's diagnosis."""
    return AlternativeKind.START, rows[0].member.id


def _labels(rows: Sequence[MemberHealth]) -> str:
    return listed([row.member.label for row in rows])


def _quorum_restore(newest: Survivor, hosts: frozenset[str] | None) -> Alternative:
    """Return the alternative that needs no backup. ``hosts`` must not be empty."""
    if hosts is None or newest.host in hosts:
        reason = f"It keeps all data of {newest.name}."
    else:
        reason = f"quorum-restore.sh is on {listed(sorted(hosts))}, but not on {newest.host}."
    return Alternative(f"Quorum restore from {newest.name}", reason, AlternativeKind.QUORUM)


# -- known facts


def needs_ssh(view: ClusterView) -> str:
    """Return an instruction to set up SSH on hosts that respond only through the API, or "" if there are
    none.

    For a host that does not respond at all, the user confirms that it is off instead.
    """
    hosts = [h.name for h in view.hosts if h.reach is not Reach.SSH and h.link.problem is None and h.link.at]
    if not hosts:
        return ""
    return f"A restore needs SSH because it takes the API down. Set up SSH for {listed(hosts)}."


def _facts(view: ClusterView, health: ClusterHealth) -> tuple[tuple[str, str], ...]:
    facts = view.api.current(view.now, FRESH_API)
    if not view.api_configured:
        api = "not configured"
    elif facts is not None and view.api.problem is None:
        api = "responding"
    elif health.level is Level.NO_QUORUM:
        api = "not responding, because it needs etcd"
    else:
        api = f"not responding: {view.api.problem.message}" if view.api.problem else "not responding"
    said = [("etcd", health.sentence), ("API", api)]
    silent = [host.name for host in view.hosts if host.link.problem is not None]
    if silent:
        said.append(("SSH", f"{listed(silent)} unreachable"))
    if needs_ssh(view):
        said.append(("SSH", needs_ssh(view)))
    return tuple(said)
