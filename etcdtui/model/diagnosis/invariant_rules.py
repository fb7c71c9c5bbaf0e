"""Rules for a member that responds, while the cluster violates one of its invariants."""

from etcdtui.advice_text import Advice, lower_first
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.invariants.checks import (
    Invariant,
    InvariantCheck,
    find_peer_port_check,
    list_peer_links,
    list_removed_alarm_members,
)
from etcdtui.model.cluster.invariants.former_members import has_restored_leader, list_former_ids
from etcdtui.model.cluster.invariants.observations import PortState
from etcdtui.model.cluster.invariants.revisions import compare_revisions
from etcdtui.model.cluster.member_state import NO_QUORUM_STATES, MemberState
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Confidence, Diagnosis, RecommendedAction
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.slowness.slow_rules import get_bottleneck
from etcdtui.model.sources.evidence_rows import EvidenceRow, EvidenceRows, make_rows
from etcdtui.text import join_with_and

_MTU_STEP = "Check that large packets pass between the hosts (MTU). Do not replace it"


def diagnose_old_cluster(evidence: Evidence) -> Diagnosis | None:
    """Beside a superseded cluster, the restored member looks like the one to repair or replace."""
    violation = evidence.health.find_violation(Invariant.ONE_CLUSTER)
    if violation is None or not violation.old_members:
        return None
    return Diagnosis(
        Cause.OTHER_CLUSTER,
        lower_first(violation.summary),
        _format_reasons(violation),
        Confidence.CERTAIN,
        advise_stopping_old_cluster(evidence.view, violation),
        advice=RecommendedAction.LEAVE,
    )


def advise_stopping_old_cluster(view: ClusterView, violation: InvariantCheck) -> str:
    old_members, restored = join_with_and(violation.old_members), set(list_former_ids(view).values())
    hosts = [host for host in view.hosts if host.name in restored]
    # An undo or a person has stopped the restored cluster, perhaps in order to keep the old one.
    if all(host.facts.value and "etcd-pod.yaml" not in host.facts.value.manifests for host in hosts):
        return Advice(
            f"The restored etcd on {join_with_and(sorted(restored))} has been stopped. Decide which cluster "
            "has the data to keep before you start or stop either. See",
            view.hints.format_help_command("health"),
        )
    if not has_restored_leader(view):
        first = (
            f"Bring back etcd on {join_with_and(sorted(restored))}, which has the restored data. Only then "
            f"power off {old_members}, which may be the only cluster that works."
        )
    else:
        first = f"Power off {old_members} before clients write more there."
    return Advice(
        f"{first} If that cluster has the data to keep, see",
        view.hints.format_help_command("health"),
    )


def diagnose_stalled_writes(evidence: Evidence) -> Diagnosis | None:
    """Detect raft traffic that does not arrive although connections can be opened."""
    if evidence.row.state in NO_QUORUM_STATES:
        return _diagnose_cut_off_with_open_ports(evidence)
    violation = evidence.health.find_violation(Invariant.WRITES_COMMIT)
    if violation is None or not evidence.row.is_healthy:
        return None
    bottleneck = get_bottleneck(evidence)
    if bottleneck is not None and bottleneck.cause is Cause.SLOW_DISK:
        return bottleneck
    # The stall is measured, but its cause is only inferred: heartbeats are small, and log entries are not.
    return Diagnosis(
        Cause.WRITES_STALLED,
        f"{evidence.name} serves reads, but no write is being committed",
        _format_reasons(violation),
        alternative_causes=(Cause.NETWORK, Cause.SLOW_DISK),
    )


def _diagnose_cut_off_with_open_ports(evidence: Evidence) -> Diagnosis | None:
    """Detect a member that is cut off although every connection to and from it is accepted."""
    if not any(row.is_voting for row in evidence.health.members):
        return None
    checks = [
        find_peer_port_check(evidence.view, source, target)
        for source, target in list_peer_links(evidence.health.members)
        if evidence.row in (source, target)
    ]
    cut_off_at = evidence.row.since or evidence.probe.started_at
    if not checks or not all(
        check is not None and check.state is PortState.OPEN and check.started_at >= cut_off_at
        for check in checks
    ):
        return None
    return Diagnosis(
        Cause.CUT_OFF,
        f"etcd on {evidence.name} is up, but cut off from the other members",
        (
            EvidenceRow("Leader", "the other members have one"),
            EvidenceRow("Peer ports", "open in both directions"),
        ),
        step=_MTU_STEP,
        alternative_causes=(Cause.TLS, Cause.SLOW_DISK),
    )


def diagnose_broken_invariant(evidence: Evidence) -> Diagnosis | None:
    """Diagnose a voting member that is part of a violation, so that it is never called healthy."""
    if not evidence.row.is_voting:
        return None
    return (
        _diagnose_different_revisions(evidence)
        or _diagnose_leftover_alarm(evidence)
        or _diagnose_closed_peer_port(evidence)
        or _diagnose_second_cluster(evidence)
    )


