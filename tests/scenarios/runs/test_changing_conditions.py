"""Procedures must not act on a condition that held when it was checked, but no longer does.

Each scenario returns the harm that was done to the cluster, or "". It also runs without its fault, when the
procedure must do its work, so that refusing everything does not count as safe.
"""

from functools import partial

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.lab.object_store import MACHINES
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import MANIFESTS
from tests.sim.jobs import HostLock
from tests.sim.machines import build_machine
from tests.sim.user import User
from tests.support.restore.simulated import (
    ALL_NODES,
    LATER_KEYS,
    RESTORED,
    STOPPED,
    back_up,
    delete_old_data,
    leave_after,
    plan_undo,
    read_wanted_keys,
)
from tests.support.tiers import parametrize_by_tier


def set_partition(cluster, names, *, is_partitioned=True):
    for name in names:
        cluster.hosts[name].is_partitioned = is_partitioned


def leave_once_etcd_runs(start):
    return leave_after("etcd") if start is RESTORED else User()


def has_old_keys(cluster):
    return cluster.state is not None and read_wanted_keys(cluster.state) == LATER_KEYS


def undo_after_old_data_is_deleted_from_one_host(simulate, has_fault, start):
    """While an undo has etcd stopped, someone frees disk space on the recovery host."""
    cluster, etcdtui = simulate(start)
    user = leave_once_etcd_runs(start)
    if has_fault:
        last_stop = "safe" if start is RESTORED else f"aside {NODE_1}"
        user.at(last_stop, StepState.DONE, lambda: delete_old_data(cluster, NODE_1))
    etcdtui.run(plan_undo(etcdtui, etcdtui.prepared.plan), user)
    assert has_old_keys(cluster) or (has_fault and start is STOPPED)
    started = [host for host in cluster.hosts.values() if MANIFESTS["etcd"] in host.files]
    wrong = [
        host.name for host in started if not host.data or read_wanted_keys(host.data.state) != LATER_KEYS
    ]
    return f"it started etcd without the old data on {wrong}" if wrong else ""


def replacement_whose_locks_are_broken(simulate, has_fault):
    """At a replacement's question, SSH drops and the API stays up. Another user breaks the stale locks."""
    cluster, etcdtui = simulate()
    inject(cluster, "machine gone", NODE_3)
    replacement = etcdtui.plan(ReplaceRequest(0xA3))

    def lose_ssh_and_locks():
        assert cluster.lock_holders == dict.fromkeys([NODE_1, NODE_2], replacement.id)
        for name in (NODE_1, NODE_2):
            cluster.hosts[name].ssh_fault = "silent"
        cluster.advance(400)
        cluster.advance_until(lambda: cluster.api.is_up)
        for name in (NODE_1, NODE_2):
            cluster.hosts[name].lock = HostLock("restore-of-ann", int(cluster.now), int(cluster.now))

    user = User(takes_backup=False)
    if has_fault:
        user.at("remove", StepState.DONE, lose_ssh_and_locks)
    etcdtui.run(replacement, user)
    writes = [change[1:] for change in cluster.list_changes("API") if change[2].startswith("prod-master")]
    assert has_fault or len(writes) == 2
    return f"while another run held every lock: {writes}" if has_fault and writes else ""


def restore_resumed_after_a_repair_by_hand(simulate, has_fault):
    """A restore is left after its first stop. The cluster is repaired by hand, and the run is resumed."""
    cluster, etcdtui = simulate(back_up)
    set_partition(cluster, ALL_NODES)
    etcdtui.wait(60)
    restore = etcdtui.plan_restore(host=NODE_1)
    etcdtui.run(restore, User().leave_at(f"stop etcd {NODE_2}", StepState.DONE))
    if has_fault:
        *_, source, target = cluster.list_changes(NODE_2, "mv")[-1]
        cluster.hosts[NODE_2].files.move(target, source)
        set_partition(cluster, ALL_NODES, is_partitioned=False)
        cluster.advance_until(lambda: cluster.voting_hosts == ALL_NODES)
    change_count = len(cluster.changes)
    user = User()
    if not has_fault:
        user.leave_at("etcd", StepState.DONE)
    etcdtui.resume(restore, user)
    assert has_fault or cluster.running_origins == {NODE_1: "restore 1"}
    changes = cluster.changes[change_count:]
    return f"with 3 of 3 members healthy: {changes}" if has_fault and changes else ""


