"""Steps that delete and create Machines."""

import shlex
from collections.abc import Iterator
from dataclasses import replace
from functools import partial

from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift import oc_command
from etcdtui.openshift.machine_api import MACHINES_PATH, NAMESPACE, build_machine_path, format_yaml
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    ApiWrites,
    Gate,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    Write,
    plan_deletion_by_uid,
)
from etcdtui.procedures.replace import lost_host, machine_checks
from etcdtui.procedures.replace.checks import do_nothing
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.steps.operator_steps import (
    fetch_uid,
    make_single_write,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and, sanitize

MACHINE_DELETION_TIMEOUT = 1800.0  # seconds, including the drain
USUAL_DELETION_SECONDS = 180.0
_HOST_GONE_KEY = "host gone"


def make_delete_machine_step(decision: ReplaceDecision) -> Step:
    """Build the step that deletes the old Machine, after the user has typed its name."""
    name, uid = decision.platform.machine, decision.platform.machine_uid
    what_follows = (
        "The control plane machine set creates a new one."
        if decision.platform.rebuild is MachineReplacement.MACHINE_SET
        else "A later step creates a new one."
    )
    if decision.platform.existing_host or decision.keeps_node_for_successor:
        what_follows = "Its successor already exists."
    elif not decision.needs_successor:
        what_follows = "The control plane is complete without it."

    check_deleted = machine_checks.check_deleted(decision)
    gate = Gate(
        GateKind.PHRASE,
        name,
        f"Delete the machine {name}? Its host and disk will be lost.",
        facts=(("Member", decision.name), ("Then", what_follows)),
        action="Delete",
    )
    relies_on_silence = decision.was_host_silent and decision.platform.keeps_guard
    return Step(
        key="machine old",
        title=f"Delete the machine {name}",
        explanation=f"{decision.name} ran on it. Its host and disk are deleted with it. {what_follows}",
        action=make_single_write(plan_deletion_by_uid(build_machine_path(name), uid), check_deleted),
        effects=Effect.DELETES_MACHINE,
        gate=gate,
        make_gate=partial(lost_host.name_unchecked_host, gate, decision) if relies_on_silence else None,
        already_done=check_deleted,
        cancel_note="A deletion that has started continues.",
        changes=(StepChange(f"the machine {name} is deleted, with its host and disk", "cannot be undone"),),
    )


def make_destroy_host_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps that delete the old Machine, and give it time to take its host and Node with it."""
    deletion = make_delete_machine_step(decision)
    waiting = Step(
        key=_HOST_GONE_KEY,
        title="Wait until the host is gone",
        explanation="If its Node went first, a host that is switched on would lift the quorum guard.",
        action=LocalWork(do_nothing),
        goal=Goal(_check_gone_or_stuck(decision), MACHINE_DELETION_TIMEOUT, needs_pod=False),
        changes=(),
    )
    return tuple(replace(step, phase=deletion.title) for step in (deletion, waiting))


@deferred
def _check_gone_or_stuck(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """A blocked drain or a zone that is down must not hold the new member up."""
    gone = machine_checks.check_gone(decision)(context)
    started_at = context.get_step_history(_HOST_GONE_KEY).reached_at or context.now()
    if gone.allowed or context.now() - started_at < USUAL_DELETION_SECONDS:
        return gone
    return CheckResult(True, f"Continuing, because the deletion is slow. {gone.reason}")


def make_delete_failed_machine_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    machines = decision.platform.failed_machines
    if not machines:
        return ()
    names = join_with_and(list(machines))

    def list_missing(context: StepContext) -> Iterator[Write]:
        for name, uid in machines.items():
            if fetch_uid(context.get_api_client(), build_machine_path(name)) == uid:
                yield plan_deletion_by_uid(build_machine_path(name), uid)

    gate = Gate(GateKind.CONFIRM, prompt=f"Delete the failed machine {names}?", action="Delete")
    if nodes := decision.platform.failed_nodes:
        gate = Gate(
            GateKind.PHRASE,
            next(iter(nodes)),
            f"{gate.prompt} Its host and disk will be lost.",
            facts=(("Node", f"{sanitize(join_with_and(list(nodes.values())))}, without a member"),),
            action="Delete",
        )
    step = Step(
        key="machine failed",
        title=f"Delete the failed machine {names}",
        explanation="It has no member, and keeps another machine from taking its place.",
        action=ApiWrites(
            list_missing,
            machine_checks.check_failed_machines_deleted(decision),
            ("oc", "delete", "machine", "-n", NAMESPACE, *machines),
            list_write_permissions("delete", *map(build_machine_path, machines)),
        ),
        effects=Effect.DELETES_FAILED_MACHINE,
        gate=gate,
        changes=(StepChange(f"the failed machine {names} is deleted", "cannot be undone"),),
    )
    return (step,)


def make_machine_gone_step(decision: ReplaceDecision) -> Step:
    return Step(
        key="machine gone",
        title="Wait for the old machine's deletion",
        explanation="The Machine API drains its node, and then deletes the host and the Node.",
        action=LocalWork(do_nothing),
        goal=Goal(
            machine_checks.check_gone(decision),
            MACHINE_DELETION_TIMEOUT,
            alternatives="A disruption budget or another cordoned control plane node can delay the drain.",
            needs_pod=False,
        ),
        changes=(),
    )


def make_create_machine_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    if not decision.platform.successor:
        return ()
    return _make_show_machine_step(decision), _make_create_machine_step(decision)


def _get_template_name(decision: ReplaceDecision) -> str:
    return decision.platform.template or decision.platform.machine


def _make_show_machine_step(decision: ReplaceDecision) -> Step:
    def print_manifest(context: StepContext, report: Reporter) -> CheckResult:
        for line in format_yaml(decision.platform.successor).splitlines():
            report.log(line)
        return CheckResult(True, "The output shows the new machine.")

    return Step(
        key="machine shown",
        title="Show the new machine",
        explanation=f"It is a copy of {_get_template_name(decision)} with a new name.",
        action=LocalWork(print_manifest),
        phase="Create the new machine",
        changes=(),
    )


def _make_create_machine_step(decision: ReplaceDecision) -> Step:
    """Build the step that creates the new Machine from the planned manifest, unless there is a new one."""
    body = decision.platform.successor
    name = str(body["metadata"]["name"])
    check_exists = machine_checks.check_replacement_exists(decision)
    gate = Gate(
        GateKind.CONFIRM,
        prompt=f"Create the machine {name}?",
        facts=(("Copy of", f"{_get_template_name(decision)} (press d to see it in full)"),),
        action="Create",
    )
    return Step(
        key="machine new",
        title=f"Create the machine {name}",
        explanation=f"It is a copy of {_get_template_name(decision)} with a new name.",
        action=make_single_write(Write("create", MACHINES_PATH, body), check_exists),
        effects=Effect.CREATES_MACHINE,
        phase="Create the new machine",
        gate=gate,
        already_done=check_exists,
        cancel_note="A machine that has been requested is still created.",
        changes=(
            StepChange(
                f"the machine {name} is created",
                shlex.join(oc_command.build_oc_command("delete", build_machine_path(name))),
            ),
        ),
    )
