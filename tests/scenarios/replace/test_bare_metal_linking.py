"""A new bare-metal node ends with a Running Machine, whatever Metal3 and the node-link controller recall."""

import pytest

from etcdtui.errors import Forbidden
from etcdtui.lab.object_store import MACHINES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.openshift.bare_metal.hosts import HARDWARE_DATA_PATH
from etcdtui.procedures.replace.bare_metal import provide_steps
from etcdtui.procedures.replace.bare_metal.reading import fetch_object
from etcdtui.procedures.states import Ending, StepState
from tests.search.advice.manual_steps import take_manual_step
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject
from tests.support.procedures import bare_metal
from tests.support.procedures.bare_metal import OLD_HOST, assert_restored, make_user, plan_replacement, start

pytestmark = pytest.mark.tier("all")
PROVISIONING_ADDRESS = "192.0.2.200"


def start_with_wrong_inspection(simulate, release):
    cluster, etcdtui = start(simulate, release=release)
    cluster.metal.servers[OLD_HOST].inspected_address = PROVISIONING_ADDRESS
    return cluster, etcdtui


@pytest.mark.parametrize("release", ["4.10", "4.19", "4.22"])
def test_node_whose_address_the_inspection_missed_is_linked(simulate, release):
    cluster, etcdtui = start_with_wrong_inspection(simulate, release)
    etcdtui.complete(plan_replacement(etcdtui), make_user(cluster))
    assert_restored(cluster)


def fetch_without_hardware_data(api, collection, *names):
    if collection == HARDWARE_DATA_PATH:
        raise Forbidden("This login may not get hardwaredata.")
    return fetch_object(api, collection, *names)


def test_link_without_permission_names_both_addresses_and_can_be_resumed(simulate, monkeypatch):
    cluster, etcdtui = start_with_wrong_inspection(simulate, "4.22")
    plan = plan_replacement(etcdtui)
    with monkeypatch.context() as patch:
        patch.setattr(provide_steps, "fetch_object", fetch_without_hardware_data)
        finished = etcdtui.run(plan, make_user(cluster))
    assert PROVISIONING_ADDRESS in finished.message and cluster.hosts[NODE_3].address in finished.message
    assert "plan again" not in etcdtui.user.questions[-1].message
    assert etcdtui.resume(plan, make_user(cluster)).ending is Ending.DONE
    assert_restored(cluster)


def delete_ready_node(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)
    bare_metal.delete_node(cluster)
    inject(cluster, "off", NODE_3)


def test_namesake_of_a_node_that_was_deleted_while_ready_is_linked(simulate):
    cluster, etcdtui = start(simulate, "agent", delete_ready_node)
    etcdtui.complete(plan_replacement(etcdtui, None), make_user(cluster))
    assert cluster.store.find(MACHINES, "prod-master-3")["status"]["nodeRef"]["name"] == NODE_3
    assert_restored(cluster)


def test_run_that_is_abandoned_before_the_node_reference_leaves_a_finding_that_cures_it(simulate):
    cluster, etcdtui = start(simulate, "agent", delete_ready_node)
    plan = plan_replacement(etcdtui, None)
    etcdtui.run(plan, make_user(cluster).leave_at("link", StepState.DONE))
    bare_metal.abandon(etcdtui, plan)
    cluster.advance(1800)
    steps = assess_cluster(etcdtui.wait(20)).next_steps
    assert take_manual_step(cluster, next(step for step in steps if step.problem == "machine-unlinked"))
    assert "machine-unlinked" not in [finding.code for finding in assess_cluster(etcdtui.wait(60)).findings]
    assert cluster.store.find(MACHINES, "prod-master-3")["status"]["phase"] == "Running"
