"""A bare-metal replacement is finished from wherever a person or an abandoned run has left it."""

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.lab.object_store import BARE_METAL_HOSTS, MACHINES, NODES
from etcdtui.procedures.replace import inventory
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerRequired
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject
from tests.sim.user import User
from tests.support.procedures import bare_metal
from tests.support.procedures.bare_metal import (
    NODE_4,
    OLD_HOST,
    abandon,
    assert_restored,
    describe_server,
    get_host,
    make_user,
    plan_replacement,
    start,
)
from tests.support.procedures.replacements import list_phrases

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")
RESTART_SECONDS = 600  # once the Node is gone, the other members restart, which interrupts the API
RETIRED = "remove_member delete_host delete_machine"


def do_by_hand(cluster, steps):
    for name in steps.split():
        getattr(bare_metal, name)(cluster)
        cluster.advance(RESTART_SECONDS if name in ("delete_machine", "delete_node") else 20)
    cluster.metal.events.clear()


def in_tiers(ci, others):
    return [
        *(pytest.param(case, marks=CI) for case in ci),
        *(pytest.param(case, marks=ALL) for case in others),
    ]


@pytest.mark.parametrize(
    "steps",
    in_tiers(
        [
            "remove_member delete_host",
            f"{RETIRED} register_host",
            "remove_member kill_bmc begin_machine_deletion",
        ],
        [
            "remove_member",
            "delete_host",
            "force_machine_away",
            "remove_member force_machine_away delete_node",
            "remove_member kill_bmc begin_host_deletion begin_machine_deletion",
            "remove_member pause_host begin_host_deletion",
            "remove_member delete_host force_machine_away",
            RETIRED,
            f"{RETIRED} begin_registration",
            f"{RETIRED} create_machine",
            f"{RETIRED} create_machine_too_early",
            f"{RETIRED} register_host create_machine",
            "register_host create_machine",
        ],
    ),
)
def test_manual_procedure_is_finished_on_a_new_server(simulate, steps):
    cluster, etcdtui = start(simulate)
    choice = describe_server(cluster.metal.add_server("new", NODE_3))
    do_by_hand(cluster, steps)
    if (host := get_host(cluster, "new")) and not host["spec"].get("consumerRef"):
        choice = ServerChoice(spare="new")
    etcdtui.complete(plan_replacement(etcdtui, choice), make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "new"])


@ALL
@pytest.mark.parametrize("machines", ["metal", "external"])
def test_host_that_its_deleted_machine_has_released_is_installed_again(simulate, machines):
    cluster, etcdtui = start(simulate, machines)
    do_by_hand(cluster, "remove_member delete_machine")
    etcdtui.complete(plan_replacement(etcdtui), make_user(cluster))
    assert_restored(cluster)


def abandon_after(cluster, etcdtui, key):
    plan = plan_replacement(etcdtui)
    etcdtui.run(plan, make_user(cluster).leave_at(key, StepState.DONE))
    abandon(etcdtui, plan)
    if key not in ("register", "available", "new machine", "host"):
        cluster.advance(RESTART_SECONDS)


@pytest.mark.parametrize(
    "key",
    in_tiers(
        ["machine gone"],
        ["save secrets", "switch off", "delete host", "register", "available", "new machine", "host"],
    ),
)
def test_abandoned_run_is_finished_on_the_same_server_without_typing_its_values(simulate, key):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_waiting_worker()
    abandon_after(cluster, etcdtui, key)
    etcdtui.complete(plan_replacement(etcdtui), make_user(cluster))
    assert_restored(cluster)


@pytest.mark.parametrize(
    "steps",
    in_tiers(["register_unmanaged_host create_machine"], ["", "register_unmanaged_host", "create_machine"]),
)
def test_new_node_without_a_bmc_is_linked_from_any_state(simulate, steps):
    cluster, etcdtui = start(simulate, "agent")
    abandon_after(cluster, etcdtui, "node")
    do_by_hand(cluster, steps)
    host = cluster.hosts[NODE_3]
    etcdtui.complete(plan_replacement(etcdtui, None), make_user(cluster))
    assert_restored(cluster)
    assert cluster.hosts[NODE_3] is host


@ALL
def test_installed_node_with_another_address_than_at_inspection_is_linked(simulate):
    cluster, etcdtui = start(simulate)
    abandon_after(cluster, etcdtui, "new machine")
    hardware = {"nics": [{"ip": "192.0.2.200"}]}
    cluster.store.patch(BARE_METAL_HOSTS, OLD_HOST, {"status": {"hardware": hardware}})
    cluster.advance(1800)
    assert NODE_3 in cluster.nodes.control_plane and NODE_3 not in cluster.voting_hosts
    etcdtui.complete(plan_replacement(etcdtui, None), make_user(cluster))
    assert_restored(cluster)


@CI
def test_old_machine_is_deleted_without_the_new_node_that_has_its_name(simulate):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_server("new", NODE_3)
    do_by_hand(cluster, "remove_member delete_host delete_node register_host create_machine")
    cluster.advance_until(lambda: NODE_3 in cluster.nodes.control_plane)
    uid = cluster.store.find(NODES, NODE_3)["metadata"]["uid"]
    etcdtui.complete(plan_replacement(etcdtui), make_user(cluster))
    assert_restored(cluster, ["new"])
    assert cluster.store.find(NODES, NODE_3)["metadata"]["uid"] == uid


