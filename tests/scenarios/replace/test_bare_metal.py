"""Replacements and exchanges on bare metal, and the traps of the manual procedure."""

import base64
import logging
from dataclasses import replace

import pytest
import yaml

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES
from etcdtui.lab.operators.metal3 import manifests as lab_manifests
from etcdtui.openshift.bare_metal import manifests
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerRequired, read_manifest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject
from tests.sim.sweeps import complete_with_kills
from tests.sim.user import User
from tests.support.procedures.bare_metal import (
    NODE_4,
    OLD_HOST,
    SAME_SERVER,
    abandon,
    assert_restored,
    delete_machine,
    describe_server,
    get_host,
    kill_bmc,
    make_user,
    plan_replacement,
    start,
    wait_for_state,
)
from tests.support.procedures.replacements import list_keys, list_phrases
from tests.support.procedures.unchecked import replace_unchecked

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def get_gate(user, key):
    return next(question.gate for question in user.questions if question.step == key)


def stop_kubelet_and_etcd(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)
    inject(cluster, "kubelet", NODE_3)


@pytest.mark.parametrize(
    ("machines", "release"),
    [
        ("metal", "4.19"),
        pytest.param("external", "4.16", marks=CI),
        pytest.param("external", "4.10", marks=ALL),
    ],
)
def test_same_server_is_reinstalled_although_a_worker_is_waiting(simulate, machines, release):
    cluster, etcdtui = start(simulate, machines, release=release)
    cluster.metal.add_waiting_worker()
    etcdtui.complete(plan_replacement(etcdtui), make_user(cluster))
    assert_restored(cluster)
    assert list_phrases(etcdtui.user) == [NODE_3, OLD_HOST, f"install {OLD_HOST}"]
    assert "root disk is overwritten" in get_gate(etcdtui.user, "register").prompt


@CI
def test_running_server_with_a_dead_bmc_is_detached_and_no_output_has_credentials(simulate, caplog):
    caplog.set_level(logging.DEBUG)
    cluster, etcdtui = start(simulate, prepare=stop_kubelet_and_etcd)
    old, new = cluster.metal.servers[OLD_HOST], cluster.metal.add_server("new", NODE_3)
    kill_bmc(cluster)
    cluster.patch_object(BARE_METAL_HOSTS, OLD_HOST, {"spec": {"online": False}})  # this reveals the error
    cluster.advance(60)
    cluster.store.patch(BARE_METAL_HOSTS, OLD_HOST, {"status": {"errorMessage": f"rejected {old.password}"}})
    plan = plan_replacement(etcdtui, describe_server(new))
    etcdtui.complete(plan, make_user(cluster))
    assert_restored(cluster, ["new"])
    assert list_phrases(etcdtui.user) == [NODE_3, f"{NODE_3} is off", f"install {OLD_HOST}"]
    assert [step.gate.phrase for step in plan.steps if step.gate.phrase] == list_phrases(etcdtui.user)
    files = [path.read_bytes() for path in etcdtui.directory.rglob("*") if path.is_file()]
    outputs = repr((plan, describe_server(new), etcdtui.user.events, files, caplog.text))
    assert new.bmc_address in repr(files)
    for secret in (old.password, new.password, new.username):
        assert secret not in outputs and base64.b64encode(secret.encode()).decode() not in outputs


@CI
def test_host_is_not_deleted_while_its_server_answers_despite_the_confirmation(simulate):
    cluster, etcdtui = start(simulate, prepare=stop_kubelet_and_etcd)
    plan = plan_replacement(etcdtui, describe_server(cluster.metal.add_server("new", NODE_3)))
    user = User(takes_backup=False).at("switch off", StepState.RUNNING, lambda: kill_bmc(cluster))
    assert etcdtui.run(plan, user).ending is Ending.STOPPED
    assert user.questions[-1].step == "detach" and get_host(cluster) and not cluster.metal.events


@CI
def test_early_phrase_for_a_host_does_not_outlive_its_run(simulate):
    cluster, etcdtui = start(simulate)
    plan = plan_replacement(etcdtui)
    keys = list_keys(plan)
    etcdtui.run(plan, make_user(cluster).leave_at(keys[keys.index("switch off") - 1], StepState.DONE))
    assert OLD_HOST in list_phrases(etcdtui.user)
    cluster.patch_object(BARE_METAL_HOSTS, OLD_HOST, {"spec": {"online": False}})  # that step asks no more
    etcdtui.wait(60)
    etcdtui.resume(plan, make_user(cluster).leave_at("delete host", StepState.RUNNING))
    assert OLD_HOST in list_phrases(etcdtui.user)


@CI
def test_only_the_chosen_spare_host_is_taken(simulate):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_spare_host("spare-a", "masternode5")
    cluster.metal.add_spare_host("spare-b", NODE_4)
    etcdtui.complete(plan_replacement(etcdtui, ServerChoice(spare="spare-b")), make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "spare-b"], host_count=4)


