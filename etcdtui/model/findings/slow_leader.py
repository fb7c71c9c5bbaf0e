"""Adds the offer to transfer leadership to any finding about a slow leader, which delays every write."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import SLOW_CAUSES
from etcdtui.model.diagnosis.next_leader import find_quick_heir
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding
from etcdtui.model.hints import advise_diagnosis, pick
from etcdtui.model.write_keys import advise_repair
from etcdtui.way_on import WayKind, WayOn


def offer_handover(view: ClusterView, health: ClusterHealth, finding: Finding) -> Finding:
    leader = health.leader
    if leader is None or finding.member_id != leader.member.id:
        return finding
    if finding.cause:
        slow = finding.cause in SLOW_CAUSES
    else:
        slow = finding.code in (Code.MEMBER_SLOW, Code.DISK_SLOW)
    if not slow:
        return finding
    seen = get_diagnosis(view, leader.member.id)
    if find_quick_heir(view, leader) is None or (seen is not None and seen.heir_id is None):
        return finding
    step = advise_repair("transfer leadership", view.read_only, leader.member.label)
    way = WayOn(WayKind.REPAIR, step, leader.member.id)
    more = pick(" Press Enter to diagnose it.", f". {advise_diagnosis(leader.member.label)}")
    return replace(finding, next_step=step if view.read_only else f"{step}{more}", way=way)
