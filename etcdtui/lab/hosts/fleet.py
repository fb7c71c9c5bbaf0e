"""Creates, powers, destroys and rebuilds the hosts of a lab, independently of the cluster's state."""

import enum
import math
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field, replace

from etcdtui.child_processes import processes
from etcdtui.child_processes.reaper import Reaper
from etcdtui.errors import ConfigError, NotAllowed
from etcdtui.lab import host_files
from etcdtui.lab.hosts import sshd
from etcdtui.lab.hosts.kubelet import Kubelet
from etcdtui.lab.hosts.powered_off import PortBlackHole
from etcdtui.lab.hosts.slow_process import DelayInjector
from etcdtui.lab.members import LabMemberMonitor
from etcdtui.lab.metadata import format_now, format_timestamp
from etcdtui.lab.paths import REBOOT_MARKER, LabLayout, LabNode

_INITIAL_UPTIME_SECONDS = 30 * 86400.0  # so that the start of a lab does not look like a reboot
_REBOOT_SECONDS = 5.0


class PowerState(enum.Enum):
    """The state of a host as seen from outside."""

    ON = "on"
    OFF = "off"
    DESTROYED = "destroyed"


@dataclass(slots=True)
class LabHost:
    """A simulated control plane host.

    ``registered`` means that its kubelet has a client certificate, and ``serving`` that it has a serving
    certificate. ``is_new_install`` means that this installation has not created a Node yet, so any Node with
    its name belongs to a former host.
    """

    node: LabNode
    kubelet: Kubelet
    ssh: sshd.LabSshServer
    delay_injector: DelayInjector
    power: PowerState = PowerState.ON
    registered: bool = True
    serving: bool = True
    is_new_install: bool = False
    changed_at: str = field(default_factory=format_now)
    changed_at_monotonic: float = field(default_factory=time.monotonic)
    black_hole: PortBlackHole | None = None
    firewall: PortBlackHole | None = None  # in front of etcd's HTTP port

    def record_change(self) -> None:
        """Record that the state of this host has just changed."""
        self.changed_at = format_now()
        self.changed_at_monotonic = time.monotonic()

    def is_unreachable_for(self, seconds: float) -> bool:
        """Return whether the kubelet has been unreachable for at least this many seconds."""
        if self.power is PowerState.ON and self.registered:
            # On such a host the kubelet is unreachable only while its unit is stopped.
            stopped_at = self.kubelet.stopped_at
            return stopped_at is not None and time.time() - stopped_at >= seconds
        return time.monotonic() - self.changed_at_monotonic >= seconds

    @property
    def unreachable_since(self) -> str:
        """When an unreachable kubelet last reported its status."""
        if self.power is PowerState.ON and self.registered:
            stopped_at = self.kubelet.stopped_at
            if stopped_at is not None:
                return format_timestamp(stopped_at)
        return self.changed_at

    @property
    def is_ready(self) -> bool:
        return self.power is PowerState.ON and self.registered and self.serving


