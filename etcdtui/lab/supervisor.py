"""Starts all parts of a lab in order, monitors them, and stops them."""

import json
import secrets
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from etcdtui.child_processes import etcd_binaries
from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import CommandFailed, NotAllowed
from etcdtui.lab import host_files, paths, sample_keys
from etcdtui.lab.action_registry import LoggedAction
from etcdtui.lab.api.objects import LabObjects, build_cluster_version
from etcdtui.lab.api.server import LabApiServer
from etcdtui.lab.background_writes import renew_leases
from etcdtui.lab.hosts import manifests, sshd
from etcdtui.lab.hosts.certificates import CertificateAuthority, generate_ssh_key, write_private_file
from etcdtui.lab.hosts.fleet import Fleet, PowerState
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.members import LabMemberMonitor
from etcdtui.lab.metadata import Document, MetadataFactory, format_now
from etcdtui.lab.object_store import NODES, LabObjectStore, qualify_operator_resource
from etcdtui.lab.operators import machine_config_pools
from etcdtui.lab.operators.control_plane import OTHER_OPERATOR_PODS, ControlPlaneOperators
from etcdtui.lab.operators.lab_machines import LabMachines
from etcdtui.lab.operators.provisioning.node_joining import NodeJoiner, register_node
from etcdtui.lab.operators.revision_file import record_revisions
from etcdtui.lab.operators.secrets import CertificateSecrets
from etcdtui.lab.paths import LabLayout, LabNode
from etcdtui.lab.releases import DEFAULT_RELEASE, LabRelease
from etcdtui.lab.runaway import RunawayController
from etcdtui.lab.timing import SETUP_TIMEOUT, LabDelays

ProgressReporter = Callable[[str], None]

ACTION_REQUEST_TIMEOUT = 30.0  # seconds; an action may read megabytes at once
MAX_RESTARTS_AT_START = 3  # after that, etcd is broken and not just slow


