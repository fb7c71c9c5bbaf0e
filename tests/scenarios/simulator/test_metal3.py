"""The simulated Machine controller and Metal3 punish the same mistakes as the real ones."""

import json

import pytest

from etcdtui import errors
from etcdtui.lab.object_changes import apply_merge_patch, read_field
from etcdtui.lab.object_store import BARE_METAL_HOSTS, CSRS, HOST_SECRETS, MACHINES, NODES
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.lab.operators.metal3.host_operator import (
    DETACHED_ANNOTATION,
    HARDWARE_ANNOTATION,
    INSPECT_ANNOTATION,
    PAUSED_ANNOTATION,
    POWERING_OFF,
    get_state,
)
from etcdtui.lab.operators.metal3.provider import NO_HOST_MESSAGE
from etcdtui.lab.operators.metal3.servers import ServerEvent
from etcdtui.lab.operators.provisioning import csrs
from etcdtui.lab.operators.provisioning.machines import EXCLUDE_DRAINING_ANNOTATION, list_addresses
from tests.search.by_hand import approve_requests
from tests.sim.api import ApiClient
from tests.sim.cluster import NODE_1, NODE_2, NODE_3, SimulatedCluster
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.machines import build_metal_machine

pytestmark = pytest.mark.tier("ci")

OLD_HOST, OLD_MACHINE, NEW_HOST, NEW_MACHINE = "master-2", "prod-master-2", "new", "prod-master-3"
BMC_SECRET, NETWORK_SECRET = "master-2-bmc-secret", "master-2-network-config-secret"
NODE_4 = "masternode4"
HOSTS_PATH = "/apis/metal3.io/v1alpha1/namespaces/openshift-machine-api/baremetalhosts"
LONG_SECONDS = 900  # longer than anything takes that is not stuck


@pytest.fixture
def platform():
    return "metal"


@pytest.fixture
def cluster(platform):
    cluster = SimulatedCluster(machines=platform, delays=SHORT_DELAYS)
    cluster.advance(10)
    yield cluster
    cluster.scheduler.close()


def read_status(cluster, resource, name, *path):
    return read_field(cluster.store.find(resource, name), "status", *path)


def wait_for_state(cluster, state, name=NEW_HOST):
    cluster.advance_until(lambda: get_state(cluster.store.find(BARE_METAL_HOSTS, name)) == state)


def wait_for_phase(cluster, phase, name=NEW_MACHINE):
    cluster.advance_until(lambda: cluster.state and read_status(cluster, MACHINES, name, "phase") == phase)


def annotate(cluster, resource, name, key, value=""):
    cluster.patch_object(resource, name, {"metadata": {"annotations": {key: value}}})


def delete_and_wait(cluster, resource, name):
    cluster.delete_object(resource, name)
    return cluster.advance_until(lambda: cluster.state and not cluster.store.find(resource, name))


def is_deletion_stuck(cluster, resource, name):
    cluster.delete_object(resource, name)
    cluster.advance(LONG_SECONDS)
    return cluster.store.find(resource, name) is not None


def register_server(cluster, node=NODE_4, **spec):
    server = cluster.metal.add_server(NEW_HOST, node)
    cluster.create_object(HOST_SECRETS, manifests.build_bmc_secret(server))
    cluster.create_object(BARE_METAL_HOSTS, manifests.build_host(server, **spec))
    return server


def start_installation(cluster, node=NODE_4, **spec):
    server = register_server(cluster, node, **spec)
    wait_for_state(cluster, "available")
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, NEW_HOST))
    return server


def keep_approving(cluster):
    cluster.observers.append(lambda: cluster.etcd.quorum and approve_requests(cluster))


# -- Which host a Machine takes


def test_added_server_is_approved_automatically_and_becomes_a_voter(cluster):
    start_installation(cluster, automatedCleaningMode="disabled")
    cluster.advance_until(lambda: NODE_4 in cluster.voting_hosts)
    assert cluster.metal.events == [
        ServerEvent("taken", NEW_HOST, NEW_MACHINE),
        ServerEvent("installed", NEW_HOST),
    ]
    assert list_addresses(cluster.store.find(MACHINES, NEW_MACHINE), "InternalIP") == ["192.168.50.13", ""]