class Fleet:
    """All hosts by name. A destroyed host is kept until its name is reused.

    ``on_change`` is called whenever the hosts or their host keys change. The kubelets ask ``has_api_served``.
    """

    def __init__(
        self,
        layout: LabLayout,
        system_path: str,
        ssh: str,
        monitor: LabMemberMonitor,
        reaper: Reaper,
        port_release_seconds: float = 0.0,
        stop_seconds: float = 0.0,
    ) -> None:
        self._layout = layout
        self._system_path = system_path
        self._monitor = monitor
        self._reaper = reaper
        self._port_release_seconds = port_release_seconds
        self._stop_seconds = stop_seconds
        self._ssh_kind, self._may_fall_back = _choose_ssh_server(ssh)
        self._lock = threading.RLock()
        self._hosts: dict[str, LabHost] = {}
        self.on_change: Callable[[], None] = lambda: None
        self.has_api_served: Callable[[float], bool] = lambda seconds: True  # the bootstrap node's
        for node in layout.nodes:
            host_files.write_host_files(layout, node, system_path)
            self._hosts[node.name] = self._create_host(node)

    @property
    def hosts(self) -> tuple[LabHost, ...]:
        return tuple(self._hosts.values())

    @property
    def has_ssh(self) -> bool:
        return self._ssh_kind != sshd.NO_SSH

    def find(self, name: str) -> LabHost | None:
        """Return the host with that name, or None if it never existed."""
        return self._hosts.get(name)

    def get_host(self, name: str) -> LabHost:
        """Return the host with that name. Raises NotAllowed if there is none."""
        host = self._hosts.get(name)
        if host is None:
            raise NotAllowed(f"This lab has no node {name!r}.", f"Its nodes are: {', '.join(self._hosts)}.")
        return host

    def get_running_host(self, name: str) -> LabHost:
        """Return the host with that name. Raises NotAllowed unless it is powered on."""
        host = self.get_host(name)
        if host.power is not PowerState.ON:
            raise NotAllowed(
                f"{name} is {host.power.value}.", f"First run: {_get_recovery_action(host)} {name}"
            )
        return host

    def make_layout(self, names: Iterable[str]) -> LabLayout:
        """Return the layout of the lab with these hosts as its nodes, sorted by name."""
        nodes = sorted(
            (self._hosts[name].node for name in names if name in self._hosts), key=_get_node_sort_key
        )
        return replace(self._layout, nodes=tuple(nodes))

    def start_kubelets(self, on_progress: Callable[[LabHost], None]) -> None:
        """Start all kubelets."""
        for host in self.hosts:
            on_progress(host)
            host.kubelet.start(_INITIAL_UPTIME_SECONDS)

    def start_ssh(self, on_progress: Callable[[str], None]) -> None:
        """Start all SSH servers. Fall back to the built-in server if this machine's sshd does not work.

        Raises ConfigError.
        """
        run_on_all_hosts(self._start_ssh, self.hosts)
        self.on_change()
        if self._may_fall_back and not sshd.can_log_in(self._layout, self.hosts[0].node):
            on_progress("cannot log in through this machine's sshd; using the built-in SSH server")
            self._ssh_kind = "builtin"
            run_on_all_hosts(self._switch_to_builtin_ssh, self.hosts)
            self.on_change()

    def close(self) -> None:
        """Stop everything."""
        for host in self.hosts:
            host.delay_injector.stop()
        run_on_all_hosts(lambda host: host.ssh.stop(), self.hosts)
        run_on_all_hosts(lambda host: host.kubelet.close(), self.hosts)
        for host in self.hosts:
            _close_black_hole(host)

    def power_off(self, name: str) -> None:
        """Cut a host's power, which kills its processes, so that nothing responds. Raises NotAllowed."""
        with self._lock:
            self._cut_power(self.get_running_host(name), PowerState.OFF)

    def power_on(self, name: str) -> None:
        """Power a host on again. Raises NotAllowed."""
        with self._lock:
            host = self.get_host(name)
            if host.power is PowerState.DESTROYED:
                raise NotAllowed(
                    f"{name} is destroyed.", f"Install a new host in its place with: build-node {name}"
                )
            if host.power is PowerState.ON:
                return
            _close_black_hole(host)
            host.kubelet = self._create_kubelet(host.node)
            host.delay_injector = DelayInjector(host.kubelet)
            self._boot_host(host)

    def follow_reboots(self, stopping: threading.Event) -> None:
        """Reboot each host on which that was asked for. Several can be down at the same time."""
        boot_times: dict[str, float] = {}
        while not stopping.wait(0.2):
            for host in self.hosts:
                name, marker = host.node.name, host.node.local_path(REBOOT_MARKER)
                with suppress(NotAllowed, FileNotFoundError):  # it was powered off or destroyed meanwhile
                    if time.monotonic() > boot_times.get(name, math.inf):
                        del boot_times[name]
                        self.power_on(name)
                    marker.unlink()
                    self.power_off(name)
                    boot_times[name] = time.monotonic() + _REBOOT_SECONDS

    def destroy(self, name: str) -> None:
        """Cut the power permanently and wipe the disk. Raises NotAllowed."""
        with self._lock:
            host = self.get_host(name)
            if host.power is PowerState.DESTROYED:
                return
            if host.power is PowerState.ON:
                self._cut_power(host, PowerState.DESTROYED)
            else:
                host.power = PowerState.DESTROYED
                host.record_change()
            shutil.rmtree(host.node.root, ignore_errors=True)

    def build_host(self, node: LabNode) -> LabHost:
        """Create a host with an empty disk and an unregistered kubelet. Raises NotAllowed or ConfigError."""
        with self._lock:
            existing = self._hosts.get(node.name)
            if existing is not None and existing.power is not PowerState.DESTROYED:
                raise NotAllowed(f"The node {node.name} already exists and is {existing.power.value}.")
            for other in self._hosts.values():
                shares_address = bool(set(other.node.ports) & set(node.ports))  # an address is a set of ports
                if shares_address:
                    if other.power is not PowerState.DESTROYED:
                        raise NotAllowed(f"{other.node.name} uses that address and is {other.power.value}.")
                    _close_black_hole(other)
            host_files.write_host_files(self._layout, node, self._system_path)
            host = self._create_host(node)
            host.registered = host.serving = False
            host.is_new_install = True
            self._hosts[node.name] = host
            self._boot_host(host)
            self.on_change()
            return host

    def forget(self, name: str) -> None:
        """Drop a destroyed host that will not return. Its address stays unreachable."""
        with self._lock:
            host = self._hosts.get(name)
            if host is not None and host.power is PowerState.DESTROYED:
                self._monitor.forget(name)
                self.on_change()

    def _create_host(self, node: LabNode) -> LabHost:
        environment = host_files.get_session_environment(self._layout, node, self._system_path)
        server = sshd.LabSshServer(self._layout, node, self._ssh_kind, environment, self._reaper)
        kubelet = self._create_kubelet(node)
        return LabHost(node, kubelet, server, DelayInjector(kubelet))

    def _create_kubelet(self, node: LabNode) -> Kubelet:
        environment = {
            "PATH": f"{self._layout.image_dir}:{self._system_path}",
            "HOSTNAME": node.name,
            "HOME": "/root",
            processes.MARKER_VARIABLE: self._layout.identity,
        }
        return Kubelet(
            node,
            environment,
            self._reaper,
            self._port_release_seconds,
            self._stop_seconds,
            lambda seconds: self.has_api_served(seconds),
        )

    def _boot_host(self, host: LabHost) -> None:
        host.power = PowerState.ON
        host.record_change()
        host.kubelet.start()
        self._monitor.watch(host.node)
        self._start_ssh(host)

    def _cut_power(self, host: LabHost, power: PowerState) -> None:
        host.delay_injector.stop()
        host.ssh.stop()
        host.kubelet.close()
        # This also kills processes that were detached from their sessions.
        processes.kill_marked_processes(self._layout.identity, str(host.node.root))
        host.power = power
        host.record_change()
        host.black_hole = PortBlackHole({*host.node.ports, host.node.http_port})

    def _start_ssh(self, host: LabHost) -> None:
        try:
            host.ssh.start()
        except ConfigError:
            if not self._may_fall_back:
                raise
            self._switch_to_builtin_ssh(host)

    def _switch_to_builtin_ssh(self, host: LabHost) -> None:
        host.ssh.stop()
        host.ssh.kind = "builtin"
        host.ssh.start()


