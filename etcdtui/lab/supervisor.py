"""Starts all parts of a lab in order, monitors them, and stops them."""

from __future__ import annotations

import json
import secrets
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from etcdtui.children import etcd_binaries as binaries
from etcdtui.children.reaper import Reaper
from etcdtui.errors import CommandFailed, NotAllowed
from etcdtui.lab import paths as places
from etcdtui.lab import sample_keys as content
from etcdtui.lab import tree
from etcdtui.lab.action_registry import Order
from etcdtui.lab.api.objects import LabObjects, cluster_version
from etcdtui.lab.api.server import ApiServer
from etcdtui.lab.background_writes import renew_leases
from etcdtui.lab.hosts import manifests, sshd
from etcdtui.lab.hosts.certificates import Authority, ssh_key, write_private
from etcdtui.lab.hosts.fleet import Fleet, Power
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.members import Monitor
from etcdtui.lab.metadata import Document, Maker, now
from etcdtui.lab.object_store import NODES, Store, operator_resource
from etcdtui.lab.operators import machine_config_pools as pools
from etcdtui.lab.operators.control_plane import OTHERS, ControlPlaneOperators
from etcdtui.lab.operators.machines import Machines
from etcdtui.lab.operators.node_joining import Joining, register
from etcdtui.lab.operators.revision_file import record_revisions
from etcdtui.lab.operators.secrets import Keyring
from etcdtui.lab.paths import Node, Plan
from etcdtui.lab.releases import DEFAULT, LabRelease
from etcdtui.lab.runaway import Runaway
from etcdtui.lab.timing import Pace

Say = Callable[[str], None]

QUORUM_PATIENCE = 30.0


