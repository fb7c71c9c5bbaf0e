"""What the probe of a host's API server would find, derived from the cluster's state."""

from __future__ import annotations

from dataclasses import replace

from etcdtui.model.cluster.platform import Certificate
from etcdtui.model.cluster.probes.api_server import ApiServerInspection, CertificateCheck, Readiness
from etcdtui.model.cluster.probes.host_evidence import PodContainer
from etcdtui.shell import load_script
from tests.sim.files import LAYOUT, MANIFESTS
from tests.sim.operators import DAY

REVISION = f"{LAYOUT.resources}/kube-apiserver-pod-9"
SERVING = f"{LAYOUT.resources}/kube-apiserver-certs/secrets/external-loadbalancer-serving-certkey/tls.crt"
REFUSED = Readiness(False, "The connection to the server localhost:6443 was refused")
NOT_BALANCED = Readiness(False, "Unable to connect to the server: EOF")
# A server that cannot open its storage gives up after 20 s, with the same line whatever the reason.
_STORAGE_ERROR = "F0101 00:00:00.0 18 instance.go:1] Error creating leases: context deadline exceeded"
_LAST_LINES = {
    "client certificate": _STORAGE_ERROR,
    "CA bundle": _STORAGE_ERROR,
    "crash": "Error: error while parsing encryption provider configuration file",
}


def inspect_api_server(cluster, host):
    now, fault = cluster.now + host.clock_offset, host.api_fault
    client = CertificateCheck(f"{REVISION}/secrets/etcd-client/tls.crt", "/etcd-ca.crt", now + DAY)
    etcd = CertificateCheck("/etcd.crt", f"{REVISION}/configmaps/etcd-serving-ca/ca-bundle.crt", now + DAY)
    if fault == "client certificate":
        client = replace(client, not_after=now - DAY, error_code=10)
    has_manifest = MANIFESTS["kube-apiserver"] in host.files
    balanced = Readiness(True) if cluster.api.is_up else NOT_BALANCED
    return ApiServerInspection(
        host.name,
        now,
        has_manifest,
        _list_containers(host, now) if host.is_runtime_up else None,
        local_readiness=_check_readiness(cluster, host),
        balanced_readiness=NOT_BALANCED if cluster.api.is_external_balancer_down else balanced,
        internal_readiness=balanced,
        client_certificate=client if has_manifest else None,
        etcd_certificate=replace(etcd, error_code=20 * (fault == "CA bundle")) if has_manifest else None,
        serving_certificates=(Certificate(SERVING, now + (-DAY if fault == "serving certificate" else DAY)),),
    )


def _list_containers(host, now):
    pod = host.pods.get("kube-apiserver")
    if pod is None:
        return ()
    if line := _LAST_LINES.get(host.api_fault):
        return (PodContainer("kube-apiserver", "exited", False, 5, 1, created=now - 60, last_lines=(line,)),)
    return (PodContainer("kube-apiserver", "running", created=pod.started_at + host.clock_offset),)


def _check_readiness(cluster, host):
    if host.api_fault == "serving certificate":
        return Readiness(False, "Unable to connect to the server: x509: certificate has expired")
    if host.api_fault == "etcd port" or host.is_partitioned:
        return Readiness(False, "Error from server (InternalError)", ("etcd", "etcd-readiness"))
    is_ready = host.pods.get("kube-apiserver") in cluster.api.list_pods() and not cluster.api.is_down
    return Readiness(True) if is_ready else REFUSED


def print_readiness(shell, *arguments):
    """The part of the script's output that procedures use. Probes get ``inspect_api_server`` directly."""
    server = inspect_api_server(shell.cluster, shell.host)
    shell.print("etcdtui api", f"date {server.host_time:.0f}")
    results = (server.local_readiness, server.balanced_readiness, server.internal_readiness)
    for name, readiness in zip(("localhost", "lb-ext", "lb-int"), results, strict=True):
        shell.print(f"ready:{name}-status {int(not readiness.is_ready)}", f"ready:{name} {readiness.message}")
    shell.print("end")


SCRIPTS = {load_script("probe/api_pod"): print_readiness}
