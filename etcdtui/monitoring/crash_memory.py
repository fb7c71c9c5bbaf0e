"""Remembers a voter's crash loop, because a reboot or a rollout erases the evidence but not the cause."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.view import ClusterView


def add_earlier_loop(
    runs_by_member: dict[int, float], view: ClusterView, member_id: int, probe: MemberProbeResult
) -> MemberProbeResult:
    """Return the probe with what ``runs_by_member`` knows of the member, and update that from the probe."""
    probe = replace(probe, earlier_loop_run=runs_by_member.get(member_id, 0.0))
    assessment = assess_cluster(view)
    if (row := assessment.health.find_member(member_id)) and row.is_voting:
        runs_by_member[member_id] = assessment.measure_loop_run(row, probe)
    return probe
