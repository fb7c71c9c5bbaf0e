"""Shows the etcd pods of the members that have yet to join, and notices when one keeps exiting."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.api_objects import NAMESPACE
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, Goal, StepContext
from etcdtui.text import format_count

# A joining etcd also exits if the operator takes more than about two minutes to add it.
CRASH_LOOP_EXITS = 3


def watch_joining_pods(is_joining: Callable[[str], bool], goal: Goal) -> Goal:
    """Return ``goal``, extended to describe the pods that are not ready and to report crash loops.

    ``is_joining`` selects the nodes by name.
    """
    first_exit_counts: dict[str, int] = {}

    def check(context: StepContext) -> CheckResult:
        result = goal.check(context)
        if result.allowed:
            return result
        messages, crashing_nodes = [], []
        for pod in _list_unready_pods(is_joining, context.view()):
            messages.append(_describe_pod(pod))
            # A status that has not changed during the wait may be that of a backup or an earlier pod.
            has_exited_again = first_exit_counts.setdefault(pod.node, pod.etcd_exits) != pod.etcd_exits
            if has_exited_again and pod.etcd_exits >= CRASH_LOOP_EXITS:
                crashing_nodes.append(pod.node)
                messages.append(
                    Advice(
                        "Read its log:", ShellCommand(f"oc logs -n {NAMESPACE} {pod.name} -c etcd --previous")
                    )
                )
        ordered = (*messages, result.reason) if crashing_nodes else (result.reason, *messages)
        return CheckResult(False, Advice(*ordered), {OBSTACLES_FACT: crashing_nodes})

    return replace(goal, check=check)


def _list_unready_pods(is_joining: Callable[[str], bool], view: ClusterView) -> list[PodFacts]:
    pods = get_seen(view.platform.pods, ())
    return [pod for pod in pods if is_joining(pod.node) and pod.ready < pod.containers]


def _describe_pod(pod: PodFacts) -> str:
    waiting = f" ({pod.waiting})" if pod.waiting else ""
    state = f"Pod {pod.name} has {pod.ready} of {pod.containers} containers ready{waiting}."
    if not pod.etcd_exits:
        return state
    last_error = f", last with: {pod.etcd_error.rstrip('.')}" if pod.etcd_error else ""
    return f"{state} Its etcd has exited {format_count(pod.etcd_exits, 'time')}{last_error}."
