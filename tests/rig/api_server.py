"""A genuine API server and its etcd on the loopback. Needs no container and no node."""

import shutil
import subprocess
from contextlib import contextmanager

from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.paths import LOOPBACK, find_free_ports
from tests.rig.control_plane import Kubectl, list_api_options, run_command, write_kubeconfig, write_pki
from tests.rig.driving import wait_until
from tests.rig.layout import ETCD, KUBERNETES


class LoopbackEtcd:
    def __init__(self, directory, quota=2**30):
        self.url, self._peer_url = (f"http://{LOOPBACK}:{port}" for port in find_free_ports(2))
        self._data, self._quota = directory / "default.etcd", quota

    def __enter__(self):
        self._start()
        return self

    def __exit__(self, *error):
        self.stop()

    def _start(self):
        options = f"""
            --listen-client-urls={self.url} --advertise-client-urls={self.url}
            --listen-peer-urls={self._peer_url} --quota-backend-bytes={self._quota}
        """.split()
        self._process = subprocess.Popen((ETCD / "etcd", *options, f"--data-dir={self._data}"))
        wait_until(
            lambda: run_command(ETCD / "etcdctl", f"--endpoints={self.url}", "get", "x", check=False) == ""
        )

    def stop(self):
        self._process.kill()
        self._process.wait()

    def restore(self, snapshot, *options):
        """Start the stopped etcd from a snapshot."""
        shutil.rmtree(self._data)
        run_command(ETCD / "etcdutl", "snapshot", "restore", snapshot, f"--data-dir={self._data}", *options)
        self._start()


@contextmanager
def start_api_server(directory, *options, quota=2**30):
    """Start the server, and yield its kubectl and the URL of its etcd."""
    with (
        LoopbackEtcd(directory, quota) as etcd,
        start_api_server_on(etcd.url, directory, *options) as kubectl,
    ):
        yield kubectl, etcd.url


@contextmanager
def start_api_server_on(etcd_url, directory, *options):
    authority = CertificateAuthority("api")
    (port,) = find_free_ports(1)
    write_pki(directory, authority, (LOOPBACK,))
    kubectl = Kubectl(directory / "kubeconfig")
    write_kubeconfig(kubectl.kubeconfig, f"https://{LOOPBACK}:{port}", authority, "admin", "system:masters")
    address = (f"--bind-address={LOOPBACK}", f"--advertise-address={LOOPBACK}", f"--secure-port={port}")
    args = (KUBERNETES / "bin/kube-apiserver", *list_api_options(directory, etcd_url), *address, *options)
    with subprocess.Popen(args, cwd=directory) as process:
        try:
            wait_until(lambda: kubectl("get", "--raw=/readyz", check=False))
            yield kubectl
        finally:
            process.kill()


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
