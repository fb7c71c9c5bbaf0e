"""A failed node holds back both a rollout and an update of the nodes, and its repair releases them."""

import pytest

from etcdtui.cli.runs.plan_text import make_plan_event, print_plan
from etcdtui.errors import Forbidden
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import POOLS
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.pool_updates import format_pause_command
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.obstacles.obstacle import OUTAGE_PHRASE
from etcdtui.model.planning.outage import Outage
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from tests.search.agreement.cold_start import run_command
from tests.sim.cluster import NODE_1, NODE_3
from tests.sim.faults import inject, start_rollout
from tests.sim.machine_config import MASTER_POOL
from tests.support.procedures.replacements import watch_quorum

pytestmark = pytest.mark.tier("ci")
REPAIR = RepairRequest(0xA3)
PAUSE = format_pause_command("master", paused=True)


def stop_kubelet(simulate, *, has_rollout=True, has_update=True, size=3):
    cluster, etcdtui = simulate(release="4.19", size=size)
    inject(cluster, "kubelet", NODE_3)
    if has_rollout:
        start_rollout(cluster)
    if has_update:
        cluster.start_pool_update()
    etcdtui.wait(600)
    return cluster, etcdtui


def find_pause_finding(etcdtui):
    etcdtui.wait(10)
    findings = assess_cluster(diagnose_members(etcdtui.monitor)).findings
    return next((finding for finding in findings if finding.code is FindingCode.POOL_PAUSED), None)


def forbid(cluster, etcdtui, plural):
    for verb in ("get", "list"):
        cluster.api.errors[verb, plural] = Forbidden(f"This login may not read {plural}.")
    etcdtui.wait(60)


@pytest.mark.parametrize("request_", [REPAIR, CsrRequest()], ids=["repair", "approval"])
def test_plan_states_the_outage_and_the_command_that_avoids_it(simulate, capsys, request_):
    cluster, etcdtui = stop_kubelet(simulate)
    cluster.nodes.add_request("csr-ours", NODE_3)
    plan = etcdtui.plan(request_)
    assert isinstance(plan.outage, Outage) and plan.warning
    assert plan.alternative_command.command == PAUSE
    print_plan(plan)
    assert PAUSE in capsys.readouterr().out
    assert PAUSE in make_plan_event(plan)["warning"]


@pytest.mark.parametrize("request_", [REPAIR, CsrRequest()], ids=["repair", "approval"])
def test_outage_needs_its_phrase_before_any_change(simulate, request_):
    cluster, etcdtui = stop_kubelet(simulate)
    cluster.nodes.add_request("csr-ours", NODE_3)
    first = etcdtui.plan(request_).steps[0]
    assert first.gate.phrase == OUTAGE_PHRASE


def test_renewal_needs_the_phrase_beside_an_update_because_it_opens_a_rollout(simulate):
    cluster, etcdtui = simulate(release="4.19")
    inject(cluster, "expired", NODE_3)
    cluster.start_pool_update()
    etcdtui.wait(60)
    plan = etcdtui.plan(REPAIR)
    assert plan.get_step("accept outage").gate.phrase == OUTAGE_PHRASE and isinstance(plan.outage, Outage)


def test_yes_flag_does_not_accept_the_outage(simulate):
    cluster, etcdtui = stop_kubelet(simulate)
    output = run_command(cluster, etcdtui.directory, f"fix {NODE_3} --yes")
    assert output.exit_code != 0 and PAUSE in output.stdout
    assert cluster.hosts[NODE_3].kubelet != "active"


def test_update_that_starts_after_the_plan_stops_the_repair(simulate):
    cluster, etcdtui = stop_kubelet(simulate, has_update=False)
    plan = etcdtui.plan(REPAIR)
    cluster.start_pool_update()
    etcdtui.wait(60)
    assert etcdtui.run(plan).code == Refusal.OUTAGE
    assert cluster.hosts[NODE_3].kubelet != "active"


@pytest.mark.parametrize("options", [{"has_rollout": False}, {"has_update": False}, {"size": 5}], ids=str)
def test_plan_states_no_outage_if_quorum_can_bear_what_waits(simulate, options):
    _, etcdtui = stop_kubelet(simulate, **options)
    plan = etcdtui.plan(REPAIR)
    assert plan.outage is None and not plan.warning


def test_pause_keeps_quorum_and_is_reported_only_after_the_rollout(simulate):
    cluster, etcdtui = stop_kubelet(simulate)
    outage = watch_quorum(cluster)
    cluster.set_pool_paused(paused=True)
    etcdtui.wait(60)
    plan = etcdtui.plan(REPAIR)
    assert plan.outage is None and not plan.warning
    etcdtui.complete(plan)
    assert cluster.operators.rollout.target and find_pause_finding(etcdtui) is None
    cluster.advance(1500)
    assert not find_pause_finding(etcdtui).caution
    cluster.set_pool_paused(paused=False)
    cluster.advance_until(lambda: cluster.machine_config.is_updated)
    assert not outage


def test_pause_does_not_withdraw_the_outage_of_an_update_that_has_begun(simulate):
    cluster, etcdtui = stop_kubelet(simulate)
    cluster.store.patch(POOLS, MASTER_POOL, {"spec": {"maxUnavailable": 2}})
    cluster.advance_until(lambda: ("choose", NODE_1) in cluster.machine_config.events)
    cluster.set_pool_paused(paused=True)
    etcdtui.wait(60)
    plan = etcdtui.plan(REPAIR)
    assert "if the update reboots a node" in plan.outage.when
    assert plan.alternative_command is None


@pytest.mark.parametrize("plural", ["machineconfigpools", "etcds"])
def test_outage_is_unknown_if_the_update_or_the_rollout_was_not_read(simulate, plural):
    cluster, etcdtui = stop_kubelet(simulate)
    forbid(cluster, etcdtui, plural)
    assert isinstance(etcdtui.plan(REPAIR).outage, Unknown)


def test_advice_to_resume_the_update_has_a_caution_if_the_rollout_was_not_read(simulate):
    cluster, etcdtui = simulate(release="4.19")
    cluster.start_pool_update()
    cluster.set_pool_paused(paused=True)
    forbid(cluster, etcdtui, "etcds")
    assert "rollout" in find_pause_finding(etcdtui).caution
