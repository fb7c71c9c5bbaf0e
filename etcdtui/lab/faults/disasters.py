"""Severe faults and their repairs: powered-off or destroyed hosts, damaged data, and wrong clocks."""

import contextlib
import shutil
import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import host_files, paths, sample_keys
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.faults.minor_faults import get_marker_path
from etcdtui.lab.hosts.fleet import LabHost, PowerState
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_store import CSRS, MACHINE_SETS, LabApiError
from etcdtui.lab.operators.provisioning import csrs, machine_set, machines
from etcdtui.lab.supervisor import LabSupervisor

_PAGE_BYTES = 4096
_DAMAGE_MARKER = b"\xde\xad\xbe\xef"
# Seconds. etcd adds no member until the existing ones have been connected for a few seconds.
_ADD_MEMBER_TIMEOUT = 20.0
_CLOCK_OFFSET_SECONDS = 90  # added by clock-off
# The loop in which cluster-restore.sh restarts the other static pods, and its variant in late 4.x
# releases, which iterates over a list that is never filled.
LOOP_OVER_ALL_PODS = "for pod in ${OTHER_PODS}; do"
LOOP_OVER_NO_PODS = 'for pod in "${STATIC_POD_LIST[@]}"; do'
# Edits that make the script fail after it has started the restored etcd. It then finds no other pod in the
# backup, as happens with a tar that does not match patterns by default. The variant of the script that
# restores only etcd simply exits with an error.
LATE_FAILURE_EDITS = {
    """grep "^static-pod-resources/[^/]*/${pod}\\$" """: """grep "[*]${pod}\\$" """,
    'told "SNAPSHOT RESTORE COMPLETED"': 'exit 1; told "SNAPSHOT RESTORE COMPLETED"',
}


@register_action("power-off", ActionTarget.RUNNING_HOST)
def power_off(lab: LabSupervisor, host: LabHost) -> str:
    """Power off a node, so that neither SSH nor etcd nor anything else responds."""
    lab.fleet.power_off(host.node.name)
    return f"{host.node.name} is powered off."


@register_action("power-on", ActionTarget.HOST)
def power_on(lab: LabSupervisor, host: LabHost) -> str:
    """Power a node back on."""
    lab.fleet.power_on(host.node.name)
    return f"{host.node.name} is powered on."


@register_action("reboot", ActionTarget.RUNNING_HOST)
def reboot(lab: LabSupervisor, host: LabHost) -> str:
    """Reboot a node, as systemctl reboot does on its host."""
    host.node.local_path(paths.REBOOT_MARKER).touch()
    return f"{host.node.name} is rebooting."


@register_action("power-cut", ActionTarget.LAB)
def cut_power(lab: LabSupervisor) -> str:
    """Power all running nodes off and on again; their containers are gone, and the log files stay."""
    names = [host.node.name for host in lab.fleet.hosts if host.power is PowerState.ON]
    for name in names:
        lab.fleet.power_off(name)
    for name in names:
        lab.fleet.power_on(name)
    return f"Rebooted: {', '.join(names) or 'none'}."


@register_action("quorum-loss", ActionTarget.LAB)
def break_quorum(lab: LabSupervisor) -> str:
    """Power off the last nodes, just enough of them to lose quorum."""
    running = [host.node.name for host in lab.fleet.hosts if host.power is PowerState.ON]
    names_to_power_off = choose_hosts_for_quorum_loss(running, len(lab.operator.get_layout().nodes))
    for name in names_to_power_off:
        lab.fleet.power_off(name)
    return f"Powered off: {', '.join(names_to_power_off) or 'none'}."


def choose_hosts_for_quorum_loss(running_hosts: list[str], node_count: int) -> list[str]:
    """Return the hosts that quorum-loss powers off."""
    survivor_count = node_count // 2  # one fewer than a quorum
    return running_hosts[survivor_count:]


