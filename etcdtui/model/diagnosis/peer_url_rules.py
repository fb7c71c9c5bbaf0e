"""Rules for an entry of the member list that no etcd can use, or that none has used yet."""

from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.operators.blocked_join import advise_returning_manifest, find_member_blocking_joins
from etcdtui.model.cluster.operators.operator_progress import count_quiet_seconds
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.diagnosis.causes import (
    CanReturn,
    Cause,
    Confidence,
    Diagnosis,
    RecommendedAction,
    format_default_step,
)
from etcdtui.model.diagnosis.evidence import Evidence
from etcdtui.model.diagnosis.exit_rules import diagnose_fatal_log_message
from etcdtui.model.diagnosis.missing_member_rules import describe_etcd_error, diagnose_missing_pod
from etcdtui.model.diagnosis.unread_rules import (
    diagnose_unread,
)
from etcdtui.model.membership.members import parse_url_host
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.unknown import Unknown, list_unknown


def diagnose_wrong_peer_url(evidence: Evidence) -> Diagnosis | None:
    member, own_url = evidence.row.member, evidence.expected_peer_url
    if not own_url or not member.listed or not member.peer_urls or own_url in member.peer_urls:
        return None
    if any(own_url in row.member.peer_urls for row in evidence.health.members):
        return None
    if evidence.row.is_current:  # an old cluster may list a name that works as well as the address
        violation = evidence.health.find_violation(Invariant.PEERS_REACHABLE)
        if violation is None or member.id not in violation.member_ids:
            return None
    elif member.started and parse_url_host(own_url) != member.host_address:
        return None  # the host has another address, which other rules explain
    node = find_member_node(evidence.view, member.id)
    name = node.name if node else evidence.name
    summary = f"the peer URL of {name} is listed as {member.peer_urls[0]} instead of {own_url}"
    reason = "its peers connect to the listed URL, and its etcd starts only if its own URL is listed"
    confidence = Confidence.CERTAIN if member.started else Confidence.LIKELY
    return Diagnosis(Cause.WRONG_PEER_URL, summary, make_rows("Note", reason), confidence)


def diagnose_unstarted_member(evidence: Evidence) -> Diagnosis | None:
    member = evidence.row.member
    if member.started or is_surplus_member(evidence.view, member):
        return None
    node = find_member_node(evidence.view, member.id)
    if (
        node
        and (failure := diagnose_fatal_log_message(evidence))
        and failure.cause.info.can_return is not CanReturn.FATAL_DATA
    ):
        summary = f"the new member on {node.name} cannot start: {failure.log_entries[0].description}"
        return replace(failure, summary=summary)
    summary = f"{evidence.name} was added, but never started"
    reasons = (
        EvidenceRow("Member list", "has no name for it"),
        EvidenceRow("Vote", "it does not vote" if member.learner else "it counts toward quorum"),
    )
    error = describe_etcd_error(evidence.view, node) if node else ""
    diagnosis = Diagnosis(
        Cause.UNSTARTED, f"{summary}: {error}" if error else summary, reasons, Confidence.CERTAIN
    )
    platform = evidence.view.platform
    has_facts = evidence.host is not None and evidence.host.facts.value is not None  # they show a renamed one
    if (
        node
        and has_facts
        and evidence.lacks_manifest
        and (obstacle := diagnose_missing_pod(evidence.view, node))
    ):
        summary = f"the new member on {node.name} has no pod"
        return Diagnosis(obstacle.cause, summary, reasons, command=obstacle.command or "")
    if node and node == find_member_blocking_joins(evidence.view):
        summary = f"the new member on {node.name} has no manifest, and keeps other nodes from joining"
        step = advise_returning_manifest(node)
        return Diagnosis(Cause.MANIFEST_MISSING, summary, reasons, Confidence.CERTAIN, step, is_manual=True)
    if node and evidence.probe.own_host and evidence.kubelet_problem:
        summary = f"the new member on {node.name} cannot start: its kubelet {evidence.kubelet_problem}"
        return Diagnosis(Cause.KUBELET_STOPPED, summary, reasons, Confidence.CERTAIN)
    unstarted = platform.seen_etcd_operator.find_condition("EtcdMembersProgressing")
    since = unstarted.changed_at if unstarted and unstarted.status == "True" else None
    seconds_waited = evidence.view.now - since if since else count_quiet_seconds(evidence.view)
    if seconds_waited > Cause.UNSTARTED.info.wait_seconds and (evidence.last_exited_container or error):
        step = format_default_step(Cause.CRASH_LOOP, evidence.view.hints)
        return replace(diagnosis, step=step, advice=RecommendedAction.REPAIR)
    if count_quiet_seconds(evidence.view) > Cause.UNSTARTED.info.wait_seconds:
        step = Advice("Find out why its pod does not start:", ShellCommand("oc get pods -n openshift-etcd"))
        diagnosis = replace(diagnosis, step=step, advice=RecommendedAction.REPAIR, may_need_replacement=True)
    if node is not None and node.host and not evidence.probe.own_host_problem:
        return diagnosis
    if (
        node is not None
        and not node.is_being_deleted
        and (
            node.api_node
            or (node.machine and (node.machine.provisioning or not member.learner))
            or (node.host and isinstance(platform.nodes, Unknown))
        )
    ):
        if not evidence.probe.own_host_problem or (node.api_node and node.api_node.ready):
            return diagnosis
        step = f"Bring {node.name} back so that it can start"
        return replace(diagnosis, step=step, advice=RecommendedAction.REPAIR, may_need_replacement=True)
    unknowns = list_unknown(platform.nodes, platform.machines, platform.etcd_operator)
    if unknowns and evidence.view.api_configured:
        return diagnose_unread(evidence.view, f"{summary}. Its node is unknown", unknowns)
    if member.learner and since and evidence.view.now - since < Cause.UNSTARTED.info.wait_seconds:
        return diagnosis  # it has just been added, and costs no vote
    return replace(
        diagnosis,
        summary=f"{summary}, and no known host can start it",
        confidence=Confidence.LIKELY,
        step="Remove it, unless a new node is joining at that URL",
        advice=RecommendedAction.REMOVE,
    )
