"""Why the API is down beside a healthy etcd, and whether a member that answers runs in its pod."""

from dataclasses import replace

import pytest

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform import Certificate
from etcdtui.model.cluster.probes.api_server import ApiServerInspection, CertificateCheck, Readiness
from etcdtui.model.cluster.probes.host_evidence import PodContainer
from etcdtui.model.cluster.probes.probe import (
    ConnectionAttempt,
    ContainerInfo,
    HostInspection,
    LogSignature,
    MemberProbeResult,
    Port,
    ServerCertificate,
    StartupPhase,
)
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.member_rules import diagnose_member
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import NOW, make_endpoint, make_healthy_view

RUNNING = PodContainer("kube-apiserver", "running", created=NOW - 9000)
NEW = replace(RUNNING, created=NOW - 10, restarts=1)
FAILED = PodContainer("kube-apiserver", "exited", exit_code=1, created=NOW - 90, last_lines=("Error: bad",))
EXPIRED = CertificateCheck("/tls.crt", "/ca.crt", NOW - 7200, 10)
OLD_SERVING = (Certificate("/serving.crt", NOW - 1),)
READY, REFUSED = Readiness(True), Readiness(False, "refused")


def find_api_finding(*changes, fault=Fault.REFUSED):
    """Each of ``changes`` describes one host. The others were not inspected."""
    probes = {}
    for number, change in enumerate(changes, 1):
        server = ApiServerInspection(f"masternode{number}", NOW, True, (RUNNING,), local_readiness=REFUSED)
        probes[0xA0 + number] = MemberProbeResult(NOW, duration=1.0, api_server=replace(server, **change))
    view = make_healthy_view(api=Reading(problem=SourceFailure(fault, "No.")), probes=probes)
    return next(f for f in assess_cluster(view).findings if f.code is FindingCode.API_UNAVAILABLE)


@pytest.mark.parametrize(
    ("changes", "cause", "evidence"),
    [
        ([{"client_certificate": EXPIRED, "containers": (NEW,)}], Cause.API_ETCD_TLS, "/tls.crt expired 2"),
        ([{"containers": (NEW, FAILED)}], Cause.API_CRASHING, "last output: Error: bad"),
        ([{"containers": (FAILED,), "serving_certificates": OLD_SERVING}], Cause.API_CRASHING, "Error: bad"),
        ([{"containers": (NEW, replace(FAILED, created=NOW - 9000))}], Cause.API_STARTING, "started 10"),
        ([{"containers": (FAILED,)}, {"containers": (NEW,)}], Cause.API_STARTING, "on: masternode2"),
        ([{"containers": (FAILED,), "has_manifest": False}], Cause.API_STOPPED, "kube-apiserver-pod.yaml"),
        ([{"containers": ()}], Cause.API_STOPPED, "no kube-apiserver container"),
        ([{"containers": (), "setup_container": replace(FAILED, name="setup")}], Cause.API_CRASHING, "setup"),
        ([{}], Cause.API_NOT_READY, "Not inspected: the API server on masternode2 and masternode3"),
        ([{"client_certificate": EXPIRED}, {"local_readiness": READY}], Cause.API_UNREACHABLE, ": ready on"),
        ([{"containers": None}], None, "could not be listed"),
        ([{"local_readiness": None}], None, "could not be checked"),
    ],
)
def test_api_outage_gets_the_cause_that_the_hosts_show(changes, cause, evidence):
    finding = find_api_finding(*changes)
    assert finding.cause is cause and evidence in finding.evidence_text


@pytest.mark.parametrize(
    ("fault", "cause"),
    [(Fault.TLS, Cause.API_CERTIFICATE_EXPIRED), (Fault.SILENT, Cause.API_UNREACHABLE), (Fault.LOGIN, None)],
)
def test_expired_certificate_of_a_ready_server_explains_only_a_tls_error(fault, cause):
    server = {"local_readiness": READY, "serving_certificates": OLD_SERVING}
    assert find_api_finding(server, fault=fault).cause is cause


