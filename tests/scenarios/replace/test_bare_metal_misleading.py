"""Objects on bare metal that say something other than what is true of the servers."""

from dataclasses import replace

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES, NODES
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.openshift.bare_metal.manifest_file import HostManifest
from etcdtui.procedures.replace import inventory
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerRequired
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject
from tests.support.procedures import bare_metal
from tests.support.procedures.bare_metal import (
    NODE_4,
    OLD_HOST,
    assert_restored,
    describe_server,
    make_user,
    plan_replacement,
    start,
)
from tests.support.procedures.replacements import get_refusal, list_keys, list_phrases

pytestmark = pytest.mark.tier("ci")
EXCHANGE = ReplaceRequest(0xA3, exchange=True)


@pytest.mark.parametrize("hardware", [{}, {"hostname": "localhost"}, None])
def test_host_of_a_voter_without_node_and_machine_is_not_taken_for_the_old_one(simulate, hardware):
    cluster, etcdtui = start(simulate)
    for step in (bare_metal.remove_member, bare_metal.delete_host, bare_metal.delete_machine):
        step(cluster)
    cluster.advance(600)
    cluster.store.patch(BARE_METAL_HOSTS, "master-1", {"status": {"hardware": hardware}})
    cluster.store.delete(MACHINES, "prod-master-1")
    cluster.store.delete(NODES, NODE_2)
    etcdtui.wait(300)
    plan = plan_replacement(etcdtui, describe_server(cluster.metal.add_server("new", NODE_3)))
    assert not {"switch off", "delete host"} & set(list_keys(plan))


def test_member_with_two_machines_is_not_exchanged_but_can_be_replaced_once_it_is_off(simulate):
    cluster, etcdtui = start(simulate, prepare=None)
    bare_metal.create_machine(cluster, OLD_HOST)
    etcdtui.wait(200)
    assert get_refusal(etcdtui, EXCHANGE).code is Refusal.OTHER_HOST
    inject(cluster, "off", NODE_3)
    etcdtui.complete(plan_replacement(etcdtui), make_user(cluster))
    assert_restored(cluster)


def test_exchange_does_not_use_the_network_data_that_an_abandoned_replacement_saved(simulate):
    cluster, etcdtui = start(simulate)
    plan = plan_replacement(etcdtui)
    etcdtui.run(plan, make_user(cluster).leave_at("save secrets", StepState.DONE))
    bare_metal.abandon(etcdtui, plan)
    cluster.hosts[NODE_3].power_on()
    etcdtui.wait(600)
    plan = etcdtui.plan(replace(EXCHANGE, server=describe_server(cluster.metal.add_server("new", NODE_4))))
    assert "DHCP" in dict(plan.summary)["Host"] and not plan.warning


@pytest.mark.parametrize("name", ["master-0-network-config-secret", "copy"])
def test_manifest_with_the_network_data_of_a_running_host_is_refused(simulate, name):
    cluster, etcdtui = start(simulate)
    server = cluster.metal.add_server("new", NODE_4)
    secrets = {
        "new-bmc-secret": manifests.build_bmc_secret(server)["data"],
        "copy": cluster.store.find(HOST_SECRETS, "master-0-network-config-secret")["data"],
    }
    host = manifests.build_host(server, preprovisioningNetworkDataName=name)
    with pytest.raises(ServerRequired, match="network data of master-0"):
        plan_replacement(etcdtui, ServerChoice(manifest=HostManifest(host, secrets)))


def test_outdated_power_state_does_not_replace_the_confirmation(simulate):
    cluster, etcdtui = start(simulate, prepare=None)
    inject(cluster, "wal", NODE_3)
    inject(cluster, "kubelet", NODE_3)
    bare_metal.pause_host(cluster)
    bare_metal.kill_bmc(cluster)
    cluster.store.patch(BARE_METAL_HOSTS, OLD_HOST, {"status": {"poweredOn": False}})
    plan = plan_replacement(etcdtui, describe_server(cluster.metal.add_server("new", NODE_3)))
    etcdtui.complete(plan, make_user(cluster))
    assert f"{NODE_3} is off" in list_phrases(etcdtui.user)
    assert_restored(cluster, ["new"])


def test_machines_without_a_provider_kind_are_recognised_as_bare_metal(simulate):
    cluster, etcdtui = start(simulate)
    for name in cluster.live_machines:
        cluster.store.patch(MACHINES, name, {"spec": {"providerSpec": {"value": {"kind": None}}}})
    assert "delete host" in list_keys(plan_replacement(etcdtui))


@pytest.mark.parametrize("annotation", ["paused", "detached"])
def test_suspended_host_is_not_a_spare(simulate, annotation):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_spare_host("spare", NODE_4)
    cluster.patch_object(
        BARE_METAL_HOSTS,
        "spare",
        {"metadata": {"annotations": {f"baremetalhost.metal3.io/{annotation}": ""}}},
    )
    assert not get_refusal(etcdtui, ReplaceRequest(0xA3, server=ServerChoice(spare="spare"))).options.spares


def test_machine_is_not_created_when_the_plan_has_overlooked_an_unlinked_one(simulate, monkeypatch):
    cluster, etcdtui = start(simulate, "agent")
    plan = plan_replacement(etcdtui)
    etcdtui.run(plan, make_user(cluster).leave_at("new machine", StepState.DONE))
    bare_metal.abandon(etcdtui, plan)
    etcdtui.wait(300)
    machines = set(cluster.live_machines)
    monkeypatch.setattr(inventory, "_pair_unlinked_objects", lambda live, *_: live)
    finished = etcdtui.run(etcdtui.plan(ReplaceRequest(node=NODE_3)), make_user(cluster))
    assert "already has the machines" in finished.message
    assert set(cluster.live_machines) == machines
