"""A plan whose change has no condition is rejected, and no stored decision leads to such a plan."""

from dataclasses import replace
from itertools import product

import pytest

from etcdtui.model.membership.members import Member
from etcdtui.openshift.paths import Layout
from etcdtui.procedures import leftover_data
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    ApiWrites,
    HostCommand,
    HostJob,
    LocalWork,
    ManualTask,
    Procedure,
    Step,
)
from etcdtui.procedures.replace import replace_plan
from etcdtui.procedures.replace.bare_metal.decision import BareMetalDecision, NewHost, OldHost
from etcdtui.procedures.replace.decision import (
    NO_MEMBER_ID,
    MachineReplacement,
    PlannedCommand,
    PlatformDecision,
    ReplaceDecision,
    Replacement,
    ReplacementCase,
)

CHANGES = {
    "command": {"action": HostCommand(("true",))},
    "job": {"action": HostJob(("true",))},
    "work": {"action": LocalWork(print)},
    "writes": {"action": ApiWrites(print, print, (), ())},
    "manual": {"action": ManualTask(), "effects": Effect.POWERS_OFF_HOST},
}
FULL_PLATFORM = PlatformDecision(
    guard=True,
    secrets={"peer": "1"},
    machine="old",
    successor={"metadata": {"name": "new"}},
    node_uid="2",
    size=3,
    failed_machines={"failed": "3"},
    blocking_nodes={"lost": "4"},
)
HOSTS = BareMetalDecision(
    (OldHost("old", "5", "ipmi://a", is_erased_on_release=True), OldHost("try", "6", is_attempt=True)),
    NewHost("new", "new", "7", {"spec": {}}, "ipmi://b", secrets={"copy": "source"}),
    unused_secrets={"unused": "8"},
)
PLATFORMS = (
    PlatformDecision(),
    FULL_PLATFORM,
    replace(FULL_PLATFORM, needs_power_off=True, size=2),
    replace(FULL_PLATFORM, bare_metal=HOSTS),
    replace(FULL_PLATFORM, minimum_size=2, failed_machines={}),
)


@pytest.mark.parametrize("fields", CHANGES.values(), ids=CHANGES)
def test_plan_with_a_change_without_a_condition_is_rejected(fields):
    with pytest.raises(ValueError, match="without a condition"):
        Procedure("repair", "id", "prod", "Repair", None, (Step("change", "Change", "", **fields),))


def test_rejection_names_the_effects_of_the_step_and_the_file_of_the_conditions():
    step = Step("change", "Change", "", effects=Effect.STOPS_ETCD | Effect.MOVES_DATA)
    with pytest.raises(ValueError, match=r"procedures/replace/conditions\.py.*STOPS_ETCD\|MOVES_DATA"):
        Procedure("replace", "id", "prod", "Replace", None, (step,))


@pytest.mark.parametrize("case", ReplacementCase, ids=lambda case: case.name)
def test_replacement_is_rebuilt_whatever_its_decision_combines(case):
    members = tuple(Member(number, f"node{number}") for number in (1, 2, 3))
    targets = (members[2], Member(NO_MEMBER_ID, "node3"))
    for target, base, rebuild, operator in product(targets, PLATFORMS, MachineReplacement, (False, True)):
        if case is ReplacementCase.EXCHANGE and not base.machine:
            continue  # it needs the old Machine
        platform = replace(base, rebuild=rebuild, operator=operator)
        removal = PlannedCommand("node1", ("etcdctl",))
        decision = ReplaceDecision(1, target, members, case, "stamp", "node3", Layout(), removal, platform)
        assert replace_plan.build("id", "prod", Replacement((decision,))).steps


def test_move_of_leftovers_is_rebuilt_from_a_record_without_host_names():
    decision = leftover_data.LeftoversDecision((leftover_data.HostLeftovers("node1", Layout(), ("old",)),))
    plan = leftover_data.build("id", "prod", decision)
    assert [condition.check(None).allowed for condition in plan.list_conditions(plan.steps[0])] == [True]
