"""What a replacement tells the user about servers is true, and cannot be taken to mean another one."""

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.user import User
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
from tests.support.procedures.replacements import list_keys, list_phrases

pytestmark = pytest.mark.tier("all")


def list_messages(etcdtui, plan):
    entries = etcdtui.journal.read_run(plan.id).entries
    return "\n".join(entry.get_text(name) for entry in entries for name in ("reason", "sentence"))


def test_question_about_power_names_the_server_in_every_way_and_those_that_stay_on(simulate):
    cluster, etcdtui = start(simulate, names="misleading")
    old_name, kept_name = map(cluster.naming.name_bare_metal_host, (3, 1))
    old = cluster.metal.servers[old_name]
    plan = plan_replacement(etcdtui, describe_server(cluster.metal.add_server("new", NODE_3)))
    old.is_bmc_dead = True
    user = User(takes_backup=False)
    etcdtui.complete(plan, user)
    gate = next(q.gate for q in user.questions if q.gate and q.gate.phrase.endswith(" is off"))
    facts = dict(gate.facts)
    assert gate.phrase == f"{NODE_3} is off" and f"{NODE_3} (BareMetalHost {old_name})" in gate.prompt
    assert list(facts)[:2] == ["BMC", "Keep on"] and facts["BMC"] == old.bmc_address
    assert f"{NODE_1} (BareMetalHost {kept_name})" in facts["Keep on"] and NODE_2 in facts["Keep on"]
    assert NODE_3 in dict(plan.summary)["Host"]


def test_manual_power_off_names_the_address_and_the_hosts_that_stay_on(simulate):
    cluster, etcdtui = start(simulate, "none", None)
    explanation = etcdtui.plan(ReplaceRequest(0xA3, exchange=True)).get_step("power off").explanation
    assert cluster.hosts[NODE_3].address in explanation
    assert f"Keep {NODE_1}, {NODE_2} and the new host running" in explanation


def release_old_host(cluster):
    bare_metal.remove_member(cluster)
    bare_metal.delete_machine(cluster)


def test_server_that_a_worker_has_taken_is_named_and_not_to_be_switched_off(simulate):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_waiting_worker()
    release_old_host(cluster)
    cluster.advance(1200)
    plan = plan_replacement(etcdtui, describe_server(cluster.metal.add_server("new", NODE_4)))
    assert "server off" not in list_keys(plan)
    assert all(name in dict(plan.summary)["Host"] for name in (OLD_HOST, "prod-worker-0"))


def test_released_server_that_is_installed_again_is_not_to_be_switched_off(simulate):
    cluster, etcdtui = start(simulate)
    release_old_host(cluster)
    cluster.advance(600)
    assert "server off" not in list_keys(plan_replacement(etcdtui))


def test_new_server_with_the_old_name_is_no_evidence_that_the_old_one_is_off(simulate):
    cluster, etcdtui = start(simulate)
    cluster.metal.add_server("new", NODE_3)
    for step in (bare_metal.remove_member, bare_metal.delete_host, bare_metal.delete_machine):
        step(cluster)
    cluster.advance(600)
    bare_metal.register_host(cluster)
    assert "server off" in list_keys(plan_replacement(etcdtui))


def share_sibling_host(cluster, etcdtui):
    bare_metal.create_machine(cluster, "master-0")
    cluster.advance(120)


def test_shared_host_is_a_finding_and_no_step_deletes_one_of_its_machines(simulate):
    _, etcdtui = start(simulate, prepare=share_sibling_host)
    assessment = assess_cluster(etcdtui.wait(60))
    (finding,) = (finding for finding in assessment.findings if finding.code == "host-shared")
    assert all(name in finding.summary for name in ("prod-master-0", "prod-master-7", "master-0", NODE_1))
    assert {step.problem for step in assessment.next_steps} == {"host-shared", "backup-missing"}


def test_run_beside_a_shared_host_repeats_the_warning_and_waits_only_for_its_own_machine(simulate):
    cluster, etcdtui = start(simulate)
    share_sibling_host(cluster, etcdtui)
    plan = plan_replacement(etcdtui)
    finished = etcdtui.run(plan, make_user(cluster))
    assert "The machine prod-master-7" not in list_messages(etcdtui, plan)
    assert any("prod-master-7" in step for step in finished.next_steps)


def test_new_node_that_starts_normally_is_not_to_be_deleted(simulate):
    cluster, etcdtui = start(simulate)
    plan = plan_replacement(etcdtui)
    etcdtui.complete(plan, make_user(cluster))
    messages = list_messages(etcdtui, plan)
    assert "is not Ready yet" in messages and "oc delete node" not in messages


@pytest.mark.parametrize("is_bmc_dead", [False, True])
def test_exchange_asks_about_power_only_if_the_bmc_fails(simulate, is_bmc_dead):
    cluster, etcdtui = start(simulate, prepare=None)
    server = describe_server(cluster.metal.add_server("new", NODE_4))
    cluster.metal.servers[OLD_HOST].is_bmc_dead = is_bmc_dead
    plan = etcdtui.plan(ReplaceRequest(0xA3, exchange=True, server=server))
    etcdtui.complete(plan, make_user(cluster))
    assert_restored(cluster, [OLD_HOST, "new"], [] if is_bmc_dead else [OLD_HOST])
    assert any(phrase.endswith(" is off") for phrase in list_phrases(etcdtui.user)) == is_bmc_dead
    assert is_bmc_dead or "did not confirm" not in list_messages(etcdtui, plan)
