"""The names and addresses of a simulated cluster. Every node's name contains masternode and its number."""

import re
from dataclasses import dataclass

_LONG_PREFIX = "ocp-production-frankfurt-rack17"


def list_node_names(text):
    """Return the full names of the nodes that a text mentions, even if it breaks off in their domain."""
    matches = re.findall(rf"({_LONG_PREFIX}-)?masternode(\d+)", text)
    return [Naming("long" if prefix else "plain").name_node(number) for prefix, number in matches]


@dataclass(frozen=True)
class Naming:
    """``style`` is "plain", "long" or "misleading".

    Plain: masternode3 has the Machine prod-master-2 and the BareMetalHost master-2. Long: all three are
    longer, and a node's name has dots and over 63 characters. Misleading: a BareMetalHost has the name of the
    next node, and a Machine has the index of the previous one and a random part, as after a set replaced it.
    """

    style: str = "plain"
    ipv6: bool = False
    size: int = 3

    def name_node(self, number):
        name = f"masternode{number}"
        return f"{_LONG_PREFIX}-{name}.control-plane.infra.example.com" if self.style == "long" else name

    def name_machine(self, number):
        if self.style == "misleading":
            return f"prod-master-x7k2p-{(number - 2) % self.size}"
        return f"{self.cluster_name}-master-{number - 1}"

    def name_bare_metal_host(self, number):
        if self.style == "misleading":
            return self.name_node(number % self.size + 1)
        return f"{_LONG_PREFIX}-server-{number - 1}" if self.style == "long" else f"master-{number - 1}"

    def make_address(self, number):
        return f"fd00:50::{number + 9}" if self.ipv6 else f"192.168.50.{number + 9}"

    def make_url(self, number, port):
        address = self.make_address(number)
        return f"https://[{address}]:{port}" if self.ipv6 else f"https://{address}:{port}"

    @property
    def cluster_name(self):
        """As the Machine API knows it."""
        return "ocp-production-frankf-x7k2p" if self.style == "long" else "prod"
