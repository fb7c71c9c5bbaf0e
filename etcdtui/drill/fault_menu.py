"""The entries of the demo's fault menu, each of which names the nodes that it affects. Pure."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.lab.faults.disasters import choose_hosts_for_quorum_loss
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.sample_keys import NAMESPACE_TO_DELETE

_RECOVER_COMMAND = f":recover {NAMESPACE_TO_DELETE}"


@dataclass(frozen=True, slots=True)
class DemoFault:
    """A lab action in the menu, with a hint about what to try next.

    ``node`` is the action's argument. ``next_step`` is shown with the action's output, for a hint that is too
    long to remember.
    """

    name: str
    hint: str
    action: str
    node: str | None = None
    next_step: str = ""


def plan_faults(nodes: Mapping[str, Mapping[str, Any]]) -> tuple[DemoFault, ...]:
    """Return the faults that are possible now. ``nodes`` is that part of the lab's status.

    A fault of one member affects the last healthy one.
    """
    running = [name for name, status in nodes.items() if status["power"] == PowerState.ON.value]
    healthy = [name for name in running if nodes[name]["etcd"] == "healthy"]
    node_count = sum(1 for status in nodes.values() if status["node"])
    faults = [DemoFault("Heal everything", "", "heal")]
    if healthy:
        faults += _list_member_faults(healthy[-1])
    faults += [
        DemoFault("Fill the database", "Press F to free space", "fill-database"),
        DemoFault(
            "Delete a namespace",
            _RECOVER_COMMAND,
            "delete-namespace",
            next_step=f"To get it back, type {_RECOVER_COMMAND}",
        ),
    ]
    if lost_hosts := choose_hosts_for_quorum_loss(running, node_count):
        survivors = [host for host in running if host not in lost_hosts]  # a shorter list than the lost hosts
        name = (
            f"Lose quorum: all but {', '.join(survivors)} off" if survivors else "Lose quorum: all hosts off"
        )
        faults.append(DemoFault(name, "Press R to see your options", "quorum-loss"))
    return tuple(faults)


def _list_member_faults(node: str) -> list[DemoFault]:
    return [
        DemoFault(f"Stop etcd on {node}", "Diagnose it, then press F", "stop", node),
        DemoFault(f"Switch {node} off", "Press m on another member", "power-off", node),
        DemoFault(f"Damage the data of {node}", "Press X to replace it", "damage-data", node),
        DemoFault(f"Expire a certificate of {node}", "Diagnose it, then press F", "expire-cert", node),
        DemoFault(f"Slow down the disk of {node}", "Press 5 for the graphs", "slow-disk", node),
        DemoFault(f"Let a controller flood {node}", ":space shows what is growing", "runaway", node),
    ]
