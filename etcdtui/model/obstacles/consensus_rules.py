"""Rules about what the members must agree on: the leader and the invariants."""

from collections.abc import Iterator

from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.diagnosis.slowness.next_leader import choose_next_leader
from etcdtui.model.obstacles.obstacle import Obstacle, ObstacleKind, format_as_clause
from etcdtui.model.obstacles.situation import Situation


def require_agreed_leader(situation: Situation) -> Iterator[Obstacle]:
    """Also warn if the target is that leader."""
    view, rows, leader = situation.view, situation.health.members, situation.health.leader
    leader_ids = {row.status.leader_id for row in rows if row.is_current and row.status}
    leader_ids.discard(0)  # reported by a member that knows no leader
    if len(leader_ids) > 1:
        yield Obstacle(Refusal.NO_LEADER, "the members report different leaders", "Wait for the election.")
    elif leader is None:
        yield Obstacle(Refusal.NO_LEADER, "the leader is unknown", kind=ObstacleKind.UNKNOWN)
    elif situation.peers and leader.member.id == situation.node.member_id:
        successor = choose_next_leader(view, leader.member.id)
        key = view.hints.format_write_key(WriteKey.LEADERSHIP, view.read_only)
        if not view.read_only and all(host.access_method is AccessMethod.SSH for host in view.hosts):
            prepare = view.hints.format_cli_command("maintenance", situation.label, "--prepare", "--yes")
            key = view.hints.choose_wording(key, prepare)
        hint = cite_hint(f"Move leadership to {successor.member.label} first", key) if successor else ""
        yield Obstacle.from_warning(Refusal.MEMBER_LEADS, f"{situation.label} is the leader", hint)


def require_invariants(situation: Situation) -> Iterator[Obstacle]:
    """One that was not checked only warns. So does a stale API server, which a reboot cures."""
    for check in situation.health.invariants:
        reason = format_as_clause(check.summary)
        code = Refusal.ALARM if check.invariant is Invariant.NO_ALARM else Refusal.MEMBER_UNHEALTHY
        if check.invariant is Invariant.API_CURRENT:
            if check.is_violated:
                yield Obstacle.from_warning(code, reason)
        elif check.is_violated:
            yield Obstacle(code, reason, violation=check)
        elif check.state is not InvariantState.HOLDS:
            yield Obstacle.from_warning(code, reason)
