"""Replacements and exchanges whose steps were taken out of order, or went wrong."""

from etcdtui.lab.object_store import MACHINES
from tests.search.advice.documented import (
    NEW_MACHINE,
    OLD_HOST,
    OLD_MACHINE,
    delete_old_host,
    delete_old_machine,
    delete_old_node,
    list_successor_steps,
    lose_host,
    remove_old_member,
    wait_for_fourth_voter,
)
from tests.sim.faults import start_rollout
from tests.sim.machines import build_machine


def list_half_done_states(platform):
    """Return the steps that lead to each state."""
    removal = [lose_host, remove_old_member]
    successor = list(list_successor_steps(platform, 4).values())
    states = {"listed-node-deleted": [lose_host, delete_old_node]}
    if platform != "set":
        states |= {
            "listed-with-successor": [lose_host, *successor],
            "removed-with-successor": [*removal, *successor],
            "four-voters-one-lost": [*successor, wait_for_fourth_voter, lose_host],
            "dead-node-left-over": [*successor, wait_for_fourth_voter, *removal],
        }
    if platform != "none":
        states |= {
            "listed-machine-deleting": [lose_host, _start_stuck_rollout, delete_old_machine],
            "listed-machine-gone": [lose_host, _force_machine_deletion],
            "healthy-machine-deleting": [delete_old_machine],
        }
    if platform in ("none", "agent"):
        states["rebuilt-under-old-node"] = [*removal, lambda cluster: cluster.build_host(3)]
    if platform == "api":
        states |= {
            "failed-machine-left-over": [_create_failed_machine],
            "healthy-with-failed-successor": [delete_old_machine, _create_failed_machine],
            "removed-with-failed-successor": [*removal, delete_old_machine, _create_failed_machine],
        }
    if platform == "metal":
        *namesake, _approval = list_successor_steps(platform, 3).values()
        states |= {
            "listed-host-deleted": [lose_host, delete_old_host],
            "dead-bmc-host-deleting": [_break_bmc, *removal, delete_old_host],
            "dead-bmc-machine-deleting": [_break_bmc, *removal, delete_old_machine],
            "two-machines-for-one-node": [*removal, delete_old_host, *namesake],
        }
    return states


def _start_stuck_rollout(cluster):
    """It keeps the operator from removing the member."""
    cluster.set_quorum_guard(off=True)
    start_rollout(cluster)


def _force_machine_deletion(cluster):
    """Without its finalizer, it leaves the Node behind."""
    cluster.store.delete(MACHINES, OLD_MACHINE)


def _create_failed_machine(cluster):
    """A copy that keeps the provider ID fails before it has any address."""
    machine = build_machine(NEW_MACHINE)
    machine["spec"]["providerID"] = "aws:///zone/i-3"
    cluster.create_object(MACHINES, machine)


def _break_bmc(cluster):
    cluster.metal.servers[OLD_HOST].is_bmc_dead = True