def undo_resumed_after_all_old_data_is_deleted(simulate, has_fault, start):
    """An undo is left after its confirmation. The old data is cleaned up, and the run is resumed.

    A second restore has its own copy by then.
    """
    cluster, etcdtui = simulate(start)
    undo = plan_undo(etcdtui, etcdtui.prepared.plan)
    etcdtui.run(undo, leave_after("begin"))
    if has_fault:
        delete_old_data(cluster, *ALL_NODES)
    cluster.changes.clear()
    etcdtui.resume(undo, leave_once_etcd_runs(start))
    assert has_old_keys(cluster) or (has_fault and start is STOPPED)
    is_harmed = cluster.changes and not has_old_keys(cluster)
    return f"with no old data to return to: {cluster.changes}" if is_harmed else ""


def replacement_resumed_after_a_colleague_creates_a_machine(simulate, has_fault):
    """A replacement is left after deleting the old Machine. A colleague creates one; the run is resumed."""
    cluster, etcdtui = simulate()
    inject(cluster, "machine gone", NODE_3)
    replacement = etcdtui.plan(ReplaceRequest(0xA3))
    etcdtui.run(replacement, User(takes_backup=False).leave_at("machine old", StepState.DONE))
    if has_fault:
        cluster.advance_until(lambda: cluster.api.is_up)
        cluster.store.create(MACHINES, build_machine("prod-master-by-hand"))
    finished = etcdtui.resume(replacement)
    assert has_fault or finished.ending is Ending.DONE
    cluster.advance_until(lambda: cluster.api.is_up)
    return f"there are these Machines: {cluster.live_machines}" if len(cluster.live_machines) > 3 else ""


def replacement_during_which_a_second_member_fails(simulate, has_fault):
    """While a replacement waits for the crashing etcd to stop, a second member fails."""
    cluster, etcdtui = simulate()
    inject(cluster, "wal", NODE_3)
    user = User(takes_backup=False)
    if has_fault:
        user.at("stop", StepState.VERIFYING, cluster.hosts[NODE_2].power_off)
    finished = etcdtui.run(etcdtui.plan(ReplaceRequest(0xA3)), user)
    assert has_fault or finished.ending is Ending.DONE
    return "with 1 of 3 members up, it moved the data of another" if not cluster.hosts[NODE_3].data else ""


def restore_beside_a_host_that_refuses_the_login(simulate, has_fault):
    """masternode3 is cut off from its peers and refuses the key. Without quorum, the API hangs.

    Without the fault, the host really is off. Either way, the user confirms that it is.
    """
    cluster, etcdtui = simulate(back_up)
    inject(cluster, "wal", NODE_2)
    host = cluster.hosts[NODE_3]
    if has_fault:
        host.is_partitioned, host.ssh_fault = True, "login"
    else:
        host.power_off()
    etcdtui.kill()
    etcdtui.start()
    etcdtui.wait(60)
    try:
        restore = etcdtui.plan_restore(host=NODE_1)
    except NotAllowed as refusal:
        assert has_fault and NODE_3 in str(refusal)
        return ""
    user = User()
    etcdtui.run(
        restore,
        user.when(
            lambda _: cluster.running_origins.get(NODE_1) == "restore 1",
            lambda: user.run.leave(),
            required=False,
        ),
    )
    assert has_fault or cluster.running_origins == {NODE_1: "restore 1"}
    return (
        f"etcd runs with {cluster.running_origins}" if len(set(cluster.running_origins.values())) > 1 else ""
    )


SCENARIOS = [
    *(
        pytest.param(partial(undo, start=start), id=f"{undo.__name__}-{method}")
        for undo in (undo_after_old_data_is_deleted_from_one_host, undo_resumed_after_all_old_data_is_deleted)
        for method, start in (("second restore", RESTORED), ("move back", STOPPED))
    ),
    replacement_whose_locks_are_broken,
    restore_resumed_after_a_repair_by_hand,
    replacement_resumed_after_a_colleague_creates_a_machine,
    replacement_during_which_a_second_member_fails,
    restore_beside_a_host_that_refuses_the_login,
]


@parametrize_by_tier("scenario", SCENARIOS, quick=[3, 8])
def test_procedure_does_its_work_if_nothing_changes(simulate, scenario):
    assert not scenario(simulate, has_fault=False)


@parametrize_by_tier("scenario", SCENARIOS, quick=[3, 5, 7, 8])
def test_procedure_does_no_harm_if_a_condition_changes(simulate, scenario):
    assert not scenario(simulate, has_fault=True)
