"""Certificates and options of the genuine API server, and a client for it that is not the program's."""

import base64
import json
import subprocess

import yaml

from etcdtui.lab.hosts.certificates import write_private_file
from tests.rig.layout import KUBERNETES
from tests.support.waiting import WAIT_TIMEOUT

ADMISSION = """\
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
- name: PodSecurity
  configuration:
    apiVersion: pod-security.admission.config.k8s.io/v1
    kind: PodSecurityConfiguration
    defaults: {enforce: restricted}
"""


def write_kubeconfig(path, server, authority, user, group=""):
    pair = authority.issue(user, ("localhost",), organization=group)
    ca, certificate, key = (
        base64.b64encode(pem).decode() for pem in (authority.pem, pair.certificate, pair.key)
    )
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "rig", "cluster": {"server": server, "certificate-authority-data": ca}}],
        "users": [{"name": "rig", "user": {"client-certificate-data": certificate, "client-key-data": key}}],
        "contexts": [{"name": "rig", "context": {"cluster": "rig", "user": "rig"}}],
        "current-context": "rig",
    }
    write_private_file(path, json.dumps(document).encode())


def write_pki(directory, authority, addresses):
    """One key serves, signs tokens, and logs in to etcd and the kubelets."""
    pair = authority.issue("kube-apiserver", addresses, organization="system:masters")
    pair.write(directory / "api.crt", directory / "api.key")
    (directory / "ca.crt").write_bytes(authority.pem)
    (directory / "admission.yaml").write_text(ADMISSION)


def list_api_options(pki, etcd):
    return f"""
        --etcd-servers={etcd} --etcd-cafile={pki}/ca.crt
        --etcd-certfile={pki}/api.crt --etcd-keyfile={pki}/api.key --etcd-prefix=/kubernetes.io
        --tls-cert-file={pki}/api.crt --tls-private-key-file={pki}/api.key --client-ca-file={pki}/ca.crt
        --kubelet-client-certificate={pki}/api.crt --kubelet-client-key={pki}/api.key
        --service-account-key-file={pki}/api.crt --service-account-signing-key-file={pki}/api.key
        --service-account-issuer=https://kubernetes.default.svc --service-cluster-ip-range=203.0.113.0/24
        --authorization-mode=Node,RBAC --allow-privileged --kubelet-preferred-address-types=InternalIP
        --admission-control-config-file={pki}/admission.yaml --enable-admission-plugins=PodNodeSelector
        --endpoint-reconciler-type=none
    """.split()


def run_command(*args, stdin=None, check=True):
    """Standard output of a command; without ``check``, None if it fails."""
    result = subprocess.run(args, input=stdin or "", capture_output=True, text=True, timeout=3 * WAIT_TIMEOUT)
    assert result.returncode == 0 or not check, f"{args}: {result.stdout}{result.stderr}"
    return None if result.returncode else result.stdout


class Kubectl:
    def __init__(self, kubeconfig):
        self.kubeconfig = kubeconfig

    def __call__(self, *args, **options):
        own = (f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.kubeconfig.parent}/cache")
        return run_command(KUBERNETES / "bin/kubectl", *own, "--request-timeout=30s", *args, **options)

    def apply(self, *objects):
        self("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=yaml.safe_dump_all(objects))

    def get(self, *args):
        return json.loads(self("get", "-o", "json", *args))

    def log_in(self, namespace, account, path):
        """Write a kubeconfig with the permissions of a service account."""
        document = json.loads(self.kubeconfig.read_text())
        document["users"][0]["user"] = {"token": self("create", "token", "-n", namespace, account).strip()}
        document["contexts"][0]["context"]["namespace"] = namespace
        path.write_text(json.dumps(document))
        return path