class Supervisor:
    """Owns all parts of a lab. The ``reaper`` outlives it."""

    def __init__(
        self,
        directory: Path,
        reaper: Reaper,
        say: Say,
        *,
        nodes: int,
        etcd_dir: Path | None,
        ssh: str,
        pace: Pace,
        era: LabRelease = DEFAULT,
        timezone: str = "",
    ) -> None:
        self.say = say
        identity = secrets.token_hex(8)
        reaper.mark(identity)
        programs = binaries.find(etcd_dir, directory / "bin")
        user = sshd.current_user()
        self.plan: Plan = places.plan(
            directory,
            nodes=nodes,
            identity=identity,
            user=user,
            version=programs.version,
            era=era,
            timezone=timezone,
        )
        self.authority = Authority("openshift-etcd_etcd-signer")
        self.store = Store()
        self.keyring = Keyring(self.store, self.authority)
        access, files = self._lay_out(programs)
        path, link = tree.system_path(self.plan)
        # This can take a second, and only logins need it.
        self._linking = ThreadPoolExecutor(1)
        self._linked = self._linking.submit(link)
        self.monitor = Monitor()
        self.fleet = Fleet(self.plan, path, ssh, self.monitor, reaper, pace.ports)
        self.fleet.changed = self._tell_of_hosts
        self._found_cluster(access)
        self.api_wanted = True
        self.operator = ControlPlaneOperators(
            self.fleet, self.store, self.keyring, self.monitor, access, pace, lambda: self.api.up
        )
        joining = Joining(self.fleet, self.store, Authority("kube-csr-signer"), pace)
        self.machines = Machines(self.fleet, self.store, joining, self.plan, pace)
        self.machines.begin()
        maker = Maker(identity, now())
        world = LabObjects(self.fleet, self.store, self.monitor, self.operator, self.machines, pace, maker)
        self.api = ApiServer(world, self.plan.api_port, access.token, *files)
        self.orders: list[Order] = []
        self.remembered: dict[bytes, bytes] = {}  # user keys with digests of their values
        self.runaway: Runaway | None = None
        self._controllers: list[threading.Thread] = []
        self._stopping = threading.Event()

    def start(self, keys: int) -> None:
        """Start everything, and wait until the lab is usable. Raises EtcdTuiError."""
        self.fleet.start_kubelets(
            lambda host: self.say(f"starting etcd on {host.node.name} ({self.plan.version})")
        )
        for node in self.plan.nodes:
            self.monitor.watch(node)
        if self.fleet.has_ssh:
            self.say(f"starting SSH on {', '.join(node.name for node in self.plan.nodes)}")
        self._linked.result()
        self._linking.shutdown()
        self.fleet.start_ssh(self.say)
        self.say("waiting for a quorum")
        self._wait_for_members()
        self.operator.adopt()
        if keys:
            self.say(f"writing {keys} sample keys")
            try:
                content.write(self.plan.nodes[0], keys, cluster_version(self.api.world))
            except OSError as exc:
                raise CommandFailed(f"Could not write the sample keys to etcd: {exc}.") from exc
        self.say("starting the API server and the etcd operator")
        self.api.start()
        self._controllers = [self._spawn(self.machines.work), self._spawn(self.operator.work)]
        self._spawn(self._watch_api)
        if keys:
            self._spawn(renew_leases, self.operator.plan, self.monitor, lambda: self.api_wanted)
        if "etcd-rev" in self.plan.era.containers:
            self._spawn(record_revisions, self.fleet, self.monitor)

    def close(self) -> None:
        """Stop everything, in the fastest order."""
        self._stopping.set()
        for controller in self._controllers:  # they may be building a host
            controller.join(20)
        if self.runaway is not None:
            self.runaway.end()
        self.monitor.close()
        self.api.stop()
        self.fleet.close()

    def post(self, path: str, body: Document) -> Document:
        """Send a request to a healthy member. Raises OSError, or NotAllowed if no member is healthy."""
        for node in self.operator.plan().nodes:
            if self.monitor.healthy(node.name):
                return self.monitor.post(node.name, path, body)
        raise NotAllowed("No member of this lab is serving reads and writes right now.")

    def _spawn(self, work: Callable[..., None], *arguments: object) -> threading.Thread:
        """Run ``target`` in a thread. Its last argument is an event that tells it to stop."""
        thread = threading.Thread(target=work, args=(*arguments, self._stopping), daemon=True)
        thread.start()
        return thread

    def _lay_out(self, programs: binaries.Binaries) -> tuple[tree.ApiAccess, tuple[Path, Path]]:
        directory = self.plan.directory
        kube = Authority("kube-apiserver-lb-signer")
        pair = kube.issue("api.lab", ("localhost", places.LOOPBACK, "api.lab"))
        files = (directory / "api" / "tls.crt", directory / "api" / "tls.key")
        pair.write(*files)
        write_private(directory / "api" / "ca.crt", kube.pem, 0o644)
        self.plan.outside.mkdir(mode=0o700, exist_ok=True)
        private, public = ssh_key("operator@lab")
        write_private(self.plan.operator_key, private)
        write_private(self.plan.operator_key.with_suffix(".pub"), f"{public}\n".encode(), 0o644)
        access = tree.ApiAccess(self.plan.api_url, kube.pem, secrets.token_urlsafe(32))
        tree.write_image(self.plan, programs)
        write_private(self.plan.kubeconfig, tree.kubeconfig(access, "admin").encode())
        return access, files

    def _found_cluster(self, access: tree.ApiAccess) -> None:
        """Create what an installer would: nodes, secrets, operators and the static pods on each host."""
        for node, kind in self.keyring.list_missing(self.plan.nodes):
            self.keyring.issue(node, kind)
        self.keyring.collect(self.plan.nodes)
        pools.found(self.store, "master", "worker")
        for node in self.plan.nodes:
            register(self.store, node.name)
            pairs = self.keyring.pairs(node)
            tree.write_etcd(
                self.plan, node, self.keyring.bundle, pairs, manifests.REVISIONS["etcd-pod"], founding=True
            )
            for pod in OTHERS.values():
                tree.write_companion(self.plan, node, access, pod, manifests.REVISIONS[pod])
        for plural in ("etcds", *OTHERS):
            spec: Document = {"managementState": "Managed", "forceRedeploymentReason": ""}
            if plural == "etcds":
                spec["observedConfig"] = {"controlPlane": {"replicas": len(self.plan.nodes)}}
            self.store.create(operator_resource(plural), {"metadata": {"name": "cluster"}, "spec": spec})

    def _wait_for_members(self) -> None:
        deadline = time.monotonic() + QUORUM_PATIENCE
        while time.monotonic() < deadline:
            if all(self.monitor.healthy(node.name) for node in self.plan.nodes):
                return
            time.sleep(0.05)
        for node in self.plan.nodes:
            if not self.monitor.healthy(node.name):
                raise CommandFailed(
                    f"etcd on {node.name} did not become healthy: {self.monitor.seen(node.name).error}.",
                    _last_words(self.fleet.host(node.name).kubelet),
                )

    def _watch_api(self, stopping: threading.Event) -> None:
        # The API is up while any host runs its static pod, as behind a load balancer. A restart of any
        # of those pods ends all watches, because one process simulates all of them.
        known = self._api_servers()
        while not stopping.wait(0.5):
            backends = self._api_servers()
            if not backends:
                self.api.stop()
            elif self.api_wanted and not stopping.is_set():
                if backends - known:
                    self.api.begin_anew()
                self.api.start()
            known |= backends

    def _api_servers(self) -> set[str]:
        """Return the IDs of the running kube-apiserver containers. A restarted one has a new ID."""
        ready = [host for host in self.fleet.hosts if host.ready]
        found = (state for host in ready for state in host.kubelet.containers("kube-apiserver"))
        return {state.id for state in found if state.name == "kube-apiserver"}

    def _tell_of_hosts(self) -> None:
        """Write known_hosts and clusters.toml, so that new clients know the current hosts."""
        known = set(self.store.names(NODES))
        hosts = [h for h in self.fleet.hosts if h.power is not Power.DESTROYED or h.node.name in known]
        lines = "".join(f"{host.ssh.host_key_line}\n" for host in hosts)
        write_private(self.plan.known_hosts, lines.encode())
        write_private(self.plan.config, self._config([host.node for host in hosts]).encode())

    def _config(self, nodes: Sequence[Node]) -> str:
        plan = self.plan
        lines = [
            "[clusters.lab]",
            'colour = "green"',
            f"kubeconfig = {_quoted(plan.kubeconfig)}",
            'context = "admin"',
            "",
        ]
        if self.fleet.has_ssh:
            lines += [
                "[clusters.lab.ssh]",
                f"user = {_quoted(plan.user)}",
                'config = "none"',
                f"known_hosts = {_quoted(plan.known_hosts)}",
                f"identity = {_quoted(plan.operator_key)}",
                "",
            ]
        lines += [
            "[clusters.lab.backups]",
            f"directory = {_quoted(plan.backups)}",
            "",
            "[[clusters.lab.stores]]",
            'kind = "directory"',
            'name = "outside"',
            f"path = {_quoted(plan.outside)}",
        ]
        for node in nodes if self.fleet.has_ssh else ():
            lines += [
                "",
                "[[clusters.lab.hosts]]",
                f"name = {_quoted(node.name)}",
                f"address = {_quoted(places.LOOPBACK)}",
                f"port = {node.ssh}",
                "[clusters.lab.hosts.layout]",
                f"root = {_quoted(node.root)}",
                'backups = "/home/core/backup"',
            ]
        return "\n".join(lines) + "\n"


def _quoted(value: object) -> str:
    return json.dumps(str(value), ensure_ascii=False)


def _last_words(kubelet: Kubelet) -> str:
    for state in kubelet.containers("etcd"):
        if state.name == "etcd" and Path(state.log).exists():
            lines = Path(state.log).read_text(encoding="utf-8", errors="replace").strip().splitlines()
            return f"Its last log line: {lines[-1]}" if lines else ""
    return ""