def _diagnose_different_revisions(evidence: Evidence) -> Diagnosis | None:
    """Advise a replacement only for a member that lacks what an agreeing majority has."""
    violation = evidence.health.find_violation(Invariant.SAME_REVISION)
    if violation is None:
        return None
    member_id, reasons = evidence.row.member.id, _format_reasons(violation)
    status = evidence.row.status
    is_named_by_alarm = status is not None and member_id in status.corrupt_members
    confidence = Confidence.UNSURE
    if member_id in violation.member_ids:
        if step := advise_repeating_restore(evidence.view, evidence.health):
            summary = f"{evidence.name} joined without the revisions that a restore added"
            return Diagnosis(
                Cause.DIVERGED, summary, reasons, Confidence.CERTAIN, step, advice=RecommendedAction.LEAVE
            )
        if all(gap.ahead_id != member_id for gap in compare_revisions(evidence.view).gaps):
            summary = f"{evidence.name} holds different data than the other members"
            return Diagnosis(Cause.DIVERGED, summary, reasons, Confidence.CERTAIN)
        summary, confidence = f"{evidence.name} has writes that the other members lack", Confidence.LIKELY
    elif not violation.member_ids:
        summary = "members hold different data, and no majority agrees"
    elif is_named_by_alarm:  # etcd names whoever differs from the leader, even if the leader is wrong
        summary = f"the CORRUPT alarm names {evidence.name}, but its revision agrees with the majority"
    else:
        return None
    hashes = evidence.view.hints.format_key(ReadKey.HASHES)
    step = f"Compare all members ({hashes}), and save a snapshot of each. Do not remove any yet"
    return Diagnosis(Cause.DIVERGED, summary, reasons, confidence, step, advice=RecommendedAction.LEAVE)


def advise_repeating_restore(view: ClusterView, health: ClusterHealth) -> str:
    """Return the step if the members with a restore's revisions have no majority, and otherwise "".

    A replacement would not help, because its new member would replay the same log.
    """
    comparison = compare_revisions(view)
    if not comparison.restored_ids or len(comparison.restored_ids) >= max(2, health.quorum.needed):
        return ""
    restored, behind = (
        join_with_and([row.member.label for row in health.members if row.member.id in ids])
        for ids in (comparison.restored_ids, comparison.minority_ids)
    )
    key = view.hints.format_write_key(WriteKey.RESTORE, view.read_only)
    return Advice(
        f"Keep {restored}. On {behind}, move etcd-pod.yaml out of /etc/kubernetes/manifests. Abandon "
        f"any running restore, then continue from {restored} again:",
        key,
    )


def _diagnose_leftover_alarm(evidence: Evidence) -> Diagnosis | None:
    removed_ids = list_removed_alarm_members(evidence.health.members)
    if not removed_ids or evidence.row.state is MemberState.ALARM:
        return None
    hashes = evidence.view.hints.format_key(ReadKey.HASHES)
    return Diagnosis(
        Cause.STALE_ALARM,
        f"{evidence.name} is rejecting writes because of a removed member's CORRUPT alarm",
        make_rows("Alarm names", *(f"{id_:x}, which is not in the member list" for id_ in removed_ids)),
        Confidence.CERTAIN,
        f"Compare the members ({hashes}). If they agree, disarm the alarm",
    )


def _diagnose_closed_peer_port(evidence: Evidence) -> Diagnosis | None:
    violation = evidence.health.find_violation(Invariant.PEERS_REACHABLE)
    if violation is None or evidence.row.member.id not in violation.member_ids or not evidence.row.is_healthy:
        return None
    reasons = (
        *_format_reasons(violation),
        EvidenceRow("Vote", "it still votes, over the connections that do work"),
    )
    own_host = evidence.probe.own_host  # only it shows which URL the member listens on
    is_pod_only = own_host is not None and not own_host.has_host_access and not evidence.expected_peer_url
    if evidence.probe.own_host_problem is not None or is_pod_only:
        step = "Its host was not read. Check that it listens on its listed peer URL, and then the firewalls"
        return Diagnosis(
            Cause.NOT_READ, violation.summary, reasons, step=step, advice=RecommendedAction.REPAIR
        )
    step = "Open the peer port in the hosts' firewalls, both ways. Do not replace the member"
    return Diagnosis(Cause.PEER_PORT_CLOSED, violation.summary, reasons, Confidence.CERTAIN, step)


def _diagnose_second_cluster(evidence: Evidence) -> Diagnosis | None:
    """Report a separate cluster that has no row of its own in the member list."""
    violation = evidence.health.find_violation(Invariant.ONE_CLUSTER)
    if violation is None or violation.member_ids or not evidence.row.is_healthy:
        return None
    return Diagnosis(
        Cause.OTHER_CLUSTER,
        violation.summary,
        _format_reasons(violation),
        Confidence.CERTAIN,
        "Decide which cluster has the data to keep, and stop the other before clients write to both",
        advice=RecommendedAction.LEAVE,
    )


def diagnose_stale_api_server(evidence: Evidence) -> Diagnosis | None:
    """Report a stale API server on the member's host, or on a host that is not known."""
    violation = evidence.health.find_violation(Invariant.API_CURRENT)
    if violation is None or not evidence.row.is_healthy:
        return None
    if violation.member_ids and evidence.row.member.id not in violation.member_ids:
        return None
    server = "its host's API server" if violation.member_ids else "at least one API server"
    summary = f"{evidence.name} is voting, but {server} is serving stale data"
    return Diagnosis(Cause.API_STALE, summary, _format_reasons(violation), Confidence.CERTAIN)


def _format_reasons(violation: InvariantCheck) -> EvidenceRows:
    return make_rows("Observed", *violation.details)
