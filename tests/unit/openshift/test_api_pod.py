"""The script that inspects a host's API server, run by a real shell with openssl and stub programs."""

import json
import os
import shutil
import subprocess

import pytest

from etcdtui.errors import UnexpectedOutput
from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.model.cluster.probes.api_server import Readiness
from etcdtui.openshift.host.api_pod import build_api_pod_script, parse_api_pod
from etcdtui.openshift.paths import Layout
from tests.support.containers import format_stub
from tests.support.waiting import WAIT_TIMEOUT

NODE = "ip-10-0-1-2.ec2.internal"  # on AWS, the host's own name is shorter
RESOURCES = "etc/kubernetes/static-pod-resources"
SECRETS = f"{RESOURCES}/kube-apiserver-certs/secrets"


def write_file(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def inspect(root, **stubs):
    for name, text in {"crictl": "exit 1", "oc": "exit 1", "hostname": "echo ip-10-0-1-2", **stubs}.items():
        write_file(root / "bin" / name, format_stub(name, text))
        (root / "bin" / name).chmod(0o755)
    argv = build_api_pod_script(Layout(root=str(root), sudo=()), 30, NODE)
    environment = {"PATH": f"{root}/bin:{os.environ['PATH']}"}
    result = subprocess.run(argv, capture_output=True, timeout=WAIT_TIMEOUT, env=environment)
    return parse_api_pod(result.stdout, "m")


def test_failed_queries_count_as_not_checked(tmp_path):
    write_file(tmp_path / SECRETS / "node-kubeconfigs/localhost.kubeconfig", "")
    server = inspect(tmp_path, oc="echo 'error: You must be logged in to the server (Unauthorized)'; exit 1")
    assert server.containers is server.local_readiness is server.client_certificate is None
    assert server.has_manifest is False


def test_truncated_output_is_an_error():
    with pytest.raises(UnexpectedOutput):
        parse_api_pod(b"etcdtui api\ndate 1\nlisted kube-apiserver\n", "m")


def test_fatal_line_and_failed_checks_are_picked_from_the_output(tmp_path):
    for name in ("localhost", "lb-ext"):
        write_file(tmp_path / SECRETS / f"node-kubeconfigs/{name}.kubeconfig", "")
    write_file(tmp_path / "inspect", json.dumps({"state": "CONTAINER_EXITED", "exitCode": 1}, indent=2))
    write_file(tmp_path / "logs", "E0101 noise\nError: no key\nI0101 Termination finished with exit code 1\n")
    write_file(tmp_path / "readyz", r'Error from server: ("[+]ping ok\n[-]etcd failed: reason withheld\n")')
    server = inspect(
        tmp_path,
        crictl=f'case "$*" in *=setup) ;; ps*) echo abcdef;; *) cat {tmp_path}/$1;; esac',
        oc=f"case $1 in *lb-ext*) echo ok;; *) cat {tmp_path}/readyz; exit 1;; esac",
    )
    (container,) = server.containers
    assert (container.name, container.exit_code, container.last_lines) == (
        "kube-apiserver",
        1,
        ("Error: no key",),
    )
    assert (server.local_readiness.failed_checks, server.balanced_readiness) == (("etcd",), Readiness(True))


@pytest.mark.tier("ci")
@pytest.mark.skipif(not shutil.which("openssl"), reason="openssl is not installed")
@pytest.mark.parametrize(("days", "is_foreign", "code"), [(30, False, 0), (-1, False, 10), (30, True, 20)])
def test_certificates_of_the_running_revision_are_verified_both_ways(tmp_path, days, is_foreign, code):
    signer, other = CertificateAuthority("etcd-signer"), CertificateAuthority("other")
    revision, etcd = tmp_path / RESOURCES / "kube-apiserver-pod-9", tmp_path / RESOURCES / "etcd-certs"
    write_file(tmp_path / "etc/kubernetes/manifests/kube-apiserver-pod.yaml", f"path: {revision}")
    write_file(tmp_path / RESOURCES / "kube-apiserver-pod-10/secrets/etcd-client/tls.crt", "never installed")
    write_file(etcd / "configmaps/etcd-all-bundles/server-ca-bundle.crt", signer.pem.decode())
    write_file(revision / "configmaps/etcd-serving-ca/ca-bundle.crt", other.pem.decode())
    for path, issuer in (
        (revision / "secrets/etcd-client/tls.crt", other if is_foreign else signer),
        (etcd / f"secrets/etcd-all-certs/etcd-serving-{NODE}.crt", signer),
        (tmp_path / SECRETS / "external-loadbalancer-serving-certkey/tls.crt", other),
    ):
        path.parent.mkdir(parents=True)
        issuer.issue("m", ("localhost",), days=days).write(path, path.with_suffix(".key"))
    server = inspect(tmp_path)
    assert (server.client_certificate.error_code, server.etcd_certificate.error_code) == (code, 20)
    assert [item.not_after < server.host_time for item in server.serving_certificates] == [days < 0]


def test_only_one_crictl_runs_at_a_time(tmp_path):
    calls = tmp_path / "calls"
    inspect(tmp_path, crictl=f"echo start >>{calls}; echo abcdef; sleep 0.02; echo end >>{calls}")
    assert calls.read_text().split() == ["start", "end"] * 6


@pytest.mark.parametrize(
    ("error", "is_lost"),
    [
        ("Error from server (InternalError): an error on the server", True),
        ("Unable to connect to the server: context deadline exceeded", True),
        ("Error from server (NotFound): the server could not find the requested resource", False),
    ],
)
def test_ready_server_has_lost_etcd_only_if_that_check_fails_or_hangs(tmp_path, error, is_lost):
    write_file(tmp_path / SECRETS / "node-kubeconfigs/localhost.kubeconfig", "")
    server = inspect(tmp_path, oc=f'case "$*" in */healthz/etcd) echo "{error}"; exit 1; esac')
    assert (server.local_readiness.has_lost_etcd, server.local_readiness.is_ready) == (is_lost, not is_lost)
