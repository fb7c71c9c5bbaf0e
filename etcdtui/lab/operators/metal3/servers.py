"""The physical servers, and the record of what was done to them."""

from dataclasses import dataclass
from typing import Literal

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.operators.provisioning.hardware import Hardware, InstalledHost, change_power, find_host

EventKind = Literal["taken", "erased", "installed", "deprovisioned", "switched off", "address conflict"]


@dataclass(eq=False)
class Server:
    """A server in its rack, whether or not a BareMetalHost describes it."""

    name: str
    node_name: str  # the name that it gets unless its network data has another
    bmc_address: str
    username: str
    password: str
    mac: str
    disks: tuple[str, ...] = ("/dev/sda", "/dev/sdb", "/dev/disk/by-path/pci-0000:01:00.0-scsi-0:0:0:0")
    host: InstalledHost | None = None  # its latest installation as a control plane node
    is_erased: bool = False  # since that installation
    needs_network_data: bool = False  # there is no DHCP for it
    # Faults
    is_bmc_dead: bool = False  # which shows only once Metal3 needs it
    inspected_address: str = ""  # what inspection reports instead of the address of its node
    fails_inspection: bool = False
    fails_installation: bool = False

    @property
    def is_on(self) -> bool:
        return self.host is not None and self.host.power is PowerState.ON


@dataclass(frozen=True, slots=True)
class ServerEvent:
    """An installation overwrites only the root disk, while "erased" stands for all disks."""

    kind: EventKind
    server: str
    machine: str = ""  # the one that has taken it


class ServerRoom:
    def __init__(self, hardware: Hardware) -> None:
        self._hardware = hardware
        self.servers: dict[str, Server] = {}
        self.events: list[ServerEvent] = []
        self._booting: dict[str, str] = {}  # by server: the node that it was installed as
        self._switched_off: set[str] = set()

    def add_server(self, name: str, node_name: str) -> Server:
        number = len(self.servers) + 1
        address = f"redfish-virtualmedia://192.0.2.{number}/redfish/v1/Systems/1"
        server = Server(
            name, node_name, address, "bmc-admin", f"calvin-{number}", f"52:54:00:ab:cd:{number:02x}"
        )
        self.servers[name] = server
        return server

    def find_by_bmc(self, address: str | None) -> Server | None:
        return next((server for server in self.servers.values() if server.bmc_address == address), None)

    def find_by_node(self, node_name: str) -> Server | None:
        """Return the server that runs this node, or else the first one that would boot under its name."""
        host, servers = find_host(self._hardware, node_name), self.servers.values()
        running = [server for server in servers if host is not None and server.host is host]
        return next(iter(running or [server for server in servers if server.node_name == node_name]), None)

    def record(self, kind: EventKind, server: Server, machine: str = "") -> None:
        self.events.append(ServerEvent(kind, server.name, machine))

    def switch_off(self, server: Server) -> None:
        self._booting.pop(server.name, None)
        if server.is_on:
            self.record("switched off", server)
            self._switched_off.add(server.name)
            change_power(self._hardware, server.host, PowerState.OFF)

    def switch_on(self, server: Server) -> None:
        """Undo ``switch_off``. A server that went down by itself is broken until it is installed again."""
        if server.name in self._switched_off:
            self._switched_off.remove(server.name)
            change_power(self._hardware, server.host, PowerState.ON)

    def erase_disks(self, server: Server) -> None:
        self._overwrite(server, "erased")
        server.is_erased = True

    def install(self, server: Server, node_name: str) -> None:
        """Install a control plane node, or a worker if ``node_name`` is empty."""
        self._overwrite(server, "installed")
        if node_name:
            self._booting[server.name] = node_name
            if self._is_running(node_name):
                self.record("address conflict", server)

    def step(self) -> None:
        """Boot the installed servers whose address is free, and notice hosts that were installed by hand."""
        for name, node_name in list(self._booting.items()):
            if not self._is_running(node_name):
                change_power(self._hardware, find_host(self._hardware, node_name), PowerState.DESTROYED)
                self._boot(self.servers[name], node_name)
                del self._booting[name]
        for host in self._hardware.list_hosts():
            if host.power is PowerState.ON and (server := self.find_by_node(host.node.name)):
                server.host = host

    def _boot(self, server: Server, node_name: str) -> None:
        former, server.host = server.host, self._hardware.build_host(node_name)
        if former is not None and not server.is_erased:
            self._hardware.keep_etcd_disk(former, server.host)
        server.is_erased = False

    def _overwrite(self, server: Server, kind: EventKind) -> None:
        self.switch_off(server)
        self._switched_off.discard(server.name)
        self.record(kind, server)
        change_power(self._hardware, server.host, PowerState.DESTROYED)

    def _is_running(self, node_name: str) -> bool:
        host = find_host(self._hardware, node_name)
        return host is not None and host.power is PowerState.ON
