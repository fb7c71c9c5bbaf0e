"""A restore on hosts where other pods have containers with the names of the control plane's."""

from dataclasses import replace

import pytest

from etcdtui.openshift.containers import RunningContainer
from etcdtui.openshift.restore_scripts import build_report_script, parse_report
from etcdtui.procedures.restore.script_progress import make_script_watcher
from etcdtui.procedures.restore.surveying.host_state import read_restore_host_state
from tests.support.containers import ContainerHost
from tests.support.restore import etcd_only_release, quorum_builders
from tests.support.restore.builders import make_backup_copy, make_restore_plan, make_restore_survey
from tests.support.restore.sandbox import RestoreSandbox

STATIC_PODS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")


@pytest.fixture
def host(tmp_path, monkeypatch):
    return ContainerHost(tmp_path / "lab", monkeypatch)


@pytest.fixture
def sandbox(tmp_path):
    return RestoreSandbox(tmp_path, "masternode")


def read_state(restore_sandbox):
    return read_restore_host_state(
        restore_sandbox.decision, restore_sandbox.other_node, restore_sandbox.context
    )


def add_containers(survey, name, containers):
    reports = {**survey.reports, name: replace(survey.reports[name], containers=containers)}
    return replace(survey, reports=reports)


def test_only_the_containers_of_the_static_pods_count_as_running(host, sandbox):
    for name in STATIC_PODS:
        host.start("hosted", "hosted-0", name)
    assert read_state(sandbox).running_containers == ()
    own = [host.start(f"openshift-{name}", f"{name}-master-0", name)[:16] for name in STATIC_PODS]
    state = read_state(sandbox)
    assert state.running_containers == STATIC_PODS
    assert sorted(line.split()[0] for line in state.crictl_lines) == sorted(own)


def test_installer_pod_of_another_component_is_not_mistaken_for_the_etcd_installer(host, sandbox):
    host.start("openshift-kube-apiserver", "installer-9-master-0", "installer")
    assert not read_state(sandbox).installer_running
    host.start("openshift-etcd", "installer-7-master-0", "installer")
    assert read_state(sandbox).installer_running


def test_warning_names_the_unrelated_pod_that_the_restore_script_waits_for(host, sandbox):
    host.start("hosted", "etcd-0", "etcd")
    output = f"Waiting for container etcd to stop\n{'.' * 45}"
    status = make_script_watcher(sandbox.decision)(sandbox.context, output, 0.0)
    assert "hosted/etcd-0" in status.message and "hosted/etcd-0" in status.alarm
    assert "crictl stop" not in status.alarm


@pytest.mark.parametrize(
    ("survey", "make_plan"),
    [
        (etcd_only_release.make_etcd_only_survey, make_restore_plan),
        (quorum_builders.make_quorum_survey, quorum_builders.make_quorum_plan),
    ],
    ids=["backup", "quorum"],
)
def test_plan_needs_a_phrase_for_an_unrelated_etcd_container_on_the_recovery_host(survey, make_plan):
    name = make_plan(survey()).decision.recovery.host
    containers = (
        RunningContainer("etcd", "openshift-etcd", "etcd-master-0"),
        RunningContainer("kube-apiserver", "hosted", "kube-apiserver-0"),  # these scripts do not wait for it
    )
    assert "hosted/" not in join_risks(make_plan(add_containers(survey(), name, containers), host=name))

    containers += tuple(RunningContainer(each, "hosted", "etcd-0") for each in ("etcd", "etcd-metrics"))
    plan = make_plan(add_containers(survey(), name, containers), host=name)
    assert join_risks(plan).count(f"hosted/etcd-0 on {name}") == 1


def join_risks(plan):
    return " ".join(step.gate.prompt for step in plan.steps if step.gate.phrase)


def test_plan_for_4_17_or_older_asks_about_unrelated_pods_only_on_the_recovery_host(host):
    """No OpenShift script runs on the other hosts."""
    host.start("hosted", "kube-apiserver-0", "kube-apiserver")
    report = parse_report(host.run(build_report_script(host.layout, "masternode1", "")))
    survey = add_containers(make_restore_survey(make_backup_copy()), "masternode1", report.containers)
    assert "hosted/kube-apiserver-0" in join_risks(make_restore_plan(survey, host="masternode1"))
    assert "hosted/" not in join_risks(make_restore_plan(survey, host="masternode3"))
