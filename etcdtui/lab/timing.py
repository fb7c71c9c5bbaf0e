"""Durations of the lab's controllers: some seconds instead of minutes, and less in tests."""

from __future__ import annotations

from dataclasses import dataclass, fields
from typing import Self


@dataclass(frozen=True, slots=True)
class Pace:
    """Delays of all controllers in seconds, apart from etcd's own."""

    notice: float = 2.0  # until a silent node is NotReady
    remove: float = 2.0  # until a deleted machine is gone
    build: float = 5.0  # until a new machine has a host
    boot: float = 2.0  # until the kubelet of a new host requests its certificates
    join: float = 1.0  # from the approval of a certificate to its effect
    install: float = 2.5  # for an installer pod on one node
    ports: float = 1.0  # until etcd's ports are free after its end
    settle: float = 1.0  # until a changed specification becomes a revision
    sign: float = 1.0  # for the etcd operator to issue one certificate
    report: float = 2.0  # between two of its checks of members and nodes; its conditions lag by one or two
    renew: float = 2.0  # between two renewals of its Lease
    takeover: float = 12.0  # from the end of an outage of the API until it has its Lease again

    def scaled(self, factor: float) -> Self:
        """All delays multiplied by ``factor``."""
        return type(self)(**{field.name: getattr(self, field.name) * factor for field in fields(self)})
