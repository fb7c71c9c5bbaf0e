"""Assesses the health of the whole cluster from a view: a level, the quorum and a one-sentence summary.

Quorum is reported as lost only if enough voters are known not to be voting: they report it themselves, their
process is down, or two independent checks fail to reach them. A member that merely could not be queried is
not evidence.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import IntEnum

from etcdtui.model.cluster.member_state import DENYING, MemberHealth, MemberState, is_slow, member_rows
from etcdtui.model.cluster.quorum import Quorum, quorum_of
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import FRESH, FRESH_API, ClusterView, HostView
from etcdtui.model.problems import ACCESS, Fault

__all__ = ["ClusterHealth", "Level", "MemberHealth", "MemberState", "in_words", "is_slow", "judge"]


class Level(IntEnum):
    """The health level of a cluster. Its value is the exit code of ``etcdtui status``."""

    HEALTHY = 0
    DEGRADED = 1
    NO_QUORUM = 2
    UNKNOWN = 3

    @property
    def word(self) -> str:
        return {0: "HEALTHY", 1: "DEGRADED", 2: "NO QUORUM", 3: "CANNOT TELL"}[self.value]


@dataclass(frozen=True, slots=True)
class ClusterHealth:
    """The assessed health of a cluster.

    ``age`` is the number of seconds since the oldest confirmed read that the assessment relies on or, without
    such a read, since the latest known fact. ``expected_members`` is the number of control plane nodes if all
    voters are healthy but there are fewer voters than nodes; otherwise it is 0.
    """

    level: Level
    quorum: Quorum
    sentence: str
    # "operator" if the status came from the API because etcd itself did not respond.
    source: str = "etcd"
    age: float | None = None
    members: tuple[MemberHealth, ...] = field(default=())
    nodes: int = 0

    @property
    def leader(self) -> MemberHealth | None:
        return next((m for m in self.members if m.role == "leader"), None)

    def member(self, member_id: int) -> MemberHealth | None:
        return next((m for m in self.members if m.member.id == member_id), None)

    @property
    def all_well(self) -> bool:
        """Whether all existing voters are healthy, even if the control plane has more nodes than voters."""
        return self.level is Level.HEALTHY or self.nodes > 0

    @property
    def doubtful(self) -> bool:
        """Whether another query host might get a better result."""
        return self.level in (Level.NO_QUORUM, Level.UNKNOWN)


def judge(view: ClusterView) -> ClusterHealth:
    """Return the cluster's health as shown in the header and the member table."""
    rows = member_rows(view)
    voters = [row for row in rows if not row.member.learner]
    quorum = quorum_of([r.member for r in rows], [r.member.id for r in rows if r.votes])
    age = max((row.age for row in voters if row.votes and row.age is not None), default=None)
    if age is None:
        age = min((row.age for row in rows if row.age is not None), default=None)

    def verdict(level: Level, sentence: str) -> ClusterHealth:
        return ClusterHealth(level, quorum, sentence, "etcd", age, rows)

    unwell = [row for row in voters if not row.well]
    if quorum.present:
        if not unwell:
            members = "member" if quorum.voters == 1 else "members"
            all_of = f"{quorum.voters}/{quorum.voters} {members} healthy"
            nodes = _more_nodes(view, quorum)
            if nodes:
                text = f"{all_of}, but the control plane has {nodes} nodes."
                return replace(verdict(Level.DEGRADED, text), nodes=nodes)
            return verdict(Level.HEALTHY, f"{all_of}.")
        kept = f"{quorum.healthy} of {quorum.voters} healthy, {quorum.needed} needed"
        return verdict(Level.DEGRADED, f"{_names(unwell)}. Quorum holds: {kept}.")
    voting = [row for row in voters if row.votes]
    if voting:
        # A confirmed read needs a quorum, even if the members that took part are unreachable from here.
        reads = f"{_names(unwell)}. {voting[0].member.label} still serves quorum reads."
        asking = all(row.problem is None or row.problem.fault is Fault.NOT_ASKED for row in unwell)
        return verdict(Level.UNKNOWN if asking else Level.DEGRADED, reads)
    out = sum(1 for row in voters if _cannot_vote(view, row))
    if voters and quorum.voters - out < quorum.needed:
        return verdict(
            Level.NO_QUORUM,
            f"{quorum.healthy} of {quorum.voters} members healthy, {quorum.needed} needed: {_names(unwell)}.",
        )
    asked = any(row.problem is not None and row.problem.fault is not Fault.NOT_ASKED for row in voters)
    if asked and _link_alive(view):
        # etcd itself was queried, and the operator's report may be older.
        return verdict(Level.UNKNOWN, f"{_names(unwell)}, seen from {view.speaking} only.")
    return _by_operator(view, rows, quorum) or verdict(Level.UNKNOWN, _why_unknown(view))


