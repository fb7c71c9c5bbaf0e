"""The bare-metal platform of a lab: its installation, its servers, and their faults."""

from etcdtui.errors import NotAllowed
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.operators.lab_machines import parse_node_number
from etcdtui.lab.operators.metal3.platform import BareMetalPlatform, Installation
from etcdtui.lab.operators.metal3.servers import Server
from etcdtui.lab.supervisor import LabSupervisor


@register_action("bare-metal", ActionTarget.LAB)
def switch_to_bare_metal(lab: LabSupervisor) -> str:
    """Switch to installer-provisioned bare metal, with a simulated BMC for each node."""
    lab.machines.install_machines(Installation.PROVISIONED)
    return "Every node now has a BareMetalHost and a bare-metal Machine."


@register_action("bare-metal-agent", ActionTarget.LAB)
def switch_to_unmanaged_hosts(lab: LabSupervisor) -> str:
    """Switch to bare metal without BMCs, so that hosts must be built by hand (build-node)."""
    lab.machines.install_machines(Installation.UNMANAGED)
    return "Every node now has an unmanaged BareMetalHost and a bare-metal Machine."


@register_action("break-bmc", ActionTarget.NAME)
def break_bmc(lab: LabSupervisor, name: str) -> str:
    """Make the BMC of a node's server stop responding."""
    _get_server(lab, name).is_bmc_dead = True
    return f"The BMC of {name} is not responding."


@register_action("repair-bmc", ActionTarget.NAME)
def repair_bmc(lab: LabSupervisor, name: str) -> str:
    """Undo break-bmc."""
    _get_server(lab, name).is_bmc_dead = False
    return f"The BMC of {name} is responding again."


@register_action("new-server", ActionTarget.NAME)
def add_server(lab: LabSupervisor, name: str) -> str:
    """Add an unregistered server that boots as this node, and show its BMC details."""
    parse_node_number(name)
    with lab.machines.lock:
        metal = _get_platform(lab)
        return _describe_server(metal, metal.add_server(f"server-{len(metal.servers)}", name))


@register_action("spare-host", ActionTarget.NAME)
def add_spare_host(lab: LabSupervisor, name: str) -> str:
    """Register an available BareMetalHost that boots as this node."""
    parse_node_number(name)
    with lab.machines.lock:
        metal = _get_platform(lab)
        server = metal.add_spare_host(f"spare-{len(metal.servers)}", name)
    return f"The BareMetalHost {server.name} is available."


@register_action("waiting-worker", ActionTarget.LAB)
def add_waiting_worker(lab: LabSupervisor) -> str:
    """Add a worker Machine, which takes any available host that is not reserved."""
    name = f"worker-{lab.store.version}"
    _get_platform(lab).add_waiting_worker(name)
    return f"The Machine {name} is waiting for a host."


@register_action("servers", ActionTarget.LAB, read_only=True)
def list_servers(lab: LabSupervisor) -> str:
    """Show the bare-metal servers, their BMC details, and what was done to them."""
    metal = _get_platform(lab)
    return "\n".join(_describe_server(metal, server) for server in metal.servers.values())


def _describe_server(metal: BareMetalPlatform, server: Server) -> str:
    history = [
        f"{event.kind} by {event.machine}" if event.machine else event.kind
        for event in metal.events
        if event.server == server.name
    ]
    details = {
        "node": server.node_name,
        "BMC address": server.bmc_address,
        "username": server.username,
        "password": server.password,
        "boot MAC": server.mac,
        "root device": server.disks[0],
        "history": ", ".join(history) or "none",
    }
    return "\n".join((f"{server.name}:", *(f"  {label}: {value}" for label, value in details.items())))


def _get_platform(lab: LabSupervisor) -> BareMetalPlatform:
    if not lab.machines.metal.servers:
        raise NotAllowed("This lab is not on bare metal.", "First run: bare-metal")
    return lab.machines.metal


def _get_server(lab: LabSupervisor, node_name: str) -> Server:
    server = _get_platform(lab).find_server(node_name)
    if server is None:
        raise NotAllowed(f"No server boots as {node_name}.", "To list them, run: servers")
    return server
