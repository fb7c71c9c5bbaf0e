"""The interface through which the simulated Machine API and Metal3 reach the hosts of a cluster."""

import re
from collections.abc import Sequence
from typing import Protocol

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.paths import LabNode


class InstalledHost(Protocol):
    """One installation of the operating system. A reinstalled host is another object."""

    node: LabNode
    power: PowerState


class Hardware(Protocol):
    """The control plane hosts, whose names contain masternode1, masternode2 and so on."""

    def list_hosts(self) -> Sequence[InstalledHost]:
        """Return the latest host of each name, in any power state."""

    def name_node(self, number: int) -> str: ...

    def get_address(self, name: str) -> str:
        """Return the address that a host of this name has or would get."""

    def build_host(self, name: str) -> InstalledHost:
        """Boot a new installation. A former host of that name must be destroyed."""

    def keep_etcd_disk(self, former: InstalledHost, host: InstalledHost) -> None:
        """Give a reinstalled host the data of the former one, if that was on a disk of its own."""

    def set_power(self, name: str, power: PowerState) -> None: ...
    def is_node_ready(self, name: str) -> bool: ...

    def delete_node(self, name: str) -> None:
        """Delete a Node with its pods, if it exists."""


def read_node_number(name: str) -> int:
    return int(re.findall(r"masternode(\d+)", name)[0])


def find_host(hardware: Hardware, name: str) -> InstalledHost | None:
    return next((host for host in hardware.list_hosts() if host.node.name == name), None)


def change_power(hardware: Hardware, host: InstalledHost | None, power: PowerState) -> None:
    """Change the power of a host, unless it is destroyed. Its name may belong to another host by then."""
    if host is not None and host.power not in (power, PowerState.DESTROYED):
        hardware.set_power(host.node.name, power)
