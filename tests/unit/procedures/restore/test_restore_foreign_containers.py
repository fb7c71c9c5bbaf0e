"""A restore on hosts where other pods have containers with the names of the control plane's."""

from dataclasses import replace

import pytest

from etcdtui.openshift.restore_scripts import build_report_script, parse_report
from etcdtui.procedures.restore.host_state import read_restore_host_state
from etcdtui.procedures.restore.script_progress import make_script_watcher
from tests.support.containers import ContainerHost
from tests.support.restore import etcd_alone as test_restore_etcd_alone
from tests.support.restore import quorum as test_restore_quorum
from tests.support.restore.plan import looked, placed, plan
from tests.support.restore.steps import Place

STATIC_PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


@pytest.fixture
def host(tmp_path, monkeypatch):
    return ContainerHost(tmp_path / "lab", monkeypatch)


@pytest.fixture
def place(tmp_path):
    return Place(tmp_path, "masternode")


def read_state(place):
    return read_restore_host_state(place.decided, place.other, place.context)


def add_containers(survey, name, host):
    """Return the survey with the containers of ``host`` in the report of the host called ``name``."""
    containers = parse_report(host.run(build_report_script(host.layout, name, ""))).containers
    reports = {**survey.reports, name: replace(survey.reports[name], containers=containers)}
    return replace(survey, reports=reports)


@pytest.mark.parametrize("name", STATIC_PODS)
def test_only_the_container_of_the_static_pod_counts_as_running(host, place, name):
    host.start("hosted", "hosted-0", name)
    assert read_state(place).running_containers == ()
    own = host.start(f"openshift-{name}", f"{name}-master-0", name)
    state = read_state(place)
    assert state.running_containers == (name,)
    assert [line.split()[0] for line in state.crictl_lines] == [own[:13]]


def test_only_the_installer_of_etcd_counts_as_running(host, place):
    host.start("openshift-kube-apiserver", "installer-9-master-0", "installer")
    assert not read_state(place).installer_running
    host.start("openshift-etcd", "installer-7-master-0", "installer")
    assert read_state(place).installer_running


def test_alarm_names_the_other_pod_that_the_script_waits_for(host, place):
    host.start("hosted", "etcd-0", "etcd")
    output = f"Waiting for container etcd to stop\n{'.' * 45}"
    status = make_script_watcher(place.decided)(place.context, output, 0.0)
    assert "hosted/etcd-0" in status.message and "hosted/etcd-0" in status.alarm
    assert "crictl stop" not in status.alarm


@pytest.mark.parametrize("name", ["masternode1", "masternode3"])
@pytest.mark.parametrize(
    ("survey", "make_plan"),
    [(test_restore_etcd_alone.seen, plan), (test_restore_quorum.seen, test_restore_quorum.plan)],
    ids=["backup", "quorum"],
)
def test_plan_warns_about_another_pod_on_any_host_that_runs_a_script(host, survey, make_plan, name):
    host.start("openshift-etcd", "etcd-master-0", "etcd")
    host.start("hosted", "kube-apiserver-0", "kube-apiserver")  # these scripts do not wait for it
    usual_warning = make_plan(survey()).warning
    assert make_plan(add_containers(survey(), name, host)).warning == usual_warning

    host.start("hosted", "etcd-0", "etcd")
    host.start("hosted", "etcd-0", "etcd-metrics")
    warning = make_plan(add_containers(survey(), name, host)).warning
    assert warning.count(f"hosted/etcd-0 on {name}") == 1 and warning.endswith(usual_warning)


def test_plan_up_to_4_17_warns_only_about_the_recovery_host(host):
    """No OpenShift script runs on the other hosts."""
    host.start("hosted", "kube-apiserver-0", "kube-apiserver")
    survey = add_containers(looked(placed()), "masternode1", host)
    assert "hosted/kube-apiserver-0" in plan(survey, host="masternode1").warning
    assert "hosted/" not in plan(survey, host="masternode3").warning