@pytest.mark.parametrize(
    ("certificate", "fault", "cause"),
    [
        (EXPIRED, Fault.SILENT, Cause.API_ETCD_TLS),
        (None, Fault.SILENT, Cause.API_NOT_READY),
        (None, Fault.REFUSED, Cause.API_UNREACHABLE),
    ],
)
def test_balanced_server_without_etcd_explains_a_timeout_beside_a_ready_one(certificate, fault, cause):
    server = {"local_readiness": Readiness(False, "", ("/healthz/etcd",)), "client_certificate": certificate}
    assert find_api_finding(server, {"local_readiness": READY}, fault=fault).cause is cause


def test_setup_container_that_does_not_finish_is_shown_with_its_log_and_host():
    setup = PodContainer("setup", "running", is_init=True, created=NOW - 400)
    finding = find_api_finding({"containers": (), "setup_container": setup})
    assert finding.summary == "The API is down: on masternode1, its container setup does not finish."
    assert "crictl logs" in finding.step.command and "^setup$" in finding.step.command


PORT = LogSignature("port", "its port is in use", "bind: address already in use", 87, ended_run=True)
EXITED = ContainerInfo("a", "exited", 1, 1, NOW - 70, NOW - 60, last_lines=("bye",))
WAITING = ContainerInfo(
    "b", "running", started=NOW - 60, last_lines=("w",), startup=StartupPhase.WAITING_FOR_PORTS
)


@pytest.mark.parametrize(
    ("container", "changes", "probed_at", "is_stray"),
    [
        (WAITING, {}, NOW, True),
        (replace(EXITED, signatures=(PORT,), finished=NOW), {}, NOW, True),
        (EXITED, {}, NOW, True),
        (replace(EXITED, finished=NOW), {}, NOW, False),  # it may have just exited
        (EXITED, {"has_host_access": False}, NOW, False),  # the pod's status may be outdated
        (WAITING, {}, NOW - 61, False),  # it has only answered since
        (WAITING, {"kubelet": "inactive"}, NOW, False),
    ],
)
def test_member_that_answers_is_outside_its_pod_if_its_container_is_idle(
    container, changes, probed_at, is_stray
):
    host = HostInspection("masternode3", has_manifest=True, runtime_responded=True, containers=(container,))
    attempt = ConnectionAttempt("masternode1", Port.CLIENT, "a:2379", True, ServerCertificate(), 0)
    probe = MemberProbeResult(probed_at, (attempt,), replace(host, **changes), duration=1.0)
    assert (diagnose_member(make_healthy_view(), 0xA3, probe).cause is Cause.STRAY_PROCESS) is is_stray


def make_stray_probe(number):
    host = HostInspection(
        f"masternode{number}", has_manifest=True, runtime_responded=True, containers=(WAITING,)
    )
    attempt = ConnectionAttempt("masternode1", Port.CLIENT, "a:2379", True, ServerCertificate(), 0)
    return MemberProbeResult(NOW, (attempt,), host, duration=1.0)


def test_processes_outside_their_pods_are_ended_one_at_a_time():
    view = make_healthy_view(probes={0xA2: make_stray_probe(2), 0xA3: make_stray_probe(3)})
    first, second = assess_cluster(view).problems
    assert (first.must_wait, second.must_wait, second.step.node) == (False, True, first.node.name)
    assert "quorum" not in first.step.message


@pytest.mark.parametrize("count", [1, 2])
def test_step_for_a_process_outside_its_pod_warns_if_no_vote_is_spare(count):
    view = make_healthy_view(probes={0xA1: make_stray_probe(1)})
    members = replace(view.members.value, members=view.members.value.members[:count])
    endpoints = tuple(make_endpoint(number + 1) for number in range(count))
    view = replace(view, members=replace(view.members, value=members), endpoints=endpoints)
    (step,) = (item.step for item in assess_cluster(view).problems if item.cause is Cause.STRAY_PROCESS)
    assert "loses quorum until the pod has started etcd" in step.message