@pytest.mark.parametrize(
    ("spec", "taken"),
    [
        ({}, [NEW_HOST]),
        ({"online": False}, [NEW_HOST]),
        ({"consumerRef": manifests.build_consumer_reference(NEW_MACHINE)}, []),
    ],
)
def test_waiting_worker_takes_a_new_host_unless_it_is_reserved(cluster, spec, taken):
    cluster.metal.add_waiting_worker()
    register_server(cluster, **spec)
    wait_for_state(cluster, "available")
    cluster.advance(35)
    assert cluster.metal.list_servers("taken") == taken


def test_machine_with_a_copied_annotation_takes_the_healthy_host_and_its_deletion_erases_it(cluster):
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, "master-1"))
    wait_for_phase(cluster, "Failed", "prod-master-1")
    delete_and_wait(cluster, MACHINES, NEW_MACHINE)
    assert cluster.metal.list_servers("erased") == ["master-1"] and NODE_2 not in cluster.voting_hosts


@pytest.mark.parametrize("annotated_host", ["", "missing"])
def test_machine_without_an_existing_host_takes_a_spare(cluster, annotated_host):
    cluster.metal.add_spare_host("spare", NODE_4)
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, annotated_host))
    cluster.advance(10)
    assert cluster.metal.list_servers("taken") == ["spare"]


def test_machine_whose_selector_matches_no_host_keeps_waiting(cluster):
    cluster.metal.add_spare_host("spare", NODE_4)
    machine = build_metal_machine(NEW_MACHINE)
    machine["spec"]["providerSpec"]["value"]["hostSelector"] = {"matchLabels": {"for": NEW_MACHINE}}
    cluster.create_object(MACHINES, machine)
    cluster.advance(100)
    status = read_status(cluster, MACHINES, NEW_MACHINE)
    assert (status["phase"], status["errorMessage"], cluster.metal.events) == (
        "Provisioning",
        NO_HOST_MESSAGE,
        [],
    )


def test_machine_created_while_its_host_registers_fails(cluster):
    register_server(cluster)
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, NEW_HOST))
    wait_for_state(cluster, "provisioned")
    assert read_status(cluster, MACHINES, NEW_MACHINE, "phase") == "Failed"


@pytest.mark.parametrize("platform", ["metal", "api"])
def test_machine_with_a_copied_provider_id_fails(cluster):
    spec = cluster.store.find(MACHINES, OLD_MACHINE)["spec"]
    cluster.create_object(MACHINES, {**build_metal_machine(NEW_MACHINE), "spec": spec})
    cluster.advance(10)
    assert read_status(cluster, MACHINES, NEW_MACHINE, "phase") == "Failed"


# -- New hosts


@pytest.mark.parametrize(
    ("spec", "state", "events"),
    [
        ({}, "available", {"erased"}),
        ({"automatedCleaningMode": "disabled"}, "available", set()),
        ({"customDeploy": {"method": "install_coreos"}}, "provisioned", {"erased", "installed"}),
        ({"externallyProvisioned": True, "customDeploy": {"method": "x"}}, "externally provisioned", set()),
    ],
)
def test_host_without_a_machine_is_erased_by_default_and_follows_copied_fields(cluster, spec, state, events):
    register_server(cluster, **spec)
    wait_for_state(cluster, state)
    assert {event.kind for event in cluster.metal.events} == events


@pytest.mark.parametrize(
    ("spec", "error_type"),
    [
        ({"preprovisioningNetworkDataName": "missing"}, "registration error"),
        ({"bmc": {"address": "ipmi://192.0.2.99", "credentialsName": "missing"}}, "registration error"),
        ({"bootMACAddress": "52:54:00:AB:CD:01"}, "registration error"),
        ({"bootMACAddress": "52:54:00:00:00:99"}, "inspection error"),
    ],
)
def test_host_with_wrong_details_is_accepted_and_fails_later(cluster, spec, error_type):
    register_server(cluster, **spec)
    cluster.advance(300)
    assert read_status(cluster, BARE_METAL_HOSTS, NEW_HOST, "errorType") == error_type


