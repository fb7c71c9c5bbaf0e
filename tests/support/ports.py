"""Ports for servers that bind them later, and for connections that must be refused."""

from etcdtui.lab.paths import find_free_ports


def find_free_port() -> int:
    """Return a reserved port. One that the kernel chose could go to another worker's socket meanwhile."""
    return find_free_ports(1)[0]
