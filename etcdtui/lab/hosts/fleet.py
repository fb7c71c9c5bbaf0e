"""Creates, powers, destroys and rebuilds the hosts of a lab, independently of the cluster's state."""

from __future__ import annotations

import enum
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace

from etcdtui.children import processes
from etcdtui.children.reaper import Reaper
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.lab import tree
from etcdtui.lab.hosts import sshd
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.hosts.powered_off import Hole
from etcdtui.lab.hosts.slow_process import Slowness
from etcdtui.lab.members import Monitor
from etcdtui.lab.metadata import now, written
from etcdtui.lab.paths import Node, Plan


class Power(enum.Enum):
    """The state of a host as seen from outside."""

    ON = "on"
    OFF = "off"
    DESTROYED = "destroyed"


@dataclass(slots=True)
class Host:
    """A simulated control plane host.

    ``registered`` means that its kubelet has a client certificate, and ``serving`` that it has a serving
    certificate. ``is_new_install`` means that this installation has not created a Node yet, so any Node with
    its name belongs to a former host.
    """

    node: Node
    kubelet: Kubelet
    ssh: sshd.SshServer
    slowness: Slowness
    power: Power = Power.ON
    registered: bool = True
    serving: bool = True
    new_install: bool = False
    since: str = field(default_factory=now)
    moment: float = field(default_factory=time.monotonic)
    hole: Hole | None = None
    firewall: Hole | None = None  # in front of etcd's HTTP port

    def mark(self) -> None:
        """Record that the state of this host has just changed."""
        self.since, self.moment = now(), time.monotonic()

    def silent(self, patience: float) -> bool:
        """Return whether the kubelet has been unreachable for at least this many seconds."""
        if self.power is Power.ON and self.registered:
            stopped = self.kubelet.stopped_at
            return stopped is not None and time.time() - stopped >= patience
        return time.monotonic() - self.moment >= patience

    @property
    def silent_since(self) -> str:
        """When an unreachable kubelet last reported its status."""
        stopped = self.kubelet.stopped_at if self.power is Power.ON and self.registered else None
        return self.since if stopped is None else written(stopped)

    @property
    def ready(self) -> bool:
        return self.power is Power.ON and self.registered and self.serving


