"""Data that OpenShift's documented restore has moved to /tmp is not lost."""

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.restore.advice import advise_on_survey
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import LAYOUT, MANIFESTS


def move_to_tmp(cluster, *names):
    for name in names:
        cluster.hosts[name].files.move(MANIFESTS["etcd"], "/tmp/etcd-pod.yaml")
    cluster.advance(60)
    for name in names:
        cluster.hosts[name].files.move(LAYOUT.data, "/tmp/etcd")


def test_member_with_its_data_in_tmp_is_kept_and_may_not_be_rebooted(simulate):
    cluster, etcdtui = simulate()
    move_to_tmp(cluster, NODE_3)
    etcdtui.wait(120)
    view = diagnose_members(etcdtui.monitor)
    step = assess_cluster(view).next_steps[0]
    assert step.problem is Cause.DATA_MOVED and "mv -T /tmp/etcd/member" in step.command
    assert not check_take_down(view, 0xA3).allowed


def test_no_restore_is_recommended_while_a_majority_has_its_data_in_tmp(simulate):
    cluster, etcdtui = simulate()
    move_to_tmp(cluster, NODE_2, NODE_3)
    etcdtui.wait(120)
    advice = advise_on_survey(etcdtui.operations.survey_for_restore())
    assert not advice.recommends_restore and "/tmp/etcd" in advice.reason


def test_unread_recovery_host_is_checked_before_data_is_moved_back(simulate):
    cluster, etcdtui = simulate()
    move_to_tmp(cluster, NODE_2, NODE_3)

    def list_steps():
        etcdtui.wait(120)
        steps = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps
        return [step for step in steps if step.problem is Cause.DATA_MOVED]

    assert ["First check" in step.message for step in list_steps()] == [False, False]
    cluster.hosts[NODE_1].ssh_fault = "silent"
    assert [f"First check {NODE_1}" in step.message and "mv" in step.command for step in list_steps()] == [
        True
    ] * 2


def test_data_in_tmp_on_the_last_host_is_offered_as_the_survivor(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "machine gone", NODE_2, NODE_3)
    move_to_tmp(cluster, NODE_1)
    etcdtui.wait(120)
    assert (
        advise_on_survey(etcdtui.operations.survey_for_restore()).survivor_offer.survivor.path
        == "/tmp/etcd/member/snap/db"
    )