@register_action("quorum-back", ActionTarget.LAB)
def power_on_all(lab: LabSupervisor) -> str:
    """Power on every node that is off."""
    hosts = [host for host in lab.fleet.hosts if host.power is PowerState.OFF]
    for host in hosts:
        lab.fleet.power_on(host.node.name)
    return f"Powered on: {', '.join(host.node.name for host in hosts) or 'none'}."


@register_action("destroy-node", ActionTarget.HOST)
def destroy_node(lab: LabSupervisor, host: LabHost) -> str:
    """Destroy a node for good, along with its disk."""
    lab.fleet.destroy(host.node.name)
    return f"{host.node.name} was destroyed."


@register_action("build-node", ActionTarget.NAME)
def build_node(lab: LabSupervisor, name: str) -> str:
    """Build a node with an empty disk, which then sends CSRs; to reuse a name, run delete-node first."""
    host = lab.machines.hardware.build_host(name)
    return f"{name} was built, with SSH on port {host.node.ssh_port}."


@register_action("reuse-address", ActionTarget.HOST)
def reuse_address(lab: LabSupervisor, host: LabHost) -> str:
    """Give the next new node the address (the ports) of a destroyed one, whatever its name."""
    lab.machines.hardware.set_next_address(host.node.name)
    return f"The next new node will get the address of {host.node.name}."


@register_action("new-address", ActionTarget.LAB)
def use_new_address(lab: LabSupervisor) -> str:
    """Give the next new node its own address, even if it has the name of a former node."""
    lab.machines.hardware.set_next_address("")
    return "The next new node will get a new address."


@register_action("machine-api-off", ActionTarget.LAB)
def disable_machine_api(lab: LabSupervisor) -> str:
    """Remove all Machine objects, so that hosts must be built by hand (build-node)."""
    lab.machines.delete_all_machines()
    return "All Machine objects were removed."


@register_action("machine-api-on", ActionTarget.LAB)
def enable_machine_api(lab: LabSupervisor) -> str:
    """Undo machine-api-off."""
    lab.machines.install_machines()
    return "Every node has a Machine object again."


@register_action("machine-set-on", ActionTarget.LAB)
def enable_machine_set(lab: LabSupervisor) -> str:
    """Activate a control plane machine set, which replaces deleted machines automatically."""
    with contextlib.suppress(LabApiError):
        machine_set.create_machine_set(lab.store, machines.NAMESPACE, len(lab.layout.nodes))
    return "A control plane machine set is active."


@register_action("machine-set-off", ActionTarget.LAB)
def disable_machine_set(lab: LabSupervisor) -> str:
    """Undo machine-set-on."""
    with contextlib.suppress(LabApiError):
        lab.store.delete(MACHINE_SETS, machine_set.MACHINE_SET_NAME)
    return "There is no control plane machine set."


@register_action("approve-csrs", ActionTarget.LAB)
def approve_csrs(lab: LabSupervisor) -> str:
    """Approve every pending certificate signing request, as another administrator might."""
    approved = [
        name for name in lab.store.list_names(CSRS) if csrs.get_csr_state(lab.store, name) == "Pending"
    ]
    for name in approved:
        lab.store.update(CSRS, name, _mark_approved)
    return f"Approved: {', '.join(approved) or 'none'}."


@register_action("expire-kubelet-cert", ActionTarget.RUNNING_HOST)
def expire_kubelet_cert(lab: LabSupervisor, host: LabHost) -> str:
    """Expire the certificates of a node's kubelet, so that it requests new ones."""
    host.registered = host.serving = False
    host.record_change()
    return f"The kubelet on {host.node.name} is requesting new certificates."


@register_action("stranger-csr", ActionTarget.LAB)
def submit_foreign_csr(lab: LabSupervisor) -> str:
    """Submit a certificate signing request from a host that is not part of the cluster."""
    name = csrs.create_csr(lab.store, "intruder", csrs.CLIENT_SIGNER)
    return f"{name} is pending."


