"""The replacement of masternode3 on simulated bare metal: the manual procedure, and what to check."""

from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES, NODES
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.openshift.bare_metal.manifests import list_secret_names, read_saved_host
from etcdtui.procedures.replace.bare_metal.server import ServerChoice
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.machines import build_metal_machine
from tests.sim.user import User

OLD_HOST, OLD_MACHINE, NODE_4 = "master-2", "prod-master-2", "masternode4"
SAME_SERVER = ServerChoice()


def lose_node(cluster, etcdtui):
    inject(cluster, "off", NODE_3)


def start(simulate, machines="metal", prepare=lose_node, **options):
    return simulate(prepare, machines=machines, delays=SHORT_DELAYS, **options)


def describe_server(server):
    return ServerChoice(server.bmc_address, server.username, server.password, server.mac)


def plan_replacement(etcdtui, server=SAME_SERVER):
    names = [node.name for node in assess_cluster(etcdtui.wait(1)).nodes if node.name not in (NODE_1, NODE_2)]
    return etcdtui.plan(ReplaceRequest(node=NODE_3 if NODE_3 in names else names[0], server=server))


def abandon(etcdtui, plan):
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "a good reason")


def make_user(cluster, new_number=3):
    """Switches the old server off, and installs one without a BMC, when asked to."""

    def is_asked_to_switch_off(event):
        return getattr(event, "gate", None) and event.gate.phrase.endswith(" is off")

    def is_asked_to_install(event):
        is_waiting = getattr(event, "state", None) is StepState.WAITING and event.step == "host"
        return is_waiting and not get_host(cluster, "master-0")["spec"]["bmc"]["address"]

    user = User(takes_backup=False)
    user.when(
        is_asked_to_switch_off, lambda: cluster.metal.servers[OLD_HOST].host.power_off(), required=False
    )
    return user.when(is_asked_to_install, lambda: cluster.build_host(new_number), required=False)


def list_names(cluster, resource):
    return sorted(document["metadata"]["name"] for document in cluster.store.list(resource))


def get_host(cluster, name=OLD_HOST):
    return next(
        (host for host in cluster.store.list(BARE_METAL_HOSTS) if host["metadata"]["name"] == name), {}
    )


def wait_for_state(cluster, state, name=OLD_HOST):
    cluster.advance_until(
        lambda: get_host(cluster, name).get("status", {}).get("provisioning", {}).get("state") == state
    )


def assert_restored(cluster, touched=(OLD_HOST,), erased=(), host_count=3):
    assert cluster.voting_hosts == sorted(cluster.nodes.control_plane) and len(cluster.state.members) == 3
    statuses = [m["status"] for m in cluster.store.list(MACHINES) if "worker" not in m["metadata"]["name"]]
    assert [status["phase"] for status in statuses] == ["Running"] * 3
    assert sorted(status["nodeRef"]["name"] for status in statuses) == cluster.voting_hosts
    assert not cluster.is_guard_off and not cluster.lock_holders
    assert {event.server for event in cluster.metal.events} <= set(touched)
    assert cluster.metal.list_servers("erased") == list(erased)
    assert not cluster.metal.list_servers("address conflict")
    hosts = cluster.store.list(BARE_METAL_HOSTS)
    assert len(hosts) == host_count
    used = {name for host in hosts for name in list_secret_names(host["spec"]).values()}
    assert {s["metadata"]["name"] for s in cluster.store.list(HOST_SECRETS) if read_saved_host(s)} <= used


# -- steps of the manual procedure


def remove_member(cluster):
    cluster.remove_member(NODE_3)
    cluster.set_quorum_guard(off=True)


def kill_bmc(cluster):
    cluster.metal.servers[OLD_HOST].is_bmc_dead = True


def pause_host(cluster):
    annotations = {"baremetalhost.metal3.io/paused": ""}
    cluster.patch_object(BARE_METAL_HOSTS, OLD_HOST, {"metadata": {"annotations": annotations}})


def begin_host_deletion(cluster):
    cluster.delete_object(BARE_METAL_HOSTS, OLD_HOST)


def delete_host(cluster):
    begin_host_deletion(cluster)
    cluster.advance_until(lambda: not get_host(cluster))


def begin_machine_deletion(cluster):
    cluster.delete_object(MACHINES, OLD_MACHINE)


def delete_machine(cluster):
    begin_machine_deletion(cluster)
    cluster.advance_until(lambda: OLD_MACHINE not in list_names(cluster, MACHINES))


def force_machine_away(cluster):
    cluster.store.delete(MACHINES, OLD_MACHINE)


def delete_node(cluster):
    cluster.delete_object(NODES, NODE_3)


def begin_registration(cluster):
    server = cluster.metal.servers["new"]
    cluster.create_object(HOST_SECRETS, manifests.build_bmc_secret(server))
    cluster.create_object(BARE_METAL_HOSTS, manifests.build_host(server, automatedCleaningMode="disabled"))


def register_host(cluster):
    begin_registration(cluster)
    wait_for_state(cluster, "available", "new")


def register_unmanaged_host(cluster):
    cluster.create_object(BARE_METAL_HOSTS, manifests.build_unmanaged_host("new"))


def create_machine(cluster, host="new"):
    cluster.create_object(MACHINES, build_metal_machine("prod-master-7", host))


def create_machine_too_early(cluster):
    cluster.metal.servers["new"].is_bmc_dead = True
    begin_registration(cluster)
    wait_for_state(cluster, "registering", "new")
    create_machine(cluster)
    cluster.advance(60)
    cluster.metal.servers["new"].is_bmc_dead = False
    wait_for_state(cluster, "available", "new")
