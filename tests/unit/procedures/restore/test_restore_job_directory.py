"""Planning a restore while a host cannot start jobs."""

from dataclasses import replace

from etcdtui.procedures.engine.procedure import HostJob
from tests.support.restore.builders import make_restore_plan, make_survivors
from tests.support.restore.etcd_only_release import make_etcd_only_survey


def test_host_with_an_unusable_job_directory_is_stopped_without_a_job():
    survey = replace(
        make_etcd_only_survey(), survivors=make_survivors(900, 900, 900, running=frozenset({1, 2, 3}))
    )
    host = make_restore_plan(survey).decision.recovery.host
    report = replace(survey.reports[host], job_directory_fault="the job directory is not writable")
    plan = make_restore_plan(replace(survey, reports={**survey.reports, host: report}))
    assert plan.get_step(f"stop etcd {host}").host == host
    assert host not in {step.host for step in plan.steps if isinstance(step.action, HostJob)}


def test_fresh_backup_never_moves_to_a_member_with_older_data():
    survivors = make_survivors(800, 800, 900, running=frozenset({1, 2, 3}))
    survey = replace(make_etcd_only_survey(), survivors=survivors)
    report = replace(survey.reports["masternode3"], job_directory_fault="the job directory is not writable")
    plan = make_restore_plan(replace(survey, reports={**survey.reports, "masternode3": report}))
    assert plan.decision.fresh.host == "masternode3"