@CI
def test_machine_that_has_taken_the_host_of_a_sibling_is_kept_with_a_warning(simulate):
    cluster, etcdtui = start(simulate)
    bare_metal.create_machine(cluster, "master-0")
    cluster.advance(120)
    sibling = get_host(cluster, "master-0")
    plan = plan_replacement(etcdtui)
    assert "prod-master-7" in plan.warning
    etcdtui.complete(plan, make_user(cluster))
    assert get_host(cluster, "master-0") == sibling and len(cluster.voting_hosts) == 3
    assert {"prod-master-0", "prod-master-7"} <= set(bare_metal.list_names(cluster, MACHINES))


@CI
def test_fourth_member_that_is_down_is_retired_without_a_successor(simulate):
    cluster, etcdtui = start(simulate, prepare=None)
    cluster.metal.add_server("new", NODE_4)
    do_by_hand(cluster, "register_host create_machine")
    cluster.advance_until(lambda: len(cluster.voting_hosts) == 4)
    cluster.advance(900)
    inject(cluster, "off", NODE_3)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3, retire=True)), make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "new"])
    assert not cluster.list_changes("API", "create")


def lose_old_member_and_its_successor(cluster, etcdtui):
    cluster.metal.add_server("new", NODE_4)
    do_by_hand(cluster, "register_host create_machine")
    cluster.advance_until(lambda: len(cluster.voting_hosts) == 4)
    cluster.advance(900)
    inject(cluster, "off", NODE_4)
    cluster.remove_member(NODE_4)
    inject(cluster, "off", NODE_3)


def report_unready_successor(cluster):
    conditions = cluster.store.find(NODES, NODE_4)["status"]["conditions"]
    unready = [{**condition, "status": "False", "reason": "KubeletNotReady"} for condition in conditions]
    cluster.store.patch(NODES, NODE_4, {"status": {"conditions": unready}})


@CI
@pytest.mark.parametrize("is_deleted", [False, True])
def test_one_plan_retires_the_old_host_and_that_of_its_lost_successor(simulate, is_deleted):
    cluster, etcdtui = start(simulate, prepare=lose_old_member_and_its_successor)
    if is_deleted:
        cluster.patch_object(BARE_METAL_HOSTS, "new", {"spec": {"automatedCleaningMode": "metadata"}})
        cluster.metal.servers["new"].is_bmc_dead = True
        cluster.delete_object(MACHINES, "prod-master-7")
    user = make_user(cluster)
    etcdtui.complete(plan_replacement(etcdtui), user)
    assert f"{NODE_4} is off" in list_phrases(user)
    assert_restored(cluster, [OLD_HOST, "new"])


@CI
def test_plan_is_refused_while_an_unready_successor_is_still_running(simulate, monkeypatch):
    cluster, etcdtui = start(simulate, prepare=lose_old_member_and_its_successor)
    monkeypatch.setattr(inventory, "NEW_OBJECT_SECONDS", 60)  # a newer Node would still be joining
    report_unready_successor(cluster)
    with pytest.raises(NotAllowed, match=f"{NODE_4} was installed as a successor"):
        plan_replacement(etcdtui)


@CI
def test_successor_that_returns_during_the_run_keeps_its_node_and_its_host(simulate):
    cluster, etcdtui = start(simulate, prepare=lose_old_member_and_its_successor)
    user = make_user(cluster).at("remove", StepState.DONE, lambda: report_unready_successor(cluster))
    assert f"used by the node {NODE_4}" in etcdtui.run(plan_replacement(etcdtui), user).message
    assert cluster.store.find(NODES, NODE_4) and get_host(cluster, "new")["spec"]["online"]


@ALL
@pytest.mark.parametrize(
    ("machines", "steps"),
    [("metal", "force_machine_away"), ("agent", "force_machine_away"), ("agent", "delete_host")],
)
def test_crashing_member_whose_host_objects_were_deleted_is_replaced(simulate, machines, steps):
    cluster, etcdtui = start(simulate, machines, None)
    inject(cluster, "wal", NODE_3)
    do_by_hand(cluster, steps)
    host, user = cluster.hosts[NODE_3], User(takes_backup=False)
    if steps == "delete_host":
        user.at("host", StepState.WAITING, host.start_kubelet)
    etcdtui.complete(plan_replacement(etcdtui), user)
    assert_restored(cluster)


@ALL
@pytest.mark.parametrize("steps", ["begin_machine_deletion", "kill_bmc"])
def test_exchange_is_finished_with_a_deleted_machine_or_a_dead_bmc(simulate, steps):
    cluster, etcdtui = start(simulate, prepare=None)
    server = describe_server(cluster.metal.add_server("new", NODE_4))
    do_by_hand(cluster, steps)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3, exchange=True, server=server)), make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "new"], [] if steps == "kill_bmc" else [OLD_HOST])
    assert any("ALL DISKS" in repr(question.gate) for question in etcdtui.user.questions)
    assert not cluster.metal.servers[OLD_HOST].is_on


@pytest.mark.tier("ci")
def test_same_server_is_not_offered_once_a_worker_has_taken_it(simulate):
    cluster, etcdtui = bare_metal.start(simulate)
    plan = bare_metal.plan_replacement(etcdtui)
    etcdtui.run(plan, bare_metal.make_user(cluster).leave_at("secrets", StepState.DONE))
    bare_metal.abandon(etcdtui, plan)
    cluster.metal.add_waiting_worker()
    bare_metal.begin_machine_deletion(cluster)
    cluster.advance_until(lambda: cluster.metal.list_servers("installed"))
    cluster.advance(1200)
    with pytest.raises(ServerRequired) as question:
        bare_metal.plan_replacement(etcdtui, None)
    assert not question.value.options.same_server
