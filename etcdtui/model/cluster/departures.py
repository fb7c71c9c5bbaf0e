"""Finds control plane nodes that still respond, but are going down or soon will."""

import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step, make_wait
from etcdtui.model.cluster.operators.messages import shorten_message
from etcdtui.model.cluster.operators.node_faults import (
    UPDATE_LOG_COMMAND,
    explain_failed_update,
    explain_unready_node,
)
from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS, NodeFacts, NodeUpdate, PoolFacts
from etcdtui.text import sanitize

DELETION_OVERDUE_SECONDS = 2 * 3600.0  # its successor has to join first
UPDATE_OVERDUE_SECONDS = 3600.0  # a node takes 5 to 15 minutes, and its drain is given up after an hour


@dataclass(frozen=True, slots=True)
class Departure:
    """A node that is going down, with the reason and what to do about it."""

    node: str
    reason: str
    step: NextStep
    is_stuck: bool = False
    report: str = ""  # what the machine-config operator last said, as a sentence

    @property
    def ends_by_itself(self) -> bool:
        return self.step.kind is NextStepKind.WAIT


def find_departures(
    nodes: Iterable[NodeFacts], now: float = 0.0, pools: Sequence[PoolFacts] = ()
) -> tuple[Departure, ...]:
    """Return the nodes that are going down."""
    nodes = tuple(nodes)
    departures = (_find_departure(node, nodes, pools, now) for node in nodes)
    return tuple(departure for departure in departures if departure is not None)


def _find_departure(
    node: NodeFacts, nodes: Sequence[NodeFacts], pools: Sequence[PoolFacts], now: float
) -> Departure | None:
    """Return why the node is going down and what to do about it, or None if it is not going down."""
    name = sanitize(node.name, 100)
    if node.deleting and now - (node.changed_at or now) > DELETION_OVERDUE_SECONDS:
        step = make_manual_step(
            Advice(
                "To see what holds it up, run:", ShellCommand("oc describe machines -n openshift-machine-api")
            )
        )
        return Departure(node.name, f"The deletion of {name} is stuck.", step, is_stuck=True)
    if node.deleting:
        return Departure(node.name, f"{name} is being deleted.", make_wait(DELETION_OVERDUE_SECONDS))
    if node.update:
        return _describe_update(node, _find_update_progress_time(node, nodes, pools), pools, now)
    if node.cordoned:
        step = make_manual_step(
            Advice("Finish its maintenance, then run:", ShellCommand(f"oc adm uncordon {shlex.quote(name)}"))
        )
        return Departure(node.name, f"{name} is cordoned.", step)
    return None


def _describe_update(node: NodeFacts, since: float, pools: Sequence[PoolFacts], now: float) -> Departure:
    name = sanitize(node.name, 100)
    message = node.update_report or next((pool.report for pool in pools if pool.report), "")
    report = f"The machine-config operator reports: {shorten_message(message, 400)}." if message else ""

    def describe_stuck(advice: str, reason: str = f"The update of {name} is stuck.") -> Departure:
        return Departure(node.name, reason, make_manual_step(advice), is_stuck=True, report=report)

    if node.count_unready_seconds(now) > REBOOT_OVERDUE_SECONDS:
        fault = explain_unready_node(node)
        return describe_stuck(
            fault.step
            if fault
            else Advice("To see why, run:", ShellCommand(f"oc describe node {shlex.quote(name)}"))
        )
    if node.update is NodeUpdate.FAILED:
        if fault := explain_failed_update(node, message):
            return describe_stuck(fault.step, f"{name} could not be updated: {fault.cause}.")
        reason = f"{name} could not be updated and may be drained again."
        return describe_stuck("Fix the error that stops the update, which is then retried.", reason)
    if since and now - since > UPDATE_OVERDUE_SECONDS:
        return describe_stuck(Advice("To see why, run:", ShellCommand(UPDATE_LOG_COMMAND)))
    wait = make_wait(
        UPDATE_OVERDUE_SECONDS,
        "" if since else Advice("If it lasts longer, run:", ShellCommand(UPDATE_LOG_COMMAND)),
    )
    return Departure(
        node.name, f"{name} is being updated by the machine-config operator.", wait, report=report
    )


def _find_update_progress_time(
    node: NodeFacts, nodes: Sequence[NodeFacts], pools: Sequence[PoolFacts]
) -> float:
    """Return when the node's update last advanced, or 0 if nothing records that it has started.

    Its annotations have no time. Before it is cordoned, its turn came when the previous node was back.
    """
    pool_started_at = max((pool.updating_since for pool in pools), default=0.0)
    if node.cordoned_at:
        return max(node.cordoned_at, node.ready_changed_at, pool_started_at)
    return max(pool_started_at, *(other.ready_changed_at for other in nodes)) if pool_started_at else 0.0
