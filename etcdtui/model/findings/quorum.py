"""Rules about quorum: lost, one failure from being lost, fewer members than nodes, or healthy."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.model.advice.quorum_return import advise_recovery
from etcdtui.model.advice.unsettled import GUARD_OFF_COMMAND, is_guard_blocking, write_node_deletion
from etcdtui.model.cluster.health import ClusterHealth, Level, MemberState, advise_access
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import (
    NO_HOST,
    NO_NETWORK,
    Finding,
    Rule,
    Severity,
    failed_members,
    member_key,
)
from etcdtui.model.hints import ReadKey
from etcdtui.model.write_keys import WriteKey


def quorum(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the state of the whole cluster, unless it is healthy."""
    other = keeper(view)
    if health.level is Level.NO_QUORUM:
        way = advise_recovery(view, health)
        yield Finding(
            Code.QUORUM_LOST,
            "quorum",
            Severity.CRITICAL,
            "Quorum lost: etcd is rejecting writes and the API is down.",
            health.sentence + (f" Seen from {view.speaking}." if view.speaking else ""),
            way.sentence,
            member_id=way.member_id,
            way=way,
            alert=Alert.INSUFFICIENT_MEMBERS,
        )
    elif health.level is Level.UNKNOWN and other is not None and other.hosted:
        yield Finding(
            Code.HOSTED,
            "unknown",
            Severity.WARNING,
            "etcd is not in this cluster.",
            health.sentence,
            other.hint,
        )
    elif health.level is Level.UNKNOWN:
        yield Finding(
            Code.STATE_UNKNOWN,
            "unknown",
            Severity.CRITICAL,
            "The state of etcd is unknown.",
            health.sentence,
            advise_access(view) or "First restore access to a host or the API; see the other findings.",
            effect_of=(NO_HOST, NO_NETWORK),
        )
    elif health.nodes:
        yield _fewer_members_than_nodes(view, health)
    elif _at_the_limit(health):
        names = text.listed([row.member.label for row in failed_members(health)])
        yield Finding(
            Code.NO_TOLERANCE,
            "tolerance",
            Severity.WARNING,
            "One more failure will lose quorum.",
            health.sentence,
            f"Do not reboot any control plane node. Recover {names or 'the failed member'} first.",
            effect_of=tuple(member_key(row.member) for row in failed_members(health)),
        )


def _fewer_members_than_nodes(view: ClusterView, health: ClusterHealth) -> Finding:
    tolerates = health.quorum.tolerance
    limit = f"{_failures(tolerates)} tolerated" if tolerates else "one failure loses quorum"
    members = text.counted(health.quorum.voters, "member")
    step, more = _next_member(view, health)
    return Finding(
        Code.MEMBERS_MISSING,
        "voters",
        Severity.WARNING,
        f"{members} for {health.nodes} control plane nodes: {limit}.",
        " ".join((health.sentence, *more, f"Before any reboot: {ReadKey.MAINTENANCE}.")),
        step,
    )


def _next_member(view: ClusterView, health: ClusterHealth) -> tuple[str, tuple[str, ...]]:
    """Return the step that adds the missing members, and any further advice."""
    learners = [row.member.label for row in health.members if row.member.learner]
    if any(row.member.learner and not row.member.started for row in health.members):
        return "Start the learner, or remove it if no node is joining. Do not reboot nodes.", ()
    if learners:
        return f"Wait for {text.listed(learners)} to catch up and vote. Do not reboot any node.", ()
    if (other := keeper(view)) and other.recovery:
        return other.recovery, ()
    facts = view.api.value
    if facts is None:
        if _has_operator_files(view):
            return "Make the API reachable: the etcd operator adds the members through it.", ()
        return "Add a member on the other nodes: etcdctl member add", ()
    return _next_member_by_api(view, health, facts)


def _has_operator_files(view: ClusterView) -> bool:
    """Return whether any host has the backup script, which OpenShift's etcd operator installs."""
    return any(host.facts.value is not None and host.facts.value.backup_script for host in view.hosts)


def _next_member_by_api(
    view: ClusterView, health: ClusterHealth, facts: ApiFacts
) -> tuple[str, tuple[str, ...]]:
    members = {row.member.name for row in health.members if row.member.listed}
    # Without a member list, any node may be the one that has a member.
    without = [node for node in facts.nodes if members and node.name not in members]
    names = text.listed([text.clean(node.name) for node in without]) or "the other nodes"
    replaced = "If another host has taken a node's place, delete that node."
    approve = WriteKey.REQUESTS.shown(view.read_only)
    if down := [node.name for node in without if not node.ready]:
        dead = text.listed(list(map(text.clean, down)))
        rebuild = f"Then rebuild {dead} with empty disks, and approve the CSRs ({approve})."
        why = "The operator keeps waiting for a node that is down. A rebuilt host cannot reuse its old Node."
        delete_command = write_node_deletion(facts, down[0])
        step = f"If {text.clean(down[0])} is gone for good, delete it: {delete_command}"
        return step, (why, rebuild)
    if not facts.etcd_operator:
        return f"Add a member on {names}: etcdctl member add", (replaced,)
    if is_guard_blocking(facts, health) and health.quorum.voters < len(facts.nodes):
        why = f"The quorum guard is keeping the etcd operator from adding {names}."
        return f"Turn the quorum guard off until all vote: {GUARD_OFF_COMMAND}", (why,)
    if health.quorum.voters >= len(facts.nodes):
        missing = text.counted(health.nodes - len(facts.nodes), "missing node")
        return f"Build the {missing} with empty disks, then approve the CSRs: {approve}", ()
    return f"Wait for the etcd operator to add {names}. Do not reboot any node.", (replaced,)


def _at_the_limit(health: ClusterHealth) -> bool:
    """Return whether one more failure would lose quorum. Return False while some members have not been
    queried.
    """
    if health.level is not Level.DEGRADED or health.quorum.tolerance or health.quorum.voters < 2:
        return False
    return not any(row.state is MemberState.UNKNOWN for row in health.members if not row.member.learner)


def _failures(number: int) -> str:
    return text.counted(number, "failure")


def calm(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report that all members are healthy."""
    if health.level is Level.HEALTHY and health.source == "etcd" and health.leader is not None:
        tolerated = health.quorum.tolerance
        other = keeper(view)
        failures = _failures(tolerated) if tolerated else "no failure"
        usual = f"The cluster tolerates {failures}."
        yield Finding(
            Code.HEALTHY,
            "good",
            Severity.GOOD,
            f"{health.sentence} Leader: {health.leader.member.label}.",
            f"{other.failure.capitalize()}." if other and other.failure else usual,
        )


RULES: tuple[Rule, ...] = (quorum, calm)