def test_failed_installation_loops_while_its_machine_shows_no_error(cluster):
    start_installation(cluster, rootDeviceHints={"deviceName": "/dev/sdz"})
    for state in ("deprovisioning", "provisioning", "deprovisioning"):
        wait_for_state(cluster, state)
    assert read_status(cluster, BARE_METAL_HOSTS, NEW_HOST, "errorCount") == 1
    assert read_status(cluster, MACHINES, NEW_MACHINE) == {"phase": "Provisioning"}


def test_server_with_the_network_data_of_a_running_node_conflicts_with_it(cluster):
    server = start_installation(cluster, preprovisioningNetworkDataName=NETWORK_SECRET)
    wait_for_state(cluster, "provisioned")
    assert cluster.metal.list_servers("address conflict") == [NEW_HOST] and not server.is_on


def test_request_of_a_machine_older_than_two_hours_is_not_approved(cluster):
    start_installation(cluster)
    cluster.store.patch(MACHINES, NEW_MACHINE, {"metadata": {"creationTimestamp": "2020-01-01T00:00:00Z"}})
    cluster.advance(LONG_SECONDS)
    assert [csrs.get_csr_state(cluster.store, name) for name in cluster.store.list_names(CSRS)] == ["Pending"]


@pytest.mark.parametrize("platform", ["agent"])
@pytest.mark.parametrize("via", ["status", "annotations"])
def test_unmanaged_host_gets_a_member_only_after_its_hardware_is_described(cluster, via):
    keep_approving(cluster)
    hardware = manifests.build_hardware(NODE_4, cluster.build_host(4).address)
    cluster.create_object(BARE_METAL_HOSTS, manifests.build_unmanaged_host(NEW_HOST))
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, NEW_HOST))
    cluster.advance(LONG_SECONDS)
    assert cluster.store.find(NODES, NODE_4) and len(cluster.state.members) == 3
    if via == "status":
        ApiClient(cluster).patch(f"{HOSTS_PATH}/{NEW_HOST}/status", {"status": {"hardware": hardware}})
    else:
        annotate(cluster, BARE_METAL_HOSTS, NEW_HOST, INSPECT_ANNOTATION, "disabled")
        annotate(cluster, BARE_METAL_HOSTS, NEW_HOST, HARDWARE_ANNOTATION, json.dumps(hardware))
    cluster.advance_until(lambda: NODE_4 in cluster.voting_hosts)
    assert read_status(cluster, MACHINES, NEW_MACHINE, "phase") == "Running"


# -- Deleting a host


@pytest.mark.parametrize(
    ("platform", "states", "events"),
    [
        (
            "metal",
            {"provisioned", "deprovisioning", POWERING_OFF, "deleting"},
            ["deprovisioned", "switched off", "erased"],
        ),
        ("external", {"externally provisioned", POWERING_OFF, "deleting"}, ["switched off"]),
        ("agent", {"unmanaged"}, []),
    ],
)
def test_deleted_host_bypasses_the_hook_and_fails_its_machine(cluster, states, events):
    observed_states = set()
    cluster.observers.append(
        lambda: observed_states.update(map(get_state, cluster.store.list(BARE_METAL_HOSTS)))
    )
    delete_and_wait(cluster, BARE_METAL_HOSTS, OLD_HOST)
    assert (observed_states, [event.kind for event in cluster.metal.events]) == (states, events)
    status = read_status(cluster, MACHINES, OLD_MACHINE)
    assert status["phase"] == "Failed" and "addresses" not in status and cluster.store.find(NODES, NODE_3)


@pytest.mark.parametrize(("platform", "deleted"), [("metal", {NETWORK_SECRET}), ("external", set())])
def test_deleted_host_takes_its_secrets_and_the_copies_that_name_it_as_their_owner(cluster, deleted):
    secret = cluster.store.find(HOST_SECRETS, BMC_SECRET)
    for name, owners in (("owned-copy", secret["metadata"]["ownerReferences"]), ("plain-copy", None)):
        cluster.create_object(HOST_SECRETS, {**secret, "metadata": {"name": name, "ownerReferences": owners}})
    before = set(cluster.store.list_names(HOST_SECRETS))
    delete_and_wait(cluster, BARE_METAL_HOSTS, OLD_HOST)
    assert before - set(cluster.store.list_names(HOST_SECRETS)) == {BMC_SECRET, "owned-copy", *deleted}


