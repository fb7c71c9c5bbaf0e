"""The hosts' own oc stands in for a login that is absent, expired or cut off, and for no other."""

from types import SimpleNamespace

import pytest

from etcdtui.errors import AuthFailed, ConfigError, Forbidden, Unreachable, WriteUnconfirmed
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.api_router import NO_QUORUM_RETRY_INTERVAL, WritePostponed
from etcdtui.openshift.api_objects import ETCD_PATH, NODES_PATH
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.plan_lines import format_plan_lines
from etcdtui.ui.dashboard.header import render_identity
from tests.sim import api_scripts
from tests.sim.api import CLUSTER_VERSIONS
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.support.procedures.replacements import OFF, REQUEST, assert_replaced, make_user, planned

CI = pytest.mark.tier("ci")
PATCH = {"spec": {"logLevel": "Debug"}}
PATCHED = [("API", "patch", "cluster")]


def expire_token(cluster):
    cluster.api.expire_token()


def stop_balancer(cluster):
    cluster.api.is_external_balancer_down = True


def find_api_finding(view):
    findings = assess_cluster(view).findings
    return next((finding for finding in findings if finding.code is FindingCode.API_UNAVAILABLE), None)


@pytest.mark.parametrize(
    ("has_login", "fault"),
    [(False, None), pytest.param(True, expire_token, marks=CI), pytest.param(True, stop_balancer, marks=CI)],
)
def test_machine_is_replaced_without_a_working_login(simulate, has_login, fault):
    cluster, etcdtui = simulate(api=has_login)
    if fault:
        fault(cluster)
    etcdtui.complete(planned(OFF)(cluster, etcdtui), make_user())
    assert_replaced(cluster, etcdtui)
    assert cluster.list_changes("API", "create") == [("API", "create", "prod-master-3")]


@CI
@pytest.mark.parametrize("release", ["4.16", "4.19"])
def test_restore_finishes_although_it_rolls_back_the_token(simulate, release):
    cluster, etcdtui = simulate(release=release)
    etcdtui.take_backup()
    cluster.api.log_in()
    inject(cluster, "wal", NODE_1, NODE_2, NODE_3)
    etcdtui.wait(60)
    etcdtui.complete(etcdtui.plan_restore())
    assert isinstance(cluster.api.find_error(), AuthFailed)
    assert cluster.voting_hosts == [NODE_1, NODE_2, NODE_3] and not cluster.is_guard_off


@pytest.mark.parametrize(("fault", "expected"), [(expire_token, Fault.LOGIN), (stop_balancer, Fault.REFUSED)])
def test_failing_login_is_reported_while_a_host_stands_in_and_used_again_once_it_works(
    simulate, fault, expected
):
    cluster, etcdtui = simulate()
    assert etcdtui.wait(1).api_route.host == ""
    fault(cluster)
    view = etcdtui.wait(1)
    assert (view.api_gap, view.api_route.host, view.api_route.login_problem.fault) == (None, NODE_1, expected)
    assert find_api_finding(view) is not None

    cluster.api.log_in()
    cluster.api.is_external_balancer_down = False
    view = etcdtui.wait(1)
    assert (view.api_gap, view.api_route.host, find_api_finding(view)) == (None, "", None)


@pytest.mark.parametrize("options", [{"has_operator": False}, {"host_api": False}], ids=str)
def test_api_is_absent_on_plain_etcd_and_with_the_setting_off(simulate, options):
    _, etcdtui = simulate(api=False, **options)
    assert not etcdtui.wait(1).api_configured
    with pytest.raises(ConfigError):
        etcdtui.monitor.get_api_client()


def test_forbidden_write_is_not_sent_through_a_host_even_after_the_login_expires(simulate):
    cluster, etcdtui = simulate()
    api = etcdtui.monitor.get_api_client()
    cluster.api.errors["patch", "etcds"] = Forbidden("No.", permission="patch etcds")
    with pytest.raises(Forbidden):
        api.patch(ETCD_PATH, PATCH)
    cluster.api.expire_token()
    view = etcdtui.wait(1)
    with pytest.raises(AuthFailed):
        api.patch(ETCD_PATH, PATCH)
    assert not cluster.changes and "patch etcds" in view.api_route.restriction


@pytest.mark.parametrize("is_lifted", [False, True])
def test_forbidden_read_keeps_the_hosts_out_until_it_is_allowed(simulate, is_lifted):
    cluster, etcdtui = simulate()
    cluster.api.errors["list", "machines"] = Forbidden("No.")
    etcdtui.wait(1)
    if is_lifted:  # as when an API server has just started
        cluster.api.errors.clear()
        etcdtui.wait(1)
    cluster.api.expire_token()
    assert etcdtui.wait(1).api_route.host == (NODE_1 if is_lifted else "")


