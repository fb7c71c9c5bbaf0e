"""Finds bare-metal hosts with several Machines, as a copy that has kept its annotation causes."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.platform import MachineFacts


@dataclass(frozen=True, slots=True)
class SharedHost:
    """Deleting any of its Machines deprovisions the host, or deletes its Node."""

    name: str
    node: str
    machines: tuple[MachineFacts, ...]


def find_shared_hosts(machines: Sequence[MachineFacts]) -> Iterator[SharedHost]:
    """Only provider IDs count, because a new host can have the name of a deleted one."""
    for provider_id in dict.fromkeys(m.provider_id for m in machines if m.is_bare_metal and m.provider_id):
        users = tuple(machine for machine in machines if machine.provider_id == provider_id)
        if len(users) > 1:
            # baremetalhost:///NAMESPACE/NAME/UID, without the UID in old releases
            name = "".join(provider_id.split("/")[4:5])
            yield SharedHost(name, next((machine.node for machine in users if machine.node), ""), users)