@CI
def test_harmful_fields_of_an_exported_manifest_are_dropped(simulate, tmp_path):
    cluster, etcdtui = start(simulate)
    server = cluster.metal.add_server("new", NODE_4)
    host = lab_manifests.build_host(server, externallyProvisioned=True, automatedCleaningMode="metadata")
    host["metadata"] |= {"resourceVersion": "7", "annotations": {"baremetalhost.metal3.io/paused": ""}}
    path = tmp_path / "host.yaml"
    path.write_text(yaml.safe_dump_all([host, {"kind": "Secret", **lab_manifests.build_bmc_secret(server)}]))
    etcdtui.complete(plan_replacement(etcdtui, read_manifest(path)), make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "new"])


@CI
@pytest.mark.parametrize("number", [3, pytest.param(4, marks=ALL)])
def test_server_without_a_bmc_is_installed_by_the_user_and_linked(simulate, number):
    cluster, etcdtui = start(simulate, "agent")
    etcdtui.complete(plan_replacement(etcdtui, None), make_user(cluster, number))
    assert_restored(cluster)
    assert list_phrases(etcdtui.user)[:2] == [NODE_3, f"{NODE_3} is off"]


@ALL
def test_two_of_five_servers_are_reinstalled_in_one_run(simulate):
    cluster, etcdtui = start(simulate, size=5)
    inject(cluster, "off", NODE_4)
    request = ReplaceRequest(0xA3, (0xA3, 0xA4), server=SAME_SERVER, further_servers={NODE_4: SAME_SERVER})
    etcdtui.complete(etcdtui.plan(request), make_user(cluster))
    assert len(cluster.voting_hosts) == 5 and not cluster.metal.list_servers("erased")
    assert cluster.metal.list_servers("installed") == [OLD_HOST, "master-3"]


@pytest.mark.parametrize(
    ("machines", "erased"),
    [
        pytest.param("metal", [OLD_HOST], marks=CI),
        pytest.param("external", [], marks=ALL),
        pytest.param("agent", [], marks=ALL),
    ],
)
def test_exchange_leaves_the_old_host_alone_until_its_machine_is_deleted(simulate, machines, erased):
    cluster, etcdtui = start(simulate, machines, None)
    cluster.metal.add_waiting_worker()
    server = None if machines == "agent" else describe_server(cluster.metal.add_server("new", NODE_4))
    specs = [get_host(cluster)["spec"]]
    user = make_user(cluster, 4).at(
        "machine old", StepState.DONE, lambda: specs.append(get_host(cluster)["spec"])
    )
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3, exchange=True, server=server)), user)
    assert_restored(cluster, [OLD_HOST, "new"], erased)
    assert specs[0] == specs[1] and not cluster.metal.servers[OLD_HOST].is_on
    assert ("ALL DISKS" in dict(get_gate(user, "machine old").facts)["Host"]) == bool(erased)


def test_unusable_choices_are_refused_before_anything_changes(simulate):
    cluster, etcdtui = start(simulate)
    sibling, new = cluster.metal.servers["master-0"], describe_server(cluster.metal.add_server("new", NODE_3))
    for choice, cause in (
        (None, NODE_3),
        (replace(new, boot_mac=sibling.mac.upper()), "master-0"),
        (replace(new, bmc_address="ipmi://192.0.2.1"), "master-0"),
        (replace(new, bmc_address="ilo4://192.0.2.9"), "ilo4"),
        (replace(new, password=""), "password"),
        (ServerChoice(spare="master-0"), "not a spare"),
    ):
        with pytest.raises(ServerRequired, match=cause) as refusal:
            plan_replacement(etcdtui, choice)
        assert refusal.value.options.defaults.boot_mac == cluster.metal.servers[OLD_HOST].mac
    assert not cluster.list_changes("API")


@CI
@pytest.mark.parametrize(
    ("secret", "code"),
    [
        ("master-user-data-managed", Refusal.BAD_REQUEST),
        ("master-2-network-config-secret", Refusal.SERVER_REQUIRED),
        ("", Refusal.OPERATOR_LAGGING),
    ],
)
def test_plan_is_refused_without_a_secret_or_the_operator(simulate, secret, code):
    cluster, etcdtui = start(simulate)
    if secret:
        cluster.delete_object(HOST_SECRETS, secret)
    cluster.metal.is_operator_down = not secret
    with pytest.raises(NotAllowed) as refusal:
        plan_replacement(etcdtui)
    assert refusal.value.code is code


@CI
def test_wrong_password_is_reported_and_a_new_plan_replaces_the_attempt(simulate):
    cluster, etcdtui = start(simulate)
    choice = describe_server(cluster.metal.add_server("new", NODE_3))
    plan = plan_replacement(etcdtui, replace(choice, password="mistyped"))
    assert "registration error" in etcdtui.run(plan, make_user(cluster)).message
    abandon(etcdtui, plan)
    etcdtui.complete(plan_replacement(etcdtui, choice), make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "new"])