@pytest.mark.parametrize("is_detached_in_time", [True, False])
def test_host_with_a_dead_bmc_vanishes_while_its_server_runs_and_quickly_only_if_detached(
    cluster, is_detached_in_time
):
    cluster.metal.servers[OLD_HOST].is_bmc_dead = True
    annotate(cluster, BARE_METAL_HOSTS, OLD_HOST, DETACHED_ANNOTATION)
    if is_detached_in_time:
        cluster.advance_until(
            lambda: read_status(cluster, BARE_METAL_HOSTS, OLD_HOST, "operationalStatus") == "detached"
        )
    seconds = delete_and_wait(cluster, BARE_METAL_HOSTS, OLD_HOST)
    assert seconds < 60 if is_detached_in_time else seconds > 7 * 60
    assert cluster.hosts[NODE_3].is_on and not cluster.store.find(HOST_SECRETS, BMC_SECRET)


def test_host_without_its_bmc_secret_cannot_be_detached(cluster):
    cluster.store.delete(HOST_SECRETS, BMC_SECRET)
    annotate(cluster, BARE_METAL_HOSTS, OLD_HOST, DETACHED_ANNOTATION)
    cluster.advance(100)
    assert read_status(cluster, BARE_METAL_HOSTS, OLD_HOST, "errorType") == "registration error"


def test_paused_host_stays_until_its_finalizer_is_removed_which_leaves_its_secret_terminating(cluster):
    annotate(cluster, BARE_METAL_HOSTS, OLD_HOST, PAUSED_ANNOTATION)
    assert is_deletion_stuck(cluster, BARE_METAL_HOSTS, OLD_HOST)
    cluster.patch_object(BARE_METAL_HOSTS, OLD_HOST, {"metadata": {"finalizers": None}})
    cluster.advance(100)
    assert "deletionTimestamp" in cluster.store.find(HOST_SECRETS, BMC_SECRET)["metadata"]


def test_host_that_no_longer_passes_the_webhook_is_not_deleted(cluster):
    cluster.store.patch(
        BARE_METAL_HOSTS, OLD_HOST, {"spec": {"rootDeviceHints": {"deviceName": "/dev/disk/by-id/a"}}}
    )
    assert is_deletion_stuck(cluster, BARE_METAL_HOSTS, OLD_HOST)


def test_stopped_operator_fails_dry_runs_and_deletes_no_host(cluster):
    cluster.metal.is_operator_down = True
    with pytest.raises(errors.WebhookFailed):
        ApiClient(cluster).create(HOSTS_PATH, manifests.build_unmanaged_host(NEW_HOST), dry_run=True)
    assert is_deletion_stuck(cluster, BARE_METAL_HOSTS, OLD_HOST)


# -- Deleting a Machine


@pytest.mark.parametrize("platform", ["metal", "external", "api"])
def test_hook_holds_the_machine_of_a_healthy_member_unless_it_is_excluded_from_draining(cluster):
    assert is_deletion_stuck(cluster, MACHINES, OLD_MACHINE) and cluster.hosts[NODE_3].is_on
    annotate(cluster, MACHINES, OLD_MACHINE, EXCLUDE_DRAINING_ANNOTATION)
    delete_and_wait(cluster, MACHINES, OLD_MACHINE)
    assert not cluster.hosts[NODE_3].is_on and not cluster.store.find(NODES, NODE_3)


def test_drain_waits_for_another_cordoned_node_and_the_released_host_goes_to_a_worker(cluster):
    cluster.metal.add_waiting_worker()
    cluster.remove_member(NODE_3)
    cluster.patch_object(NODES, NODE_1, {"spec": {"unschedulable": True}})
    assert is_deletion_stuck(cluster, MACHINES, OLD_MACHINE)
    cluster.patch_object(NODES, NODE_1, {"spec": {"unschedulable": None}})
    wait_for_phase(cluster, "Provisioned", "prod-worker-0")
    assert ServerEvent("taken", OLD_HOST, "prod-worker-0") in cluster.metal.events


