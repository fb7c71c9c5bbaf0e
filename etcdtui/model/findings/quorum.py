"""Rules about quorum: lost, one failure from being lost, fewer members than nodes, or healthy."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.quorum_recovery import advise_quorum_recovery
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberState, advise_on_api_access
from etcdtui.model.cluster.open_items import (
    GUARD_OFF_COMMAND,
    format_node_deletion_command,
    is_guard_blocking,
)
from etcdtui.model.cluster.platform import ApiFacts
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    NO_LOGIN_FINDING_KEY,
    NO_NETWORK_FINDING_KEY,
    SPLIT_CLUSTER_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    list_failed_members,
    make_failed_member_key,
)


def check_quorum(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the state of the whole cluster, unless it is healthy."""
    manager = find_external_manager(view)
    if health.level is HealthLevel.NO_QUORUM:
        action = advise_quorum_recovery(view, health)
        source_note = f" Seen from {view.query_host}." if view.query_host else ""
        summary = "Quorum lost: etcd is rejecting writes and the API is down."
        if health.is_stalled_with_leader:
            summary = "Requests are timing out, although the members still follow a leader."
        yield Finding(
            FindingCode.QUORUM_LOST,
            "quorum",
            Severity.CRITICAL,
            summary,
            f"{health.summary}{source_note}",
            action.message,
            member_id=action.member_id,
            action=action,
            alert=Alert.INSUFFICIENT_MEMBERS,
        )
    elif health.level is HealthLevel.UNKNOWN and manager is not None and manager.is_hosted:
        yield Finding(
            FindingCode.HOSTED,
            "unknown",
            Severity.WARNING,
            "etcd is not in this cluster.",
            health.summary,
            manager.hint,
        )
    elif health.level is HealthLevel.UNKNOWN:
        yield Finding(
            FindingCode.STATE_UNKNOWN,
            "unknown",
            Severity.CRITICAL,
            "The state of etcd is unknown.",
            health.summary,
            advise_on_api_access(view)
            or "First restore access to a host or the API; see the other findings.",
            effect_of=(NO_LOGIN_FINDING_KEY, NO_NETWORK_FINDING_KEY),
        )
    elif health.expected_members:
        yield _make_missing_members_finding(view, health)
    elif _has_no_fault_tolerance(health):
        names = text.join_with_and([row.member.label for row in list_failed_members(health)])
        yield Finding(
            FindingCode.NO_TOLERANCE,
            "tolerance",
            Severity.WARNING,
            "One more failure will lose quorum.",
            health.summary,
            f"Do not reboot any control plane node. Recover {names or 'the failed member'} first.",
            effect_of=tuple(make_failed_member_key(row.member) for row in list_failed_members(health)),
        )


def _make_missing_members_finding(view: ClusterView, health: ClusterHealth) -> Finding:
    tolerance = health.quorum.fault_tolerance
    tolerance_note = (
        f"{_format_failure_count(tolerance)} tolerated" if tolerance else "one failure loses quorum"
    )
    member_count = text.format_count(health.quorum.voters, "member")
    step, further_advice = _advise_adding_members(view, health)
    reboot_advice = f"Before any reboot: {view.hints.format_key(ReadKey.MAINTENANCE)}."
    return Finding(
        FindingCode.MEMBERS_MISSING,
        "voters",
        Severity.WARNING,
        f"{member_count} for {health.expected_members} control plane nodes: {tolerance_note}.",
        " ".join((health.summary, *further_advice, reboot_advice)),
        step,
        effect_of=(SPLIT_CLUSTER_FINDING_KEY,),
    )


def _advise_adding_members(view: ClusterView, health: ClusterHealth) -> tuple[str, tuple[str, ...]]:
    """Return the step that adds the missing members, and any further advice."""
    learners = [row.member.label for row in health.members if row.member.learner]
    if any(row.member.learner and not row.member.started for row in health.members):
        return "Start the learner, or remove it if no node is joining. Do not reboot nodes.", ()
    if learners:
        return f"Wait for {text.join_with_and(learners)} to catch up and vote. Do not reboot any node.", ()
    if (manager := find_external_manager(view)) and manager.recovery_hint:
        return manager.recovery_hint, ()
    facts = view.api.value
    if facts is None:
        if _has_operator_files(view):
            return "Make the API reachable: the etcd operator adds the members through it.", ()
        return "Add a member on the other nodes: etcdctl member add", ()
    return _advise_adding_members_from_api(view, health, facts)


