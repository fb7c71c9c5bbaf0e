"""Adds the offer to transfer leadership to any finding about a slow leader, which delays every write."""

from dataclasses import replace

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Trait, has_trait
from etcdtui.model.diagnosis.member_rules import get_diagnosis
from etcdtui.model.diagnosis.slowness.next_leader import find_faster_leader, make_leadership_rows
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding


def offer_leadership_transfer(view: ClusterView, health: ClusterHealth, finding: Finding) -> Finding:
    """Return the finding with a leadership transfer as its next step, if that would help.

    It helps if the finding is about a slow leader and a faster follower exists. If none does, the
    evidence says so.
    """
    leader = health.leader
    if leader is None or finding.member_id != leader.member.id:
        return finding
    if finding.cause:
        is_slow = has_trait(finding.cause, Trait.SLOW)
    else:
        is_slow = finding.code in (FindingCode.MEMBER_SLOW, FindingCode.DISK_SLOW)
    if not is_slow:
        return finding
    report = get_diagnosis(view, leader.member.id)
    if find_faster_leader(view, leader) is None or (report is not None and report.next_leader_id is None):
        return replace(finding, evidence=finding.evidence + make_leadership_rows(view, leader, finding.cause))
    name, problem = leader.member.label, finding.cause or finding.code
    message = view.hints.advise_repair("transfer leadership", view.read_only, name)
    command = view.hints.format_cli_command("fix", name)
    step = NextStep(NextStepKind.REPAIR, message, leader.member.id, name, command, problem=problem)
    return replace(finding, step=step)
