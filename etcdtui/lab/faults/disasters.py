"""Severe faults and their repairs: powered-off or destroyed hosts, damaged data, and wrong clocks."""

from __future__ import annotations

import contextlib
import shutil
import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import paths as places
from etcdtui.lab import sample_keys as content
from etcdtui.lab import tree
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.faults.troubles import mark
from etcdtui.lab.hosts.fleet import Host, Power
from etcdtui.lab.metadata import Document, now
from etcdtui.lab.object_store import CSRS, MACHINE_SETS, ApiRefusal
from etcdtui.lab.operators import csrs, machines
from etcdtui.lab.operators import machine_set as machineset
from etcdtui.lab.supervisor import Supervisor

_PAGE = 4096
_DAMAGE = b"\xde\xad\xbe\xef"
# Seconds. etcd adds no member until the existing ones have been connected for a few seconds.
_CONNECTED = 20.0
_CLOCK = 90  # added by clock-off
# The loop in which cluster-restore.sh restarts the other static pods, and its variant in late 4.x
# releases, which iterates over a list that is never filled.
ALL_PODS, NO_PODS = "for pod in ${OTHER_PODS}; do", 'for pod in "${STATIC_POD_LIST[@]}"; do'
# Edits that make the script fail after it has started the restored etcd. It then finds no other pod in the
# backup, as happens with a tar that does not match patterns by default. The variant of the script that
# restores only etcd simply exits with an error.
PATTERNS = {
    """grep "^static-pod-resources/[^/]*/${pod}\\$" """: """grep "[*]${pod}\\$" """,
    'told "SNAPSHOT RESTORE COMPLETED"': 'exit 1; told "SNAPSHOT RESTORE COMPLETED"',
}


@action("power-off", On.RUNNING)
def power_off(lab: Supervisor, host: Host) -> str:
    """Power off a node, so that neither SSH nor etcd nor anything else responds."""
    lab.fleet.power_off(host.node.name)
    return f"{host.node.name} is powered off."


@action("power-on", On.HOST)
def power_on(lab: Supervisor, host: Host) -> str:
    """Power a node back on."""
    lab.fleet.power_on(host.node.name)
    return f"{host.node.name} is powered on."


@action("quorum-loss", On.LAB)
def quorum_loss(lab: Supervisor) -> str:
    """Power off the last nodes, just enough of them to lose quorum."""
    hosts = [host for host in lab.fleet.hosts if host.power is Power.ON]
    spared = len(lab.operator.plan().nodes) // 2
    for host in hosts[spared:]:
        lab.fleet.power_off(host.node.name)
    return f"Powered off: {', '.join(host.node.name for host in hosts[spared:]) or 'none'}."


@action("quorum-back", On.LAB)
def quorum_back(lab: Supervisor) -> str:
    """Power on every node that is off."""
    hosts = [host for host in lab.fleet.hosts if host.power is Power.OFF]
    for host in hosts:
        lab.fleet.power_on(host.node.name)
    return f"Powered on: {', '.join(host.node.name for host in hosts) or 'none'}."


@action("destroy-node", On.HOST)
def destroy_node(lab: Supervisor, host: Host) -> str:
    """Destroy a node for good, along with its disk."""
    lab.fleet.destroy(host.node.name)
    return f"{host.node.name} was destroyed."


@action("build-node", On.NAME)
def build_node(lab: Supervisor, name: str) -> str:
    """Build a node with an empty disk, which then sends CSRs; to reuse a name, run delete-node first."""
    host = lab.machines.build(name)
    return f"{name} was built, with SSH on port {host.node.ssh}."


@action("reuse-address", On.HOST)
def reuse_address(lab: Supervisor, host: Host) -> str:
    """Give the next new node the address (the ports) of a destroyed one, whatever its name."""
    lab.machines.address_of(host.node.name)
    return f"The next new node will get the address of {host.node.name}."


@action("new-address", On.LAB)
def new_address(lab: Supervisor) -> str:
    """Give the next new node its own address, even if it has the name of a former node."""
    lab.machines.address_of("")
    return "The next new node will get a new address."


@action("machine-api-off", On.LAB)
def machine_api_off(lab: Supervisor) -> str:
    """Remove all Machine objects, so that hosts must be built by hand (build-node)."""
    lab.machines.abolish()
    return "All Machine objects were removed."