class LabSupervisor:
    """Owns all parts of a lab. The ``reaper`` outlives it."""

    def __init__(
        self,
        directory: Path,
        reaper: Reaper,
        on_progress: ProgressReporter,
        *,
        node_count: int,
        etcd_dir: Path | None,
        host_programs: Mapping[str, str],
        ssh: str,
        pace: LabDelays,
        release: LabRelease = DEFAULT_RELEASE,
        timezone: str = "",
        store_name: str = paths.DEFAULT_STORE_NAME,
    ) -> None:
        self._store_name = store_name
        self.report_progress = on_progress
        identity = secrets.token_hex(8)
        reaper.register_marker(identity)
        programs = etcd_binaries.find_binaries(etcd_dir, directory / "bin")
        user = sshd.get_current_user()
        self.layout: LabLayout = paths.create_layout(
            directory,
            node_count=node_count,
            identity=identity,
            user=user,
            etcd_version=programs.version,
            release=release,
            timezone=timezone,
        )
        self.authority = CertificateAuthority("openshift-etcd_etcd-signer")
        self.store = LabObjectStore()
        self.certificate_secrets = CertificateSecrets(self.store, self.authority)
        access, tls_files = self._write_shared_files(programs)
        system_path = host_files.prepare_system_path(self.layout, host_programs)
        self.monitor = LabMemberMonitor()
        self.fleet = Fleet(self.layout, system_path, ssh, self.monitor, reaper, pace.ports, pace.stop)
        self.fleet.on_change = self._write_client_config
        self._install_cluster(access)
        self.api_enabled = True
        self.operator = ControlPlaneOperators(
            self.fleet,
            self.store,
            self.certificate_secrets,
            self.monitor,
            access,
            pace,
            lambda: self.api.is_running,
            lambda: self.api.watches.find_cache(),
        )
        node_joiner = NodeJoiner(self.fleet, self.store, CertificateAuthority("kube-csr-signer"), pace)
        self.machines = LabMachines(self.fleet, self.store, node_joiner, self.layout, pace)
        self.machines.install_machines()
        metadata_factory = MetadataFactory(identity, format_now())
        objects = LabObjects(
            self.fleet, self.store, self.monitor, self.operator, self.machines, pace, metadata_factory
        )
        self.api = LabApiServer(
            objects, self.layout.api_port, self._user_access.token, access.token, *tls_files
        )
        self.action_log: list[LoggedAction] = []
        self.remembered_keys: dict[bytes, bytes] = {}  # user keys with digests of their values
        self.remembered_samples: dict[bytes, Document] = {}  # those of the namespace that can be deleted
        self.runaway: RunawayController | None = None
        self._controllers: list[threading.Thread] = []
        self._stopping = threading.Event()

    def start(self, key_count: int) -> None:
        """Start everything, and wait until the lab is usable. Raises EtcdTuiError."""
        self.fleet.start_kubelets(
            lambda host: self.report_progress(
                f"starting etcd on {host.node.name} ({self.layout.etcd_version})"
            )
        )
        for node in self.layout.nodes:
            self.monitor.watch(node)
        if self.fleet.has_ssh:
            self.report_progress(f"starting SSH on {', '.join(node.name for node in self.layout.nodes)}")
        self.fleet.start_ssh(self.report_progress)
        self.report_progress("waiting for a quorum")
        # The members need a moment for their election anyway. The last keys are the signer and
        # the ClusterVersion.
        sample_entries = list(sample_keys.generate_entries(max(key_count - 2, 0)))
        if key_count > 1:
            namespace = self.layout.release.signer_namespace
            sample_entries.append(sample_keys.make_signer_entry(self.authority.pair, namespace))
        self._wait_for_members()
        for node in self.layout.nodes:
            host_files.mark_founded(node)
        self.operator.write_initial_status()
        if key_count:
            self.report_progress(f"writing {key_count} sample keys")
            try:
                sample_keys.write_sample_keys(
                    self.layout.nodes[0], sample_entries, build_cluster_version(self.api.objects)
                )
            except OSError as exc:
                raise CommandFailed(f"Could not write the sample keys to etcd: {exc}.") from exc
        self.report_progress("starting the API server and the etcd operator")
        self.api.start()
        self.fleet.has_api_served = lambda seconds: (
            self.api.is_running and self.monitor.wait_for_quorum(0, seconds)
        )
        self._controllers = [self._start_thread(self.machines.run), self._start_thread(self.operator.run)]
        self._controllers.append(self._start_thread(self.fleet.follow_reboots))
        self._start_thread(self._sync_api_loop)
        self._start_thread(
            self.api.workloads.run, self.api.objects.pace.workload, lambda: self.api.is_running
        )
        if key_count:
            self._start_thread(renew_leases, self.operator.get_layout, self.monitor, lambda: self.api_enabled)
        if "etcd-rev" in self.layout.release.containers:
            self._start_thread(record_revisions, self.fleet, self.monitor)

    def close(self) -> None:
        """Stop everything, in the fastest order."""
        self._stopping.set()
        for controller in self._controllers:  # they may be building a host
            controller.join(20)
        if self.runaway is not None:
            self.runaway.stop()
        self.monitor.close()
        self.api.stop()
        self.fleet.close()

    def post_to_etcd(self, path: str, body: Document) -> Document:
        """Send a request to a healthy member. Raises OSError, or NotAllowed if no member is healthy."""
        for node in self.operator.get_layout().nodes:
            if self.monitor.is_healthy(node.name):
                return self.monitor.post(node.name, path, body, ACTION_REQUEST_TIMEOUT)
        raise NotAllowed("No member of this lab is serving reads and writes right now.")

    def _start_thread(self, target: Callable[..., None], *arguments: object) -> threading.Thread:
        """Run ``target`` in a thread. Its last argument is an event that tells it to stop."""
        thread = threading.Thread(target=target, args=(*arguments, self._stopping), daemon=True)
        thread.start()
        return thread

    def _write_shared_files(
        self, programs: etcd_binaries.EtcdBinaries
    ) -> tuple[host_files.LabApiCredentials, tuple[Path, Path]]:
        """Write the API's certificate, the SSH key, the etcd image and the kubeconfig.

        Return the hosts' credentials for the API, and the paths of its certificate and key.
        """
        directory = self.layout.directory
        api_authority = CertificateAuthority("kube-apiserver-lb-signer")
        pair = api_authority.issue("api.lab", ("localhost", paths.LOOPBACK, "api.lab"))
        tls_files = (directory / "api" / "tls.crt", directory / "api" / "tls.key")
        pair.write(*tls_files)
        write_private_file(directory / "api" / "ca.crt", api_authority.pem, 0o644)
        self.layout.outside_store_dir.mkdir(mode=0o700, exist_ok=True)
        private, public = generate_ssh_key("operator@lab")
        write_private_file(self.layout.operator_key, private)
        write_private_file(self.layout.operator_key.with_suffix(".pub"), f"{public}\n".encode(), 0o644)
        access = host_files.LabApiCredentials(
            self.layout.api_url, api_authority.pem, secrets.token_urlsafe(32)
        )
        host_files.write_image(self.layout, programs)
        self._user_access = replace(access, token=secrets.token_urlsafe(32))
        self.write_kubeconfig(self._user_access.token)
        return access, tls_files

    def write_kubeconfig(self, token: str) -> None:
        kubeconfig = host_files.format_kubeconfig(replace(self._user_access, token=token), "admin")
        write_private_file(self.layout.kubeconfig, kubeconfig.encode())

    def _install_cluster(self, access: host_files.LabApiCredentials) -> None:
        """Create what an installer would: nodes, secrets, operators and the static pods on each host."""
        for node, kind in self.certificate_secrets.list_missing(self.layout.nodes):
            self.certificate_secrets.issue_secret(node, kind)
        self.certificate_secrets.update_all_certs(self.layout.nodes)
        machine_config_pools.create_pools(self.store, "master", "worker")
        for node in self.layout.nodes:
            register_node(self.store, node.name)
            pairs = self.certificate_secrets.get_certificate_files(self.layout.nodes)
            host_files.install_etcd(
                self.layout,
                node,
                self.certificate_secrets.ca_bundle,
                pairs,
                manifests.INITIAL_REVISIONS["etcd-pod"],
                new_cluster=True,
            )
            for pod in OTHER_OPERATOR_PODS.values():
                host_files.install_companion_pod(
                    self.layout, node, access, pod, manifests.INITIAL_REVISIONS[pod]
                )
        for plural in ("etcds", *OTHER_OPERATOR_PODS):
            spec: Document = {"managementState": "Managed", "forceRedeploymentReason": ""}
            if plural == "etcds":
                spec["observedConfig"] = {"controlPlane": {"replicas": len(self.layout.nodes)}}
            self.store.create(
                qualify_operator_resource(plural), {"metadata": {"name": "cluster"}, "spec": spec}
            )

    def _wait_for_members(self) -> None:
        """Wait until all members are healthy. Raises CommandFailed if one crashes or hangs."""
        deadline = time.monotonic() + SETUP_TIMEOUT
        while time.monotonic() < deadline and not self._is_etcd_crashing():
            if all(self.monitor.is_healthy(node.name) for node in self.layout.nodes):
                return
            time.sleep(0.05)
        for node in self.layout.nodes:
            if not self.monitor.is_healthy(node.name):
                raise CommandFailed(
                    f"etcd on {node.name} did not become healthy: "
                    f"{self.monitor.get_last_result(node.name).error}.",
                    _describe_last_log_line(self.fleet.get_host(node.name).kubelet),
                )

    def _is_etcd_crashing(self) -> bool:
        containers = (state for host in self.fleet.hosts for state in host.kubelet.list_containers("etcd"))
        return any(state.restarts > MAX_RESTARTS_AT_START for state in containers)

    def _sync_api_loop(self, stopping: threading.Event) -> None:
        """Keep the API up while any host runs a kube-apiserver pod, as behind a load balancer.

        A restart of any of those pods ends all watches, because one process simulates all of them.
        """
        known_backends = self._list_api_server_ids()
        while not stopping.wait(0.5):
            backends = self._list_api_server_ids()
            if not backends:
                self.api.stop()
            elif self.api_enabled and not stopping.is_set():
                if backends - known_backends:  # a kube-apiserver has restarted, or is new
                    self.api.reset_watch_cache()
                self.api.start()
            known_backends |= backends

    def _list_api_server_ids(self) -> set[str]:
        """Return the IDs of the running kube-apiserver containers. A restarted one has a new ID."""
        ready = [host for host in self.fleet.hosts if host.is_ready]
        containers = (state for host in ready for state in host.kubelet.list_containers("kube-apiserver"))
        return {
            state.id for state in containers if state.name == "kube-apiserver" and state.state == "running"
        }

    def _write_client_config(self) -> None:
        """Write known_hosts and clusters.toml, so that new clients know the current hosts."""
        node_names = set(self.store.list_names(NODES))
        hosts = [
            candidate
            for candidate in self.fleet.hosts
            if candidate.power is not PowerState.DESTROYED or candidate.node.name in node_names
        ]
        lines = "".join(f"{host.ssh.host_key_line}\n" for host in hosts)
        write_private_file(self.layout.known_hosts, lines.encode())
        write_private_file(
            self.layout.config_file, self._format_clusters_toml([host.node for host in hosts]).encode()
        )

    def _format_clusters_toml(self, nodes: Sequence[LabNode]) -> str:
        """Return the clusters.toml with which etcdtui connects to this lab."""
        layout = self.layout
        lines = [
            "[clusters.lab]",
            'colour = "green"',
            f"kubeconfig = {_quote_toml(layout.kubeconfig)}",
            'context = "admin"',
            "",
        ]
        if self.fleet.has_ssh:
            lines += [
                "[clusters.lab.ssh]",
                f"user = {_quote_toml(layout.user)}",
                'config = "none"',
                f"known_hosts = {_quote_toml(layout.known_hosts)}",
                f"identity = {_quote_toml(layout.operator_key)}",
                "",
            ]
        lines += [
            "[clusters.lab.backups]",
            f"directory = {_quote_toml(layout.backups_dir)}",
            "",
            "[[clusters.lab.stores]]",
            'kind = "directory"',
            f"name = {_quote_toml(self._store_name)}",
            f"path = {_quote_toml(layout.outside_store_dir)}",
        ]
        ssh_nodes = nodes if self.fleet.has_ssh else ()
        for node in ssh_nodes:
            lines += [
                "",
                "[[clusters.lab.hosts]]",
                f"name = {_quote_toml(node.name)}",
                f"address = {_quote_toml(paths.LOOPBACK)}",
                f"port = {node.ssh_port}",
                "[clusters.lab.hosts.layout]",
                f"root = {_quote_toml(node.root)}",
                'backups = "/home/core/backup"',
            ]
        return "\n".join(lines) + "\n"


def _quote_toml(value: object) -> str:
    return json.dumps(str(value), ensure_ascii=False)


def _describe_last_log_line(kubelet: Kubelet) -> str:
    for state in kubelet.list_containers("etcd"):
        if state.name == "etcd" and Path(state.log).exists():
            lines = Path(state.log).read_text(encoding="utf-8", errors="replace").strip().splitlines()
            return f"Its last log line: {lines[-1]}" if lines else ""
    return ""
