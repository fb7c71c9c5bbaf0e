"""Procedures work in full through the hosts' own oc if the user has no login, or none that works."""

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, start_rollout
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.procedures.replacements import (
    CRASHING,
    GONE,
    REQUEST,
    assert_complete,
    get_refusal,
    list_keys,
    make_exchanging_user,
    make_user,
)
from tests.support.restore.simulated import (
    ALL_NODES,
    BACKED_UP_KEYS,
    LATER_KEYS,
    back_up,
    plan_undo,
    read_wanted_keys,
)

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")
SSH_ONLY, EXPIRED_TOKEN, DEAD_BALANCER = "SSH only", "expired token", "dead load balancer"
with_each_access = pytest.mark.parametrize(
    "access",
    [
        pytest.param(SSH_ONLY, marks=CI),
        pytest.param(EXPIRED_TOKEN, marks=ALL),
        pytest.param(DEAD_BALANCER, marks=ALL),
    ],
)


def start(simulate, access, **options):
    cluster, etcdtui = simulate(api=access != SSH_ONLY, delays=SHORT_DELAYS, **options)
    if access == EXPIRED_TOKEN:
        cluster.api.expire_token()
    cluster.api.is_external_balancer_down = access == DEAD_BALANCER
    return cluster, etcdtui


def assert_restored(cluster, finished, keys):
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), finished.message
    assert cluster.voting_hosts == ALL_NODES and read_wanted_keys(cluster.state) == keys
    assert cluster.stays_stable() and not cluster.is_guard_off and not cluster.lock_holders


@with_each_access
@pytest.mark.parametrize("fault", [GONE, CRASHING])
def test_replacement_leaves_the_new_member_to_the_operator(simulate, access, fault):
    cluster, etcdtui = start(simulate, access)
    inject(cluster, fault, NODE_3)
    plan = etcdtui.plan(REQUEST)
    assert {"guard off", "secrets"} <= set(list_keys(plan)) and "add" not in list_keys(plan)
    etcdtui.complete(plan, make_user())
    assert_complete(cluster)


@with_each_access
def test_exchange_ends_with_three_members_on_other_hosts(simulate, access):
    cluster, etcdtui = start(simulate, access)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(node=NODE_3, exchange=True)), make_exchanging_user(cluster))
    assert_complete(cluster)
    assert NODE_3 not in cluster.voting_hosts


@with_each_access
def test_expired_certificate_is_renewed(simulate, access):
    cluster, etcdtui = start(simulate, access)
    inject(cluster, "expired", NODE_3)
    etcdtui.complete(etcdtui.plan(RepairRequest(0xA3)))
    assert cluster.hosts[NODE_3].has_valid_certificate("serving") and not cluster.is_guard_off


@with_each_access
def test_maintenance_drains_with_another_hosts_oc_and_is_refused_during_a_rollout(simulate, access):
    cluster, etcdtui = start(simulate, access)
    etcdtui.take_backup()
    plan, host = etcdtui.plan(MaintenanceRequest(0xA2)), cluster.hosts[NODE_2]
    drain = plan.get_step("down").manual_commands[1]
    assert drain.host == NODE_1 and drain.command.startswith("sudo oc --kubeconfig=/etc/kubernetes/")
    user = User().at("down", StepState.WAITING, host.power_off).at("back", StepState.WAITING, host.power_on)
    etcdtui.complete(plan, user)
    start_rollout(cluster)
    assert etcdtui.run(etcdtui.plan(MaintenanceRequest(0xA3))).ending is Ending.REFUSED


@with_each_access
@pytest.mark.parametrize("release", ["4.16", "4.19"])
def test_restore_and_its_undo_each_end_with_three_members(simulate, access, release):
    cluster, etcdtui = start(simulate, access, release=release)
    back_up(cluster, etcdtui)
    plan = etcdtui.plan_restore()
    finished = etcdtui.run(plan)
    assert_restored(cluster, finished, BACKED_UP_KEYS)
    is_address_reported = any("address does not lead there" in step for step in finished.next_steps)
    assert is_address_reported == (access == DEAD_BALANCER)
    assert_restored(cluster, etcdtui.run(plan_undo(etcdtui, plan)), LATER_KEYS)


@with_each_access
def test_quorum_restore_ends_with_three_members(simulate, access):
    cluster, etcdtui = start(simulate, access, release="4.19")
    cluster.put("/wanted/after")
    inject(cluster, "frozen", NODE_2, NODE_3, settle_seconds=0)
    etcdtui.wait(60)
    assert_restored(cluster, etcdtui.run(etcdtui.plan_quorum_restore(host=NODE_1)), LATER_KEYS)


def plan_restore_after_login(cluster, etcdtui):
    back_up(cluster, etcdtui)
    cluster.api.log_in()
    return etcdtui.plan_restore()


@pytest.mark.parametrize("release", [pytest.param("4.16", marks=CI), "4.19"])
def test_restore_of_a_backup_that_is_older_than_the_token_needs_no_new_login(simulate, release):
    cluster, etcdtui = simulate(release=release, delays=SHORT_DELAYS)
    finished = etcdtui.run(plan_restore_after_login(cluster, etcdtui))
    assert cluster.api.find_error() is not None
    assert_restored(cluster, finished, BACKED_UP_KEYS)


@CI
def test_restore_that_lost_its_token_and_may_not_use_the_hosts_stops_at_once_and_can_be_resumed(simulate):
    cluster, etcdtui = simulate(release="4.19", delays=SHORT_DELAYS, host_api=False)
    plan, started = plan_restore_after_login(cluster, etcdtui), cluster.now
    assert "client certificate" in etcdtui.run(plan).message and cluster.now - started < 900
    etcdtui.kill()
    _, over_ssh = simulate.start_on(cluster, etcdtui.directory, api=False)
    assert_restored(cluster, over_ssh.resume(plan), BACKED_UP_KEYS)


@pytest.mark.parametrize("options", [{"host_api": False}, {"release": "4.5"}], ids=str)
def test_openshift_without_any_api_is_not_taken_for_plain_etcd(simulate, options):
    cluster, etcdtui = simulate(api=False, **options)
    inject(cluster, "expired", NODE_3)
    with pytest.raises(NotAllowed, match="needs the API"):
        etcdtui.plan(RepairRequest(0xA3))
    inject(cluster, GONE, NODE_3)
    refusal = get_refusal(etcdtui)
    assert refusal.code is Refusal.NO_API and "kubeconfig" in refusal.hint