class Fleet:
    """All hosts by name. A destroyed host is kept until its name is reused.

    ``on_change`` is called whenever the hosts or their host keys change.
    """

    def __init__(
        self, plan: Plan, path: str, ssh: str, monitor: Monitor, reaper: Reaper, ports_taken: float = 0.0
    ) -> None:
        self._plan, self._path, self._monitor, self._reaper = plan, path, monitor, reaper
        self._ports_taken = ports_taken
        self._kind, self._may_fall_back = _kind_of_server(ssh)
        self._lock = threading.RLock()
        self._hosts: dict[str, Host] = {}
        self.changed: Callable[[], None] = lambda: None
        for node in plan.nodes:
            tree.write_host(plan, node, path)
            self._hosts[node.name] = self._host(node)

    @property
    def hosts(self) -> tuple[Host, ...]:
        return tuple(self._hosts.values())

    @property
    def has_ssh(self) -> bool:
        return self._kind != sshd.NONE

    def find(self, name: str) -> Host | None:
        """Return the host with that name, or None if it never existed."""
        return self._hosts.get(name)

    def host(self, name: str) -> Host:
        """Return the host with that name. Raises NotAllowed if there is none."""
        found = self._hosts.get(name)
        if found is None:
            raise NotAllowed(f"This lab has no node {name!r}.", f"Its nodes are: {', '.join(self._hosts)}.")
        return found

    def running(self, name: str) -> Host:
        """Return the host with that name. Raises NotAllowed unless it is powered on."""
        found = self.host(name)
        if found.power is not Power.ON:
            raise NotAllowed(f"{name} is {found.power.value}.", f"First run: {_way_back(found)} {name}")
        return found

    def plan(self, names: Iterable[str]) -> Plan:
        """Return the layout of the lab with these hosts as its nodes, sorted by name."""
        wanted = sorted((self._hosts[name].node for name in names if name in self._hosts), key=_by_number)
        return replace(self._plan, nodes=tuple(wanted))

    def start_kubelets(self, say: Callable[[Host], None]) -> None:
        """Start all kubelets."""
        for host in self.hosts:
            say(host)
            host.kubelet.start()

    def start_ssh(self, say: Callable[[str], None]) -> None:
        """Start all SSH servers. Fall back to the built-in server if this machine's sshd does not work.

        Raises ConfigError.
        """
        each(self._start_ssh, self.hosts)
        self.changed()
        if self._may_fall_back and not sshd.lets_in(self._plan, self.hosts[0].node):
            say("cannot log in through this machine's sshd; using the built-in SSH server")
            self._kind = "builtin"
            each(self._fall_back, self.hosts)
            self.changed()

    def close(self) -> None:
        """Stop everything."""
        for host in self.hosts:
            host.slowness.end()
        each(lambda host: host.ssh.stop(), self.hosts)
        each(lambda host: host.kubelet.close(), self.hosts)
        for host in self.hosts:
            _fill(host)

    def power_off(self, name: str) -> None:
        """Cut a host's power, which kills its processes, so that nothing responds. Raises NotAllowed."""
        with self._lock:
            self._cut(self.running(name), Power.OFF)

    def power_on(self, name: str) -> None:
        """Power a host on again. Raises NotAllowed."""
        with self._lock:
            host = self.host(name)
            if host.power is Power.DESTROYED:
                raise NotAllowed(
                    f"{name} is destroyed.", f"Install a new host in its place with: build-node {name}"
                )
            if host.power is Power.ON:
                return
            _fill(host)
            host.kubelet = self._kubelet(host.node)
            host.slowness = Slowness(host.kubelet)
            self._bring_up(host)

    def destroy(self, name: str) -> None:
        """Cut the power permanently and wipe the disk. Raises NotAllowed."""
        with self._lock:
            host = self.host(name)
            if host.power is Power.DESTROYED:
                return
            if host.power is Power.ON:
                self._cut(host, Power.DESTROYED)
            else:
                host.power = Power.DESTROYED
                host.mark()
            shutil.rmtree(host.node.root, ignore_errors=True)

    def build(self, node: Node) -> Host:
        """Create a host with an empty disk and an unregistered kubelet. Raises NotAllowed or ConfigError."""
        with self._lock:
            known = self._hosts.get(node.name)
            if known is not None and known.power is not Power.DESTROYED:
                raise NotAllowed(f"The node {node.name} already exists and is {known.power.value}.")
            for other in self._hosts.values():
                if set(other.node.ports) & set(node.ports):
                    if other.power is not Power.DESTROYED:
                        raise NotAllowed(f"{other.node.name} uses that address and is {other.power.value}.")
                    _fill(other)
            tree.write_host(self._plan, node, self._path)
            host = self._host(node)
            host.registered = host.serving = False
            host.new_install = True
            self._hosts[node.name] = host
            self._bring_up(host)
            self.changed()
            return host

    def forget(self, name: str) -> None:
        """Drop a destroyed host that will not return. Its address stays unreachable."""
        with self._lock:
            host = self._hosts.get(name)
            if host is not None and host.power is Power.DESTROYED:
                self._monitor.forget(name)
                self.changed()

    def _host(self, node: Node) -> Host:
        environment = tree.session_environment(self._plan, node, self._path)
        server = sshd.SshServer(self._plan, node, self._kind, environment, self._reaper)
        kubelet = self._kubelet(node)
        return Host(node, kubelet, server, Slowness(kubelet))

    def _kubelet(self, node: Node) -> Kubelet:
        environment = {
            "PATH": f"{self._plan.image}:{self._path}",
            "HOSTNAME": node.name,
            "HOME": "/root",
            processes.MARK: self._plan.identity,
        }
        return Kubelet(node, environment, self._reaper, self._ports_taken)

    def _bring_up(self, host: Host) -> None:
        host.power = Power.ON
        host.mark()
        host.kubelet.start()
        self._monitor.watch(host.node)
        self._start_ssh(host)

    def _cut(self, host: Host, power: Power) -> None:
        host.slowness.end()
        host.ssh.stop()
        host.kubelet.close()
        # This also kills processes that were detached from their sessions.
        processes.end_marked(self._plan.identity, str(host.node.root))
        host.power = power
        host.mark()
        host.hole = Hole({*host.node.ports, host.node.http})

    def _start_ssh(self, host: Host) -> None:
        try:
            host.ssh.start()
        except ConfigError:
            if not self._may_fall_back:
                raise
            self._fall_back(host)

    def _fall_back(self, host: Host) -> None:
        host.ssh.stop()
        host.ssh.kind = "builtin"
        host.ssh.start()


def each(action: Callable[[Host], None], hosts: Sequence[Host]) -> None:
    """Run an action on all hosts in parallel."""
    with ThreadPoolExecutor(max_workers=len(hosts) or 1) as pool:
        list(pool.map(action, hosts))


def _fill(host: Host) -> None:
    hole, host.hole = host.hole, None
    if hole is not None:
        hole.close()


def _way_back(host: Host) -> str:
    return "power-on" if host.power is Power.OFF else "build-node"


def _by_number(node: Node) -> tuple[int, str]:
    digits = "".join(filter(str.isdigit, node.name))
    return int(digits or 0), node.name


def _kind_of_server(asked: str) -> tuple[str, bool]:
    """Return the kind of SSH server to try first, and whether the built-in one may replace it.

    Raises ConfigError.
    """
    found = sshd.find_openssh() is not None
    if asked == "openssh" and not found:
        raise ConfigError("This machine has no sshd.", "Use --ssh builtin, or install the OpenSSH server.")
    if asked == "auto":
        return ("openssh", True) if found else ("builtin", False)
    return asked, False
