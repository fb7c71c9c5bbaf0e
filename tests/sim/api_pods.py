"""What the probe of a host's API server would find, derived from the cluster's state."""

from dataclasses import replace

from etcdtui.model.cluster.platform import Certificate
from etcdtui.model.cluster.probes.api_server import ApiServerInspection, CertificateCheck, Readiness
from etcdtui.model.cluster.probes.host_evidence import PodContainer
from etcdtui.openshift.host.api_pod import parse_api_pod
from etcdtui.shell import load_script
from tests.sim.files import LAYOUT, MANIFESTS
from tests.sim.operators import DAY

REVISION = f"{LAYOUT.resources}/kube-apiserver-pod-9"
SERVING = f"{LAYOUT.resources}/kube-apiserver-certs/secrets/external-loadbalancer-serving-certkey/tls.crt"
REFUSED = Readiness(False, "The connection to the server localhost:6443 was refused")
NOT_BALANCED = Readiness(False, "Unable to connect to the server: EOF")
NO_ETCD = Readiness(False, "Error from server (InternalError)", ("etcd", "etcd-readiness"))
# A server that cannot open its storage gives up after 20 s, with the same line whatever the reason.
STORAGE_ERROR = "F0101 00:00:00.0 18 instance.go:1] Error creating leases: context deadline exceeded"
LAST_LINES = {
    "client certificate": STORAGE_ERROR,
    "CA bundle": STORAGE_ERROR,
    "crash": "Error: error while parsing encryption provider configuration file",
}


def inspect_api_server(cluster, host):
    now, fault = cluster.now + host.clock_offset, host.api_fault
    client = CertificateCheck(f"{REVISION}/secrets/etcd-client/tls.crt", "/etcd-ca.crt", now + DAY)
    etcd = CertificateCheck("/etcd.crt", f"{REVISION}/configmaps/etcd-serving-ca/ca-bundle.crt", now + DAY)
    if fault == "client certificate":
        client = replace(client, not_after=now - DAY, error_code=10)
    has_manifest = MANIFESTS["kube-apiserver"] in host.files
    parsed = parse_api_pod("\n".join(_format_readiness(cluster, host)).encode(), host.name)
    return ApiServerInspection(
        host.name,
        now,
        has_manifest,
        _list_containers(host, now) if host.is_runtime_up else None,
        local_readiness=parsed.local_readiness,
        balanced_readiness=parsed.balanced_readiness,
        internal_readiness=parsed.internal_readiness,
        client_certificate=client if has_manifest else None,
        etcd_certificate=replace(etcd, error_code=20 * (fault == "CA bundle")) if has_manifest else None,
        serving_certificates=(Certificate(SERVING, now + (-DAY if fault == "serving certificate" else DAY)),),
    )


def _list_containers(host, now):
    pod = host.pods.get("kube-apiserver")
    if pod is None:
        return ()
    if line := LAST_LINES.get(host.api_fault):
        return (PodContainer("kube-apiserver", "exited", False, 5, 1, created=now - 60, last_lines=(line,)),)
    return (PodContainer("kube-apiserver", "running", created=pod.started_at + host.clock_offset),)


def _check_readiness(cluster, host):
    if host.api_fault == "serving certificate":
        return Readiness(False, "Unable to connect to the server: x509: certificate has expired")
    if cluster.api.has_lost_etcd(host):
        return Readiness(True) if cluster.api.is_ready_without_etcd else NO_ETCD
    is_ready = host.pods.get("kube-apiserver") in cluster.api.list_pods() and not cluster.api.is_down
    return Readiness(True) if is_ready else REFUSED


def _format_readiness(cluster, host):
    api, local = cluster.api, _check_readiness(cluster, host)
    is_balanced = api.is_up or (api.has_backend_without_etcd and not api.is_balancer_down)
    balanced = Readiness(True) if is_balanced else NOT_BALANCED
    results = {
        "localhost": local,
        "etcd": replace(NO_ETCD, failed_checks=()) if api.has_lost_etcd(host) else local,
        "lb-ext": NOT_BALANCED if api.is_external_balancer_down else balanced,
        "lb-int": balanced,
    }
    yield from ("etcdtui api", f"date {cluster.now + host.clock_offset:.0f}")
    for name, readiness in results.items():
        yield f"ready:{name}-status {int(not readiness.is_ready)}"
        yield f"ready:{name} {readiness.message}"
        yield from (f"failed:{name} [-]{check} failed" for check in readiness.failed_checks)
    yield "end"


def print_readiness(shell, *arguments):
    """The part of the script's output that procedures use. Probes get ``inspect_api_server`` directly."""
    shell.print(*_format_readiness(shell.cluster, shell.host))


SCRIPTS = {load_script("probe/api_pod"): print_readiness}