def _more_nodes(view: ClusterView, quorum: Quorum) -> int:
    """Return the number of control plane nodes if it exceeds the number of voters, and 0 otherwise.

    The count comes from the last API response, however old, because nodes rarely change. Without one, the
    configured hosts are counted, but only if the cluster cannot afford to lose a voter, because one of those
    hosts may have been removed permanently.
    """
    facts = view.api.value
    if facts is not None and facts.nodes:
        count = max(len(facts.nodes), facts.replicas)  # a Node is deleted before its host is rebuilt
    else:
        count = 0 if quorum.tolerance else len(view.hosts)
    return count if count > quorum.voters else 0


def _cannot_vote(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether the member is known not to be voting. One that is unreachable by only one path may still
    vote.
    """
    if row.state in DENYING or row.state is MemberState.UNSTARTED:
        return True
    fault = row.problem.fault if row.problem else None
    if fault in (Fault.REFUSED, Fault.DROPPED):
        return True
    if fault not in (Fault.SILENT, Fault.UNREACHABLE) or not _link_alive(view):
        return False
    # Require a second piece of evidence: the member's host is unreachable too, the query ran on the
    # member's own host, or two hosts got the same result.
    host = row.host
    if host is not None and (host.link.problem is not None or host.name == view.speaking):
        return True
    return len(view.seen_from) >= 2 or (view.voices <= 1 and view.speaking != "")


def _link_alive(view: ClusterView) -> bool:
    host = next((h for h in view.hosts if h.name == view.speaking), None)
    return host is not None and host.link.current(view.now, FRESH) is not None


def _names(rows: list[MemberHealth]) -> str:
    return ", ".join(f"{row.member.label} {in_words(row.state)}" for row in rows)


def not_in_cluster(view: ClusterView, health: ClusterHealth, host: HostView) -> bool:
    """Return whether the host has neither a member nor a node, so it was replaced or is misconfigured."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None or not facts.nodes or not health.members:
        return False
    known = {node.name for node in facts.nodes}
    known |= {row.member.name for row in health.members}
    known |= {row.host.name for row in health.members if row.host is not None}
    return not {host.name, host.node} & known


def in_words(state: MemberState) -> str:
    """Return the phrase that follows a member's name in a sentence, such as "is not responding"."""
    return {
        MemberState.SILENT: "is not responding",
        MemberState.TLS: "fails the TLS handshake",
        MemberState.ALARM: "has an alarm",
        MemberState.NO_LEADER: "has no leader",
        MemberState.ISOLATED: "cannot reach the quorum",
        MemberState.UNSTARTED: "never started",
        MemberState.FOREIGN: "is not the listed member",
        MemberState.UNKNOWN: "has not responded yet",
    }.get(state, f"is {state.value}")


def _by_operator(view: ClusterView, rows: tuple[MemberHealth, ...], seen: Quorum) -> ClusterHealth | None:
    """Return the health that the etcd operator reports through the API, or None if there is no current
    report.
    """
    facts = view.api.current(view.now, FRESH_API)
    if facts is None or facts.word is None:
        return None
    word = facts.word
    quorum = Quorum(max(word.members, seen.voters), word.available)
    sentence = f"The etcd operator reports: {word.message}. etcd itself was not queried."
    nodes = 0
    if not quorum.present:
        # Without a quorum the operator cannot update its report, so this one is outdated.
        level = Level.UNKNOWN
    else:
        nodes = _more_nodes(view, quorum) if quorum.healthy == quorum.voters else 0
        level = Level.HEALTHY if quorum.healthy == quorum.voters and not nodes else Level.DEGRADED
    return ClusterHealth(level, quorum, sentence, "operator", view.api.age(view.now), rows, nodes)


def advise_access(view: ClusterView) -> str:
    """Return what to do if the API login is what prevents querying etcd, and "" otherwise."""
    if any(host.reach is Reach.SSH for host in view.hosts):
        return ""
    for problem in (view.api.problem, *(host.link.problem for host in view.hosts)):
        if problem is not None and problem.fault in ACCESS:
            return problem.hint
    if view.api.value and view.api.value.missing and not view.hosts:
        return "Log in with the cluster-reader role, or specify a node: --ssh core@HOST"
    return ""


def _why_unknown(view: ClusterView) -> str:
    other = keeper(view)
    if other is not None and other.hosted:
        return f"Not in this cluster: {other.why}."
    silent = [host.link.problem for host in view.hosts if host.link.problem]
    if view.hosts and len(silent) == len(view.hosts):
        return f"No host is reachable {view.hosts[0].reach.by}: {silent[0].message}"
    unusable = [h for h in view.hosts if h.link.current(view.now, FRESH) is not None and not view.speaking]
    for host in unusable:
        way = "SSH works" if host.reach is Reach.SSH else "Access via the API works"
        if host.facts.problem is not None:
            return f"{way}, but etcd cannot be queried from {host.name}: {host.facts.problem.message}"
        if host.missing:
            return f"{way}, but etcd cannot be queried from {host.name}: {host.missing[0]}"
    if view.api_configured and view.api.problem and not view.hosts:
        return f"The API is not responding: {view.api.problem.message}"
    if view.api.value and view.api.value.missing and not view.hosts:
        return "This login cannot see any control plane nodes."
    return "No response yet."