def run_on_all_hosts(action: Callable[[LabHost], None], hosts: Sequence[LabHost]) -> None:
    """Run an action on all hosts in parallel."""
    with ThreadPoolExecutor(max_workers=len(hosts) or 1) as pool:
        list(pool.map(action, hosts))


def _close_black_hole(host: LabHost) -> None:
    black_hole, host.black_hole = host.black_hole, None
    if black_hole is not None:
        black_hole.close()


def _get_recovery_action(host: LabHost) -> str:
    return "power-on" if host.power is PowerState.OFF else "build-node"


def _get_node_sort_key(node: LabNode) -> tuple[int, str]:
    """Sort by the number in the name, so that masternode10 follows masternode9."""
    digits = "".join(filter(str.isdigit, node.name))
    return int(digits or 0), node.name


def _choose_ssh_server(requested: str) -> tuple[str, bool]:
    """Return the kind of SSH server to try first, and whether the built-in one may replace it.

    Raises ConfigError.
    """
    has_openssh = sshd.find_openssh() is not None
    if requested == "openssh" and not has_openssh:
        raise ConfigError("This machine has no sshd.", "Use --ssh builtin, or install the OpenSSH server.")
    if requested == "auto":
        return ("openssh", True) if has_openssh else ("builtin", False)
    return requested, False
