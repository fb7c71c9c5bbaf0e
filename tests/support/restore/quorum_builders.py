"""Builders for the survey, plan and decision of a quorum restore."""

from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.model.cluster.view import ClusterView
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.restore_scripts import HostReport
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.restore import quorum_plan
from etcdtui.procedures.restore.decision import QuorumDecision
from etcdtui.procedures.restore.surveying.survey import Survey
from tests.support.restore.builders import make_host_report, make_restore_survey, make_survivors
from tests.support.restore.etcd_only_release import RELATED_FILES, SCRIPT


def make_quorum_survey(
    *revisions: int,
    running: frozenset[int] = frozenset(),
    without_script: frozenset[int] = frozenset(),
    view: ClusterView | None = None,
    surviving: tuple[Survivor, ...] | None = None,
    reports: dict[int, HostReport | str] | None = None,
) -> Survey:
    host_reports: dict[int, HostReport | str] = {
        n: make_host_report(n)
        if n in without_script
        else make_host_report(n, script=SCRIPT, related_files=RELATED_FILES)
        for n in (1, 2, 3)
    }
    with_data = surviving or make_survivors(*(revisions or (900, 900, 900)), running=running)
    return make_restore_survey(view=view, reports=host_reports | (reports or {}), surviving=with_data)


def make_quorum_plan(survey: Survey, host: str | None = None) -> Procedure:
    return quorum_plan.plan_quorum_restore(
        survey, lambda name: Layout(), procedure_id="quorum-restore-1", stamp="20260921-143000", host=host
    )


def make_quorum_decision(survey: Survey, host: str | None = None) -> QuorumDecision:
    return make_quorum_plan(survey, host).decision
