"""A genuine API server and its etcd on the loopback. Needs no container and no node."""

import subprocess
from contextlib import ExitStack, contextmanager

from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.paths import LOOPBACK, find_free_ports
from tests.rig.control_plane import Kubectl, list_api_options, write_kubeconfig, write_pki
from tests.rig.driving import wait_until
from tests.rig.layout import ETCD, KUBERNETES


@contextmanager
def start_api_server(directory, *options, quota=2**30):
    """Start the server, and yield its kubectl and the URL of its etcd."""
    authority = CertificateAuthority("api")
    client, peer, port = find_free_ports(3)
    etcd = f"http://{LOOPBACK}:{client}"
    write_pki(directory, authority, (LOOPBACK,))
    kubectl = Kubectl(directory / "kubeconfig")
    write_kubeconfig(kubectl.kubeconfig, f"https://{LOOPBACK}:{port}", authority, "admin", "system:masters")
    urls = (
        f"--listen-client-urls={etcd}",
        f"--advertise-client-urls={etcd}",
        f"--listen-peer-urls=http://{LOOPBACK}:{peer}",
    )
    address = (f"--bind-address={LOOPBACK}", f"--advertise-address={LOOPBACK}", f"--secure-port={port}")
    with ExitStack() as stack:
        for args in (
            (ETCD / "etcd", *urls, f"--quota-backend-bytes={quota}"),
            (KUBERNETES / "bin/kube-apiserver", *list_api_options(directory, etcd), *address, *options),
        ):
            stack.callback(stack.enter_context(subprocess.Popen(args, cwd=directory)).kill)
        wait_until(lambda: kubectl("get", "--raw=/readyz", check=False))
        yield kubectl, etcd


@contextmanager
def start_controller_manager(directory):
    """Run the genuine controllers for the server that was started in ``directory``."""
    options = f"""
        --kubeconfig={directory}/kubeconfig --leader-elect=false --secure-port=0
        --service-account-private-key-file={directory}/api.key --root-ca-file={directory}/ca.crt
        --kube-api-qps=200 --kube-api-burst=400 --pvclaimbinder-sync-period=1s
        --flex-volume-plugin-dir={directory}/plugins
    """.split()
    with (
        (directory / "controllers.log").open("w") as log,
        subprocess.Popen((KUBERNETES / "bin/kube-controller-manager", *options), stderr=log) as process,
    ):
        try:
            yield
        finally:
            process.kill()