def _has_operator_files(view: ClusterView) -> bool:
    """Return whether any host has the backup script, which OpenShift's etcd operator installs."""
    return any(host.facts.value is not None and host.facts.value.has_backup_script for host in view.hosts)


def _advise_adding_members_from_api(
    view: ClusterView, health: ClusterHealth, facts: ApiFacts
) -> tuple[str, tuple[str, ...]]:
    """Return the step that adds the missing members and any further advice, based on their nodes."""
    member_names = {row.member.name for row in health.members if row.member.listed}
    # Without a member list, any node may be the one that has a member.
    nodes_without_member = [node for node in facts.nodes if member_names and node.name not in member_names]
    names = (
        text.join_with_and([text.sanitize(node.name) for node in nodes_without_member]) or "the other nodes"
    )
    replaced_hint = "If another host has taken a node's place, delete that node."
    approve = view.hints.format_write_key(WriteKey.CERTIFICATE_REQUESTS, view.read_only)
    if down_nodes := [node.name for node in nodes_without_member if not node.ready]:
        down_names = text.join_with_and(list(map(text.sanitize, down_nodes)))
        rebuild_hint = f"Then rebuild {down_names} with empty disks, and approve the CSRs ({approve})."
        reason = (
            "The operator keeps waiting for a node that is down. A rebuilt host cannot reuse its old Node."
        )
        delete_command = format_node_deletion_command(facts, down_nodes[0])
        step = f"If {text.sanitize(down_nodes[0])} is gone for good, delete it: {delete_command}"
        return step, (reason, rebuild_hint)
    if not facts.has_etcd_operator:
        return f"Add a member on {names}: etcdctl member add", (replaced_hint,)
    if is_guard_blocking(facts, health) and health.quorum.voters < len(facts.nodes):
        reason = f"The quorum guard is keeping the etcd operator from adding {names}."
        return f"Turn the quorum guard off until all vote: {GUARD_OFF_COMMAND}", (reason,)
    if health.quorum.voters >= len(facts.nodes):
        missing_nodes = text.format_count(health.expected_members - len(facts.nodes), "missing node")
        return f"Build the {missing_nodes} with empty disks, then approve the CSRs: {approve}", ()
    return f"Wait for the etcd operator to add {names}. Do not reboot any node.", (replaced_hint,)


def _has_no_fault_tolerance(health: ClusterHealth) -> bool:
    """Return whether one more failure would lose quorum. Return False while some members have not been
    queried.
    """
    if health.level is not HealthLevel.DEGRADED or health.quorum.fault_tolerance or health.quorum.voters < 2:
        return False
    return not any(row.state is MemberState.UNKNOWN for row in health.members if not row.member.learner)


def _format_failure_count(count: int) -> str:
    return text.format_count(count, "failure")


def check_all_healthy(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report that all members are healthy."""
    if health.level is HealthLevel.HEALTHY and health.source == "etcd" and health.leader is not None:
        tolerated = health.quorum.fault_tolerance
        manager = find_external_manager(view)
        if manager and manager.failure_handling:
            tolerance_note = f"{manager.failure_handling.capitalize()}."
        else:
            failures = _format_failure_count(tolerated) if tolerated else "no failure"
            tolerance_note = f"The cluster tolerates {failures}."
        yield Finding(
            FindingCode.HEALTHY,
            "good",
            Severity.GOOD,
            f"{health.summary} Leader: {health.leader.member.label}.",
            " ".join((tolerance_note, *(f"{check.summary}." for check in health.invariants))),
        )


RULES: tuple[Rule, ...] = (check_quorum, check_all_healthy)