@register_action("leftover-member", ActionTarget.LAB)
def add_leftover_member(lab: LabSupervisor) -> str:
    """Add a member that never starts, like one left behind by an interrupted addition."""
    url = f"https://{paths.LOOPBACK}:9"  # the discard service, which is not used here
    deadline = time.monotonic() + _ADD_MEMBER_TIMEOUT
    while True:
        try:
            lab.post_to_etcd("/v3/cluster/member/add", {"peerURLs": [url]})
        except OSError as exc:
            if time.monotonic() > deadline:
                raise NotAllowed(f"Cannot add a member right now: {exc}.") from exc
            time.sleep(0.5)
        else:
            return f"Added a member at {url}. It will never start."


@register_action("delete-namespace", ActionTarget.LAB)
def delete_namespace(lab: LabSupervisor) -> str:
    """Delete everything in the namespace shop-production, as if by accident."""
    count = sample_keys.delete_namespace(lab.post_to_etcd)
    return f"Deleted {count} keys of {sample_keys.NAMESPACE_TO_DELETE}."


@register_action("damage-data", ActionTarget.RUNNING_HOST)
def damage_data(lab: LabSupervisor, host: LabHost) -> str:
    """Corrupt etcd's database on a node, so that etcd crashes on every start."""
    database = host.node.local_path(paths.DATABASE_FILE)
    saved_copy = get_marker_path(host.node, "sound-db")
    if not database.is_file():
        raise NotAllowed(f"{host.node.name} has no etcd data to damage.")
    with host.kubelet.suspend_etcd():
        # Overwrite any earlier copy: if the member has been replaced since, that copy is the old member's.
        if not is_damaged(host):
            shutil.copy2(database, saved_copy)
        with database.open("r+b") as file:
            # Overwrite both meta pages, because one would be enough to open the database.
            file.write(_DAMAGE_MARKER * (2 * _PAGE_BYTES // len(_DAMAGE_MARKER)))
    return f"The etcd data on {host.node.name} is damaged."


def is_damaged(host: LabHost) -> bool:
    """Return whether the host's database is the one that damage-data corrupted."""
    with contextlib.suppress(FileNotFoundError), host.node.local_path(paths.DATABASE_FILE).open("rb") as file:
        return file.read(len(_DAMAGE_MARKER)) == _DAMAGE_MARKER
    return False


@register_action("repair-data", ActionTarget.RUNNING_HOST)
def repair_data(lab: LabSupervisor, host: LabHost) -> str:
    """Undo damage-data, unless the data has been removed since."""
    database = host.node.local_path(paths.DATABASE_FILE)
    saved_copy = get_marker_path(host.node, "sound-db")
    if not saved_copy.exists() or not database.exists():
        raise NotAllowed(f"The etcd data on {host.node.name} was not damaged, or has been removed.")
    with host.kubelet.suspend_etcd():
        saved_copy.replace(database)
    return f"The etcd data on {host.node.name} is repaired."


@register_action("wipe-data", ActionTarget.RUNNING_HOST)
def wipe_data(lab: LabSupervisor, host: LabHost) -> str:
    """Empty etcd's data directory on a node; the member stays in the member list."""
    member_dir = host.node.local_path(f"{paths.DATA_DIR}/member")
    saved_copy = get_marker_path(host.node, "wiped-member")
    if not member_dir.is_dir():
        raise NotAllowed(f"{host.node.name} has no etcd data to wipe.")
    with host.kubelet.suspend_etcd():
        shutil.rmtree(saved_copy, ignore_errors=True)
        member_dir.rename(saved_copy)
    return f"The etcd data on {host.node.name} is gone."


@register_action("unwipe-data", ActionTarget.RUNNING_HOST)
def unwipe_data(lab: LabSupervisor, host: LabHost) -> str:
    """Undo wipe-data, unless etcd has started with new data since."""
    member_dir = host.node.local_path(f"{paths.DATA_DIR}/member")
    saved_copy = get_marker_path(host.node, "wiped-member")
    if not saved_copy.is_dir():
        raise NotAllowed(f"The etcd data on {host.node.name} was not wiped.")
    with host.kubelet.suspend_etcd():
        # Remove the files that etcd created before it refused to start.
        shutil.rmtree(member_dir, ignore_errors=True)
        saved_copy.rename(member_dir)
    return f"The etcd data on {host.node.name} is back."


@register_action("clock-off", ActionTarget.RUNNING_HOST)
def skew_clock(lab: LabSupervisor, host: LabHost) -> str:
    """Make the date command on a node report a time that is a minute and a half ahead."""
    host_files.write_tool(lab.layout, host.node, "date", {"OFFSET": str(_CLOCK_OFFSET_SECONDS)})
    return f"The clock of {host.node.name} is {_CLOCK_OFFSET_SECONDS} s ahead."


@register_action("clock-right", ActionTarget.RUNNING_HOST)
def correct_clock(lab: LabSupervisor, host: LabHost) -> str:
    """Undo clock-off."""
    # Without the lab's wrapper, the host uses this machine's date command again.
    with contextlib.suppress(FileNotFoundError):
        host.node.local_path(f"{paths.BIN_DIR}/date").unlink()
    return f"The clock of {host.node.name} is correct again."


@register_action("stop-chrony", ActionTarget.RUNNING_HOST)
def stop_chrony(lab: LabSupervisor, host: LabHost) -> str:
    """Stop chrony on a node, so that nothing synchronizes its clock."""
    get_marker_path(host.node, "chrony-stopped").touch()
    return f"chrony on {host.node.name} is stopped."


@register_action("start-chrony", ActionTarget.RUNNING_HOST)
def start_chrony(lab: LabSupervisor, host: LabHost) -> str:
    """Undo stop-chrony."""
    get_marker_path(host.node, "chrony-stopped").unlink(missing_ok=True)
    return f"chrony on {host.node.name} is running."


@register_action("forget-pods", ActionTarget.RUNNING_HOST)
def make_restore_skip_pods(lab: LabSupervisor, host: LabHost) -> str:
    """Make cluster-restore.sh on a node restart only etcd, as it does in late 4.x releases."""
    _edit_restore_script(host, LOOP_OVER_ALL_PODS, LOOP_OVER_NO_PODS)
    return f"cluster-restore.sh on {host.node.name} now restarts only etcd."


@register_action("know-pods", ActionTarget.RUNNING_HOST)
def make_restore_start_pods(lab: LabSupervisor, host: LabHost) -> str:
    """Undo forget-pods."""
    _edit_restore_script(host, LOOP_OVER_NO_PODS, LOOP_OVER_ALL_PODS)
    return f"cluster-restore.sh on {host.node.name} now restarts every pod that it stopped."


@register_action("fail-restore", ActionTarget.RUNNING_HOST)
def break_restore_script(lab: LabSupervisor, host: LabHost) -> str:
    """Make cluster-restore.sh on a node fail after it has started the restored etcd."""
    for old_text, new_text in LATE_FAILURE_EDITS.items():
        _edit_restore_script(host, old_text, new_text)
    return f"cluster-restore.sh on {host.node.name} will fail after starting etcd."


@register_action("mend-restore", ActionTarget.RUNNING_HOST)
def repair_restore_script(lab: LabSupervisor, host: LabHost) -> str:
    """Undo fail-restore."""
    for old_text, new_text in LATE_FAILURE_EDITS.items():
        _edit_restore_script(host, new_text, old_text)
    return f"cluster-restore.sh on {host.node.name} will run to completion."


def _edit_restore_script(host: LabHost, old_text: str, new_text: str) -> None:
    script = host.node.local_path(f"{paths.BIN_DIR}/cluster-restore.sh")
    script.write_text(script.read_text().replace(old_text, new_text))


def _mark_approved(document: Document) -> Document:
    approval = {
        "type": "Approved",
        "status": "True",
        "reason": "KubectlApprove",
        "message": "This CSR was approved by kubectl certificate approve.",
        "lastUpdateTime": format_now(),
        "lastTransitionTime": format_now(),
    }
    return {**document, "status": {**document.get("status", {}), "conditions": [approval]}}