@action("machine-api-on", On.LAB)
def machine_api_on(lab: Supervisor) -> str:
    """Undo machine-api-off."""
    lab.machines.begin()
    return "Every node has a Machine object again."


@action("bare-metal", On.LAB)
def bare_metal(lab: Supervisor) -> str:
    """Switch to bare-metal machines: a new machine gets no host, because no spare is registered."""
    lab.machines.become_bare_metal()
    return "The machines are now bare-metal machines."


@action("machine-set-on", On.LAB)
def machine_set_on(lab: Supervisor) -> str:
    """Activate a control plane machine set, which replaces deleted machines automatically."""
    with contextlib.suppress(ApiRefusal):
        machineset.make(lab.store, machines.NAMESPACE, len(lab.plan.nodes))
    return "A control plane machine set is active."


@action("machine-set-off", On.LAB)
def machine_set_off(lab: Supervisor) -> str:
    """Undo machine-set-on."""
    with contextlib.suppress(ApiRefusal):
        lab.store.delete(MACHINE_SETS, machineset.NAME)
    return "There is no control plane machine set."


@action("approve-csrs", On.LAB)
def approve_csrs(lab: Supervisor) -> str:
    """Approve every pending certificate signing request, as another administrator might."""
    approved = [name for name in lab.store.names(CSRS) if csrs.verdict(lab.store, name) == "Pending"]
    for name in approved:
        lab.store.change(CSRS, name, _approved)
    return f"Approved: {', '.join(approved) or 'none'}."


@action("expire-kubelet-cert", On.RUNNING)
def expire_kubelet_cert(lab: Supervisor, host: Host) -> str:
    """Expire the certificates of a node's kubelet, so that it requests new ones."""
    host.registered = host.serving = False
    host.mark()
    return f"The kubelet on {host.node.name} is requesting new certificates."


@action("stranger-csr", On.LAB)
def stranger_csr(lab: Supervisor) -> str:
    """Submit a certificate signing request from a host that is not part of the cluster."""
    name = csrs.ask(lab.store, "intruder", csrs.CLIENT)
    return f"{name} is pending."


@action("leftover-member", On.LAB)
def leftover_member(lab: Supervisor) -> str:
    """Add a member that never starts, like one left behind by an interrupted addition."""
    url = f"https://{places.LOOPBACK}:9"  # the discard service, which is not used here
    deadline = time.monotonic() + _CONNECTED
    while True:
        try:
            lab.post("/v3/cluster/member/add", {"peerURLs": [url]})
        except OSError as exc:
            if time.monotonic() > deadline:
                raise NotAllowed(f"Cannot add a member right now: {exc}.") from exc
            time.sleep(0.5)
        else:
            return f"Added a member at {url}. It will never start."


@action("delete-namespace", On.LAB)
def delete_namespace(lab: Supervisor) -> str:
    """Delete everything in the namespace shop-production, as if by accident."""
    count = content.delete_namespace(lab.post)
    return f"Deleted {count} keys of {content.VICTIM}."


