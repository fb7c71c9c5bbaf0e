"""The steps of one node's turn, which all plans of a maintenance share."""

from dataclasses import replace
from functools import partial

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    Goal,
    HostCommand,
    ManualCommand,
    ManualTask,
    Step,
    StepContext,
    cover_gate,
)
from etcdtui.procedures.maintenance.decision import MaintenanceDecision
from etcdtui.procedures.maintenance.node_turn import NodeTurn
from etcdtui.procedures.member import leadership
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.states import GateKind

REMINDER_INTERVAL = 600.0  # seconds between reminders while a step waits for the user
CAN_GO_DOWN = "member can go down"


def make_leadership_steps(turn: NodeTurn) -> tuple[Step, ...]:
    decision, move = turn.decision, turn.decision.move
    if move is None:
        return ()
    other_leads = leadership.check_other_member_leads(decision.member, decision.name)
    step = Step(
        key=turn.format_key("move"),
        title=f"Move leadership to {move.name}",
        explanation=f"If {decision.name} goes down as leader, writes wait for an election.",
        action=HostCommand(move.argv, explain=leadership.make_failure_explainer(move)),
        host=move.host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Move leadership to {move.name} first?",
            command=f"etcdctl move-leader {move.to:x}",
            action="Move",
        ),
        already_done=other_leads,
        goal=Goal(other_leads, needs_pod=False),
        changes=(leadership.make_leader_change(move, decision.name),),
    )
    return (cover_gate(step),)


def make_leadership_conditions(turn: NodeTurn) -> tuple[Condition, ...]:
    move = turn.decision.move
    return (leadership.make_new_leader_condition(move, turn.format_key("move")),) if move else ()


def make_manual_reboot_steps(turn: NodeTurn) -> tuple[Step, ...]:
    decision = turn.decision
    uncordon = (decision.make_oc_command(f"adm uncordon {decision.node}"),) if decision.node else ()

    def check_reboot_skipped(context: StepContext) -> CheckResult:
        is_skipped = context.get_fact(turn.format_key("down"), "skipped") is True
        return CheckResult(is_skipped, f"the reboot of {decision.name} was skipped.")

    return (
        Step(
            key=turn.format_key("down"),
            title=f"Reboot {decision.name}",
            explanation="Run the commands yourself, while etcdtui watches.",
            action=ManualTask(_list_reboot_commands(decision)),
            host=decision.host,
            already_done=turn.check_went_down,
            goal=Goal(turn.watch_for_reboot, REMINDER_INTERVAL, needs_pod=False),
        ),
        replace(
            make_return_step(turn, REMINDER_INTERVAL, is_attended=True),
            title=f"Bring {decision.name} back",
            action=ManualTask(uncordon),
            skip_if=check_reboot_skipped if turn.is_rolling else None,
            skippable=True,
        ),
    )


def make_return_step(turn: NodeTurn, timeout: float, *, is_attended: bool) -> Step:
    decision = turn.decision
    return Step(
        key=turn.format_key("back"),
        title=f"Wait for {decision.name} to return",
        explanation="Its etcd, pod and node must be ready. Leave every other member alone until then.",
        host=decision.host,
        goal=watch_pods(
            Goal(partial(turn.check_is_back, is_attended=is_attended), timeout),
            WatchedPods(lambda node: node in (decision.node, decision.host)),
        ),
        cancel_note=f"{decision.name} may still be down. Do not take another member down until it is back.",
        skippable=False,
    )


def _list_reboot_commands(decision: MaintenanceDecision) -> tuple[ManualCommand, ...]:
    node = decision.node
    reboot = ManualCommand("sudo systemctl reboot", decision.host)
    if not node:  # without an API, there is no node to drain
        return (reboot,)
    return (
        decision.make_oc_command(f"adm cordon {node}"),
        decision.make_oc_command(f"adm drain {node} --ignore-daemonsets --delete-emptydir-data"),
        reboot,
    )
