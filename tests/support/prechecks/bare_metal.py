"""The faults that must block the steps of a replacement on bare metal."""

from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.support.prechecks.replacement import EXCHANGE, REMOVAL, answer_probe
from tests.support.prechecks.tables import Scenario
from tests.support.procedures.bare_metal import (
    NODE_4,
    OLD_HOST,
    OLD_MACHINE,
    create_machine,
    describe_server,
    list_names,
    lose_node,
    plan_replacement,
)


def change_host(situation, name=OLD_HOST, **spec):
    situation.cluster.store.patch(BARE_METAL_HOSTS, name, {"spec": spec})


def give_host_to_sibling(situation):
    change_host(situation, consumerRef=manifests.build_consumer_reference("prod-master-0"))


def give_sibling_host_to_old_machine(situation):
    provider_id = "baremetalhost:///openshift-machine-api/master-0"
    situation.cluster.store.patch(MACHINES, OLD_MACHINE, {"spec": {"providerID": provider_id}})
    change_host(situation, "master-0", consumerRef=manifests.build_consumer_reference(OLD_MACHINE))


def delete_saved_secret(situation):
    situation.cluster.store.delete(HOST_SECRETS, "prod-master-3-bmc-1")


def register_server_under_another_name(situation):
    host = manifests.build_host(situation.cluster.metal.servers[OLD_HOST])
    host["metadata"]["name"] = "by-hand"
    situation.cluster.store.create(BARE_METAL_HOSTS, host)


def create_other_machine(situation):
    create_machine(situation.cluster, "")


def turn_cleaning_on(situation):
    change_host(situation, automatedCleaningMode="metadata")


def delete_machine_with_cleaning_on(situation):
    turn_cleaning_on(situation)
    situation.cluster.delete_object(MACHINES, OLD_MACHINE)


def change_root_device(situation):
    name = max(list_names(situation.cluster, BARE_METAL_HOSTS))
    change_host(situation, name, rootDeviceHints={"deviceName": "/dev/sdb"})


def reinstall_server(cluster, etcdtui):
    lose_node(cluster, etcdtui)
    return plan_replacement(etcdtui)


def exchange_server(cluster, etcdtui):
    cluster.patch_object(BARE_METAL_HOSTS, OLD_HOST, {"spec": {"automatedCleaningMode": "disabled"}})
    server = describe_server(cluster.metal.add_server("new", NODE_4))
    return etcdtui.plan(ReplaceRequest(0xA3, exchange=True, server=server))


REINSTALLATION = REMOVAL | {
    "keep disks": (answer_probe, give_host_to_sibling),
    "remove": (*REMOVAL["remove"], delete_machine_with_cleaning_on),
    "old node": (delete_machine_with_cleaning_on,),
    "switch off": (give_host_to_sibling,),
    "delete host": (give_host_to_sibling, delete_saved_secret),
    "machine gone": (give_sibling_host_to_old_machine,),
    "register": (register_server_under_another_name, create_other_machine),
    "new machine": (create_other_machine, turn_cleaning_on, change_root_device),
}
SERVER_EXCHANGE = {
    "state": EXCHANGE["state"],
    "new machine": (change_root_device,),
    "machine old": (turn_cleaning_on,),
}
SCENARIOS = (
    Scenario(reinstall_server, REINSTALLATION, {"machines": "metal"}, tier="ci"),
    Scenario(exchange_server, SERVER_EXCHANGE, {"machines": "metal"}, tier="ci"),
)