@pytest.mark.parametrize("platform", ["metal", "external"])
def test_machine_with_a_dead_bmc_stays_until_its_host_is_deleted(cluster):
    cluster.metal.servers[OLD_HOST].is_bmc_dead = True
    cluster.remove_member(NODE_3)
    assert is_deletion_stuck(cluster, MACHINES, OLD_MACHINE)
    delete_and_wait(cluster, BARE_METAL_HOSTS, OLD_HOST)
    assert not cluster.store.find(MACHINES, OLD_MACHINE)


@pytest.mark.parametrize(("mode", "keeps_data"), [("metadata", False), ("disabled", True)])
def test_separate_etcd_disk_survives_an_installation_only_without_cleaning(cluster, mode, keeps_data):
    cluster.hosts[NODE_3].data_is_mount_point = True
    cluster.patch_object(BARE_METAL_HOSTS, OLD_HOST, {"spec": {"automatedCleaningMode": mode}})
    cluster.remove_member(NODE_3)
    delete_and_wait(cluster, MACHINES, OLD_MACHINE)
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, OLD_HOST))
    wait_for_phase(cluster, "Provisioned")
    assert cluster.hosts[NODE_3].is_on and (cluster.hosts[NODE_3].data is not None) == keeps_data


def reinstall_under_old_name(cluster):
    keep_approving(cluster)
    cluster.remove_member(NODE_3)
    delete_and_wait(cluster, BARE_METAL_HOSTS, OLD_HOST)
    start_installation(cluster, NODE_3)


def test_old_machine_that_is_deleted_late_deletes_the_new_node(cluster):
    reinstall_under_old_name(cluster)
    cluster.delete_object(NODES, NODE_3)
    wait_for_phase(cluster, "Running")
    assert cluster.store.find(NODES, NODE_3)
    delete_and_wait(cluster, MACHINES, OLD_MACHINE)
    assert not cluster.store.find(NODES, NODE_3)


def test_old_node_keeps_the_new_machine_from_running(cluster):
    reinstall_under_old_name(cluster)
    cluster.advance(LONG_SECONDS)
    assert read_status(cluster, MACHINES, NEW_MACHINE, "phase") == "Provisioned"


# -- Validation


@pytest.mark.parametrize(
    ("spec", "error"),
    [
        ({}, errors.AlreadyExists),
        ({"rootDeviceHints": {"deviceName": "/dev/disk/by-path/pci-1"}}, errors.AlreadyExists),
        ({"bmc": {"credentialsName": "missing"}}, errors.AlreadyExists),
        ({"rootDeviceHints": {"deviceName": "/dev/disk/by-id/wwn-1"}}, errors.Forbidden),
        ({"bmc": {"address": "idrac://192.0.2.3"}}, errors.Forbidden),
        ({"bootMACAddress": "52:54"}, errors.InvalidObject),
        ({"online": None}, errors.InvalidObject),
        ({"automatedCleaning": "disabled"}, errors.InvalidObject),
    ],
)
def test_strict_dry_run_under_an_existing_name_conflicts_only_if_the_host_is_valid(cluster, spec, error):
    host = apply_merge_patch(manifests.build_host(cluster.metal.servers[OLD_HOST]), {"spec": spec})
    with pytest.raises(error):
        ApiClient(cluster).create(HOSTS_PATH, host, dry_run=True, strict=True)


def test_dry_run_misses_a_resource_version_and_a_misspelt_field_unless_it_is_strict(cluster):
    host, api = manifests.build_unmanaged_host(NEW_HOST, automatedCleaning="disabled"), ApiClient(cluster)
    host["metadata"]["resourceVersion"] = "1"
    assert api.create(HOSTS_PATH, host, dry_run=True)["spec"]["automatedCleaningMode"] == "metadata"
    with pytest.raises(errors.InvalidObject):
        api.create(HOSTS_PATH, host)


@pytest.mark.parametrize("platform", ["external"])
@pytest.mark.parametrize(
    "spec",
    [
        {"bootMACAddress": "52:54:00:00:00:99"},
        {"externallyProvisioned": False},
        {"bmc": {"address": "ipmi://192.0.2.99"}},
    ],
)
def test_webhook_rejects_changes_of_a_registered_server(cluster, spec):
    with pytest.raises(errors.Forbidden):
        ApiClient(cluster).patch(f"{HOSTS_PATH}/{OLD_HOST}", {"spec": spec})