@pytest.mark.parametrize(
    "case",
    [
        pytest.param("dead BMC", marks=CI),
        *(pytest.param(c, marks=ALL) for c in ("same", "agent", "exchange")),
    ],
)
def test_run_that_is_killed_at_every_step_is_resumed(simulate, case):
    cluster, etcdtui = start(simulate, "agent" if case == "agent" else "metal", None)
    server = SAME_SERVER
    if case in ("dead BMC", "exchange"):
        server = ServerChoice(spare=cluster.metal.add_spare_host("new", NODE_4).name)
    if case == "dead BMC":
        kill_bmc(cluster)
    if case != "exchange":
        inject(cluster, "off", NODE_3)
    plan = etcdtui.plan(ReplaceRequest(0xA3, exchange=case == "exchange", server=server))
    killed = complete_with_kills(etcdtui, plan, lambda: make_user(cluster))
    assert {"delete host", "new machine"} <= killed
    assert_restored(cluster, [OLD_HOST, "new"], [OLD_HOST] if case == "exchange" else [])


@CI
@pytest.mark.parametrize(
    ("state", "ending"), [(StepState.RUNNING, Ending.FAILED), (StepState.DONE, Ending.DONE)]
)
def test_typed_credentials_survive_a_kill_before_anything_is_deleted(simulate, state, ending):
    cluster, etcdtui = start(simulate)
    plan = plan_replacement(etcdtui, describe_server(cluster.metal.add_server("new", NODE_3)))
    etcdtui.run(plan, make_user(cluster).kill_at("save secrets", state))
    assert etcdtui.resume(plan, make_user(cluster)).ending is ending
    assert bool(cluster.list_changes("API", "delete")) == (ending is Ending.DONE)


# -- Each precaution is needed.


def run_without(cluster, etcdtui, *keys, server=SAME_SERVER):
    """Run the plan without these steps, and without the checks that would notice."""
    plan = plan_replacement(etcdtui, server)
    steps = tuple(replace(step, prechecks=()) for step in plan.steps if step.key not in keys)
    return etcdtui.run(replace_unchecked(plan, steps=steps, conditions=()), make_user(cluster))


@CI
def test_without_the_reservation_a_worker_takes_the_new_host(simulate, monkeypatch):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_waiting_worker()
    reserve = manifests.build_reservation
    monkeypatch.setattr(
        manifests, "build_reservation", lambda *names: {**reserve(*names), "spec": manifests.KEEP_DISKS}
    )
    run_without(cluster, etcdtui)
    wait_for_state(cluster, "provisioned")
    assert get_host(cluster)["spec"]["consumerRef"]["name"] == "prod-worker-0"


@CI
def test_without_the_cleaning_mode_all_disks_of_both_servers_are_erased(simulate, monkeypatch):
    cluster, etcdtui = start(simulate)
    monkeypatch.setattr(manifests, "KEEP_DISKS", {})
    run_without(cluster, etcdtui, server=describe_server(cluster.metal.add_server("new", NODE_3)))
    assert cluster.metal.list_servers("erased") == [OLD_HOST, "new"]


@CI
def test_with_the_annotation_of_a_sibling_the_machine_takes_its_host(simulate, monkeypatch):
    cluster, etcdtui = start(simulate)
    bind = manifests.bind_machine
    monkeypatch.setattr(manifests, "bind_machine", lambda machine, host: bind(machine, "master-0"))
    run_without(cluster, etcdtui)
    assert "master-0" in cluster.metal.list_servers("taken")


@CI
def test_without_copies_of_the_secrets_the_host_cannot_register(simulate, monkeypatch):
    cluster, etcdtui = start(simulate)
    copy_spec = manifests.copy_spec
    monkeypatch.setattr(manifests, "copy_spec", lambda spec, names: copy_spec(spec, {}))
    run_without(cluster, etcdtui)
    assert get_host(cluster)["status"]["errorType"] == "registration error"


@CI
def test_without_waiting_for_the_host_the_machine_fails(simulate):
    cluster, etcdtui = start(simulate)
    run_without(cluster, etcdtui, "available")
    assert cluster.store.find(MACHINES, "prod-master-3")["status"]["phase"] == "Failed"


@CI
def test_without_the_confirmation_the_old_server_keeps_the_address(simulate):
    cluster, etcdtui = start(simulate, prepare=stop_kubelet_and_etcd)
    kill_bmc(cluster)
    run_without(
        cluster,
        etcdtui,
        "detach",
        "server off",
        server=describe_server(cluster.metal.add_server("new", NODE_3)),
    )
    assert cluster.metal.list_servers("address conflict") == ["new"]


@CI
def test_without_its_early_deletion_the_old_machine_deletes_the_new_node(simulate):
    cluster, etcdtui = start(simulate)
    run_without(cluster, etcdtui, "machine gone")
    assert NODE_3 in cluster.voting_hosts
    delete_machine(cluster)
    assert NODE_3 not in cluster.nodes.control_plane
