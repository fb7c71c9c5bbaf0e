"""Which Nodes and Machines a replacement deletes, and which it takes for the successor."""

import random

import pytest

from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.membership.members import Member
from etcdtui.openshift.machine_api import Machine, MachinePhase
from etcdtui.procedures.replace.decision import NO_MEMBER_ID
from etcdtui.procedures.replace.inventory import ControlPlane, take_inventory

NOW = 1e9
MEMBERS = (Member(1, "a"), Member(2, "b"))


def make_node(name, reason="", age=1e7):
    return NodeFacts(name, f"ip-{name}", not reason, reason, changed_at=NOW - age)


def make_machine(name, node="", phase=MachinePhase.RUNNING, age=1e7, **fields):
    return Machine(name, name, phase, node, created_at=NOW - age, **fields)


def make_plane(nodes=(), machines=(), members=MEMBERS):
    nodes = (make_node("a"), make_node("b"), *nodes)
    return ControlPlane(
        members, nodes, (make_machine("m-a", "a"), make_machine("m-b", "b"), *machines), 3, NOW
    )


@pytest.mark.parametrize("name", ["c", "m-c", "new"])
def test_lost_host_and_its_successor_are_paired_whichever_is_named(name):
    old, new = make_machine("m-c", "c"), make_machine("new", phase=MachinePhase.PROVISIONING, age=60)
    inventory = take_inventory(
        make_plane([make_node("c", "unreachable")], [old, new]), Member(NO_MEMBER_ID, name)
    )
    assert (inventory.name, inventory.old.machine, inventory.new.machine) == ("c", old, new)


@pytest.mark.parametrize(
    ("reason", "age", "is_old"),
    [("KubeletNotReady", 60, False), ("KubeletNotReady", 1e7, True), ("unreachable", 60, True)],
)
def test_unready_node_is_kept_only_if_it_is_new_and_its_kubelet_reports(reason, age, is_old):
    inventory = take_inventory(make_plane([make_node("c", reason, age)]), Member(NO_MEMBER_ID, "c"))
    assert (bool(inventory.old.node), bool(inventory.new.node)) == (is_old, not is_old)


@pytest.mark.parametrize(
    ("age", "is_leaving", "is_deleted"), [(3600, False, True), (1e7, True, True), (1e7, False, False)]
)
def test_lost_machine_without_a_member_is_deleted_only_if_it_holds_the_free_place(
    age, is_leaving, is_deleted
):
    old, lost = make_machine("m-c", "c", deleting=is_leaving), make_machine("m-d", "d", age=age)
    target = Member(3, "c")
    plane = make_plane([make_node("c"), make_node("d", "unreachable", age)], [old, lost], (*MEMBERS, target))
    inventory = take_inventory(plane, target, is_exchange=True)
    assert (inventory.old.machine, inventory.failed_machines) == (old, (lost,) * is_deleted)


def test_unlinked_machine_is_left_alone_if_it_may_be_that_of_a_member():
    unlinked = make_machine("m-b", phase=MachinePhase.FAILED)
    plane = ControlPlane(
        MEMBERS, [make_node("a"), make_node("b")], [make_machine("m-a", "a"), unlinked], 3, NOW
    )
    inventory = take_inventory(plane, Member(NO_MEMBER_ID, ""))
    assert unlinked in inventory.kept_machines and not inventory.failed_machines


def test_objects_of_other_members_and_the_successor_are_never_deleted():
    generator = random.Random(52)
    for _ in range(1000):
        nodes = [
            make_node(name, generator.choice(["", "unreachable"]))
            for name in generator.sample("cde", generator.randrange(4))
        ]
        machines = [
            make_machine(
                f"m{number}",
                generator.choice(["", *"abcde"]),
                generator.choice(list(MachinePhase)),
                deleting=generator.random() < 0.2,
            )
            for number in range(generator.randrange(5))
        ]
        target = Member(generator.choice([NO_MEMBER_ID, 3]), "c")
        inventory = take_inventory(
            make_plane(nodes, machines, (*MEMBERS, target) if target.id else MEMBERS), target
        )
        deleted = list(filter(None, (inventory.old.machine, *inventory.failed_machines)))
        ready_names = {node.name for node in nodes if node.ready} - {inventory.name}
        for machine in deleted:
            assert machine.node not in ("a", "b") and not (machine.node in ready_names and machine.is_usable)
        assert inventory.name not in ("a", "b") and inventory.old.name in ("", inventory.name)
        assert inventory.new.machine is None or (
            inventory.new.machine.is_usable and inventory.new.machine not in deleted
        )


@pytest.mark.parametrize(("age", "is_old"), [(1e7, True), (60, False)])
def test_unlinked_machine_with_the_name_of_a_dead_node_is_its_successor_only_if_it_is_new(age, is_old):
    machine = make_machine("m-c", phase=MachinePhase.PROVISIONED, age=age, names=("c",))
    inventory = take_inventory(
        make_plane([make_node("c", "unreachable")], [machine]), Member(NO_MEMBER_ID, "c")
    )
    assert (inventory.old if is_old else inventory.new).machine == machine


def test_ready_host_is_kept_despite_an_unrelated_failed_machine():
    machines = [make_machine("m-c", "c"), make_machine("other", phase=MachinePhase.FAILED, age=60)]
    assert take_inventory(make_plane([make_node("c")], machines), Member(NO_MEMBER_ID, "c")).keeps_host


def test_running_node_of_an_exchanged_member_is_no_successor_although_its_machine_has_failed():
    node, machine, target = make_node("c"), make_machine("m-c", "c", MachinePhase.FAILED), Member(3, "c")
    inventory = take_inventory(make_plane([node], [machine], (*MEMBERS, target)), target, is_exchange=True)
    assert (inventory.old.node, inventory.old.machine) == (node, machine)
    assert (inventory.new.name, inventory.unrelated) == ("", ())
