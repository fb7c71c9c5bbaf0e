"""How long the lab's controllers take: seconds instead of minutes, and even less in tests."""

from dataclasses import dataclass, fields
from typing import Self

DEMO_PACE = 0.2  # the factor for all delays in the demo and the drills
# Seconds for work that usually takes a few. It only ends a hang, and leaves room for an overloaded machine.
SETUP_TIMEOUT = 300.0


@dataclass(frozen=True, slots=True)
class LabDelays:
    """The delays of all controllers, in seconds. etcd's own timing is not affected."""

    notice: float = 2.0  # until an unreachable node is NotReady
    remove: float = 2.0  # until a deleted machine is gone
    build: float = 5.0  # until a new machine has a host
    bmc: float = 1.0  # for one operation of a server's BMC
    inspect: float = 3.0  # for the inspection of a server
    provision: float = 5.0  # for the installation of a server
    search: float = 1.0  # between two searches of a Machine for an available host
    backoff: float = 10.0  # the unit of the waits after a host's errors; a minute in a real cluster
    boot: float = 2.0  # until the kubelet of a new host requests its certificates
    join: float = 1.0  # from the approval of a certificate to its effect
    install: float = 2.5  # for an installer pod on one node
    retry: float = 1.0  # the base of the waits after an installer has failed; 10 in a real cluster
    stop: float = 0.5  # for etcd's container to exit after it has closed its ports; 30 in a real cluster
    ports: float = 1.0  # until etcd's ports are free after it exits
    settle: float = 1.0  # until a changed specification becomes a revision
    sign: float = 1.0  # for the etcd operator to issue one certificate
    # between the operator's checks of members and nodes; conditions lag by one or two
    report: float = 2.0
    health: float = 2.0  # for which the quorum guard reuses the members' health; 60 in a real cluster
    renew: float = 2.0  # between two renewals of the operator's Lease
    workload: float = 0.5  # until a new Deployment has its ReplicaSet and pods
    # from the end of an API outage until the operator has its Lease again
    takeover: float = 12.0

    def scale_by(self, factor: float) -> Self:
        """Return a copy with all delays multiplied by ``factor``."""
        return type(self)(**{field.name: getattr(self, field.name) * factor for field in fields(self)})
