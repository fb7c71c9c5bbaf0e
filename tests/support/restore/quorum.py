"""Builders for the survey, plan and decision of a quorum restore."""

from __future__ import annotations

from etcdtui.model.advice.surviving_data import Survivor
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore import quorum_plan
from etcdtui.procedures.restore.decision import QuorumDecision
from etcdtui.procedures.restore.survey import Survey
from tests.support.restore.etcd_alone import BESIDE, SCRIPT
from tests.support.restore.plan import looked, report, survivors


def seen(
    *revisions: int,
    running: frozenset[int] = frozenset(),
    without: frozenset[int] = frozenset(),
    view: ClusterView | None = None,
    found: tuple[Survivor, ...] | None = None,
    reports: dict[int, HostReport | str] | None = None,
) -> Survey:
    told: dict[int, HostReport | str] = {
        n: report(n) if n in without else report(n, script=SCRIPT, related_files=BESIDE) for n in (1, 2, 3)
    }
    have = found or survivors(*(revisions or (900, 900, 900)), running=running)
    return looked(view=view, reports=told | (reports or {}), found=have)


def plan(told: Survey, host: str | None = None) -> Procedure:
    return quorum_plan.plan_quorum_restore(
        told, lambda name: Layout(), procedure_id="quorum-restore-1", stamp="20260921-143000", host=host
    )


def decided(told: Survey, host: str | None = None) -> QuorumDecision:
    return plan(told, host).decision