@pytest.mark.parametrize("has_login", [True, False])
def test_write_whose_answer_was_lost_is_not_sent_again(simulate, has_login):
    cluster, etcdtui = simulate(api=has_login)
    cluster.api.lost_responses = 1
    with pytest.raises(WriteUnconfirmed):
        etcdtui.monitor.get_api_client().patch(ETCD_PATH, PATCH)
    assert cluster.changes == PATCHED


def test_write_is_left_to_its_caller_if_finding_a_host_took_long(simulate):
    cluster, etcdtui = simulate(api=False)
    api = etcdtui.monitor.get_api_client()
    cluster.hosts[NODE_1].ssh_fault = "silent"
    with pytest.raises(WritePostponed):
        api.patch(ETCD_PATH, PATCH)
    assert not cluster.changes
    api.patch(ETCD_PATH, PATCH)
    assert cluster.changes == PATCHED


def test_next_host_is_used_if_an_api_server_is_down(simulate):
    cluster, etcdtui = simulate(api=False)
    cluster.hosts[NODE_1].api_fault = "crash"
    assert len(etcdtui.monitor.get_api_client().get_list(NODES_PATH)) == 3
    assert etcdtui.wait(1).api_route.host == NODE_2


def test_hosts_of_another_cluster_than_the_login_are_not_used(simulate):
    cluster, etcdtui = simulate()
    cluster.api.expire_token()
    cluster.store.patch(CLUSTER_VERSIONS, "version", {"spec": {"clusterID": "another"}})
    with pytest.raises(ConfigError, match="another"):
        etcdtui.monitor.get_api_client().patch(ETCD_PATH, PATCH)
    assert not cluster.changes


def test_oc_is_rarely_started_without_quorum(simulate, monkeypatch):
    cluster, etcdtui = simulate(api=False)
    api, requests = etcdtui.monitor.get_api_client(), []
    run_oc = api_scripts._run_oc
    monkeypatch.setattr(api_scripts, "_run_oc", lambda *call: requests.append(call) or run_oc(*call))
    inject(cluster, "wal", NODE_2, NODE_3)
    etcdtui.wait(30)
    for _ in range(round(NO_QUORUM_RETRY_INTERVAL / 5)):
        with pytest.raises(Unreachable):
            api.get(ETCD_PATH)
        cluster.advance(5)
    assert len(requests) <= 3


@pytest.mark.parametrize(
    ("options", "is_expired", "identity", "header"),
    [
        ({"api": False}, False, "as system:admin via masternode1", " · system:admin via masternode1"),
        (
            {},
            True,
            "as system:admin via masternode1, while your login fails",
            " · system:admin via masternode1",
        ),
        ({}, False, "with your login, or as system:admin via a node if it fails", " · your login"),
    ],
)
def test_plan_and_header_name_the_identity(simulate, options, is_expired, identity, header):
    cluster, etcdtui = simulate(**options)
    if is_expired:
        cluster.api.expire_token()
    plan = planned(OFF)(cluster, etcdtui)
    assert f"API       {identity}" in [line.text for line in format_plan_lines(plan)]
    view = etcdtui.monitor.view()
    state = SimpleNamespace(view=view, health=assess_cluster(view).health, read_only=False, paused_badge=())
    assert render_identity(state)[-1][0] == header


def test_node_is_drained_with_the_oc_of_a_host_that_stays_up(simulate):
    _, etcdtui = simulate(api=False)
    assert etcdtui.wait(1).api_route.host == NODE_1
    plan = etcdtui.plan(MaintenanceRequest(0xA1))
    *drain, reboot = plan.get_step("down").manual_commands
    assert reboot.host == NODE_1
    for command in (*drain, *plan.get_step("back").manual_commands):
        assert command.host == NODE_2 and "/localhost-recovery.kubeconfig adm " in command.command


def test_plan_does_not_rest_on_an_old_reading_through_a_host(simulate):
    cluster, etcdtui = simulate(api=False)
    inject(cluster, OFF, NODE_3)
    etcdtui.wait(1)
    cluster.advance(20)
    assert etcdtui.monitor.view().api.age(cluster.now) >= 20
    etcdtui.operations.plan(REQUEST)
    assert etcdtui.monitor.view().api.age(cluster.now) < 10