@action("damage-data", On.RUNNING)
def damage_data(lab: Supervisor, host: Host) -> str:
    """Corrupt etcd's database on a node, so that etcd crashes on every start."""
    database, kept = host.node.at(places.DATABASE), mark(host.node, "sound-db")
    if not database.is_file():
        raise NotAllowed(f"{host.node.name} has no etcd data to damage.")
    host.kubelet.hold(True)
    if not is_damaged(host):  # a copy from before a replacement belongs to another member
        shutil.copy2(database, kept)
    with database.open("r+b") as file:
        # Overwrite both meta pages, because one would be enough to open the database.
        file.write(_DAMAGE * (2 * _PAGE // len(_DAMAGE)))
    host.kubelet.hold(False)
    return f"The etcd data on {host.node.name} is damaged."


def is_damaged(host: Host) -> bool:
    """Return whether the host's database is the one that damage-data corrupted."""
    with contextlib.suppress(FileNotFoundError), host.node.at(places.DATABASE).open("rb") as file:
        return file.read(len(_DAMAGE)) == _DAMAGE
    return False


@action("repair-data", On.RUNNING)
def repair_data(lab: Supervisor, host: Host) -> str:
    """Undo damage-data, unless the data has been removed since."""
    database, kept = host.node.at(places.DATABASE), mark(host.node, "sound-db")
    if not kept.exists() or not database.exists():
        raise NotAllowed(f"The etcd data on {host.node.name} was not damaged, or has been removed.")
    host.kubelet.hold(True)
    kept.replace(database)
    host.kubelet.hold(False)
    return f"The etcd data on {host.node.name} is repaired."


@action("wipe-data", On.RUNNING)
def wipe_data(lab: Supervisor, host: Host) -> str:
    """Empty etcd's data directory on a node; the member stays in the member list."""
    data, kept = host.node.at(f"{places.DATA}/member"), mark(host.node, "wiped-member")
    if not data.is_dir():
        raise NotAllowed(f"{host.node.name} has no etcd data to wipe.")
    host.kubelet.hold(True)
    shutil.rmtree(kept, ignore_errors=True)
    data.rename(kept)
    host.kubelet.hold(False)
    return f"The etcd data on {host.node.name} is gone."


@action("unwipe-data", On.RUNNING)
def unwipe_data(lab: Supervisor, host: Host) -> str:
    """Undo wipe-data, unless etcd has started with new data since."""
    data, kept = host.node.at(f"{places.DATA}/member"), mark(host.node, "wiped-member")
    if not kept.is_dir():
        raise NotAllowed(f"The etcd data on {host.node.name} was not wiped.")
    host.kubelet.hold(True)
    # Remove the files that etcd created before it refused to start.
    shutil.rmtree(data, ignore_errors=True)
    kept.rename(data)
    host.kubelet.hold(False)
    return f"The etcd data on {host.node.name} is back."


@action("clock-off", On.RUNNING)
def clock_off(lab: Supervisor, host: Host) -> str:
    """Make the date command on a node report a time that is a minute and a half ahead."""
    tree.write_tool(lab.plan, host.node, "date", {"OFFSET": str(_CLOCK)})
    return f"The clock of {host.node.name} is {_CLOCK} s ahead."


@action("clock-right", On.RUNNING)
def clock_right(lab: Supervisor, host: Host) -> str:
    """Undo clock-off."""
    with contextlib.suppress(FileNotFoundError):
        host.node.at(f"{places.BIN}/date").unlink()
    return f"The clock of {host.node.name} is correct again."


@action("stop-chrony", On.RUNNING)
def stop_chrony(lab: Supervisor, host: Host) -> str:
    """Stop chrony on a node, so that nothing synchronizes its clock."""
    mark(host.node, "chrony-stopped").touch()
    return f"chrony on {host.node.name} is stopped."


@action("start-chrony", On.RUNNING)
def start_chrony(lab: Supervisor, host: Host) -> str:
    """Undo stop-chrony."""
    mark(host.node, "chrony-stopped").unlink(missing_ok=True)
    return f"chrony on {host.node.name} is running."


@action("forget-pods", On.RUNNING)
def forget_pods(lab: Supervisor, host: Host) -> str:
    """Make cluster-restore.sh on a node restart only etcd, as it does in late 4.x releases."""
    _restoring(host, ALL_PODS, NO_PODS)
    return f"cluster-restore.sh on {host.node.name} now restarts only etcd."


@action("know-pods", On.RUNNING)
def know_pods(lab: Supervisor, host: Host) -> str:
    """Undo forget-pods."""
    _restoring(host, NO_PODS, ALL_PODS)
    return f"cluster-restore.sh on {host.node.name} now restarts every pod that it stopped."


@action("fail-restore", On.RUNNING)
def fail_restore(lab: Supervisor, host: Host) -> str:
    """Make cluster-restore.sh on a node fail after it has started the restored etcd."""
    for before, after in PATTERNS.items():
        _restoring(host, before, after)
    return f"cluster-restore.sh on {host.node.name} will fail after starting etcd."


@action("mend-restore", On.RUNNING)
def mend_restore(lab: Supervisor, host: Host) -> str:
    """Undo fail-restore."""
    for before, after in PATTERNS.items():
        _restoring(host, after, before)
    return f"cluster-restore.sh on {host.node.name} will run to completion."


def _restoring(host: Host, before: str, after: str) -> None:
    script = host.node.at(f"{places.BIN}/cluster-restore.sh")
    script.write_text(script.read_text().replace(before, after))


def _approved(document: Document) -> Document:
    verdict = {
        "type": "Approved",
        "status": "True",
        "reason": "KubectlApprove",
        "message": "This CSR was approved by kubectl certificate approve.",
        "lastUpdateTime": now(),
        "lastTransitionTime": now(),
    }
    return {**document, "status": {**document.get("status", {}), "conditions": [verdict]}}
