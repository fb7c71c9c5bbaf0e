"""Stops and starts static pods after their manifests were moved, for restores, undos and repairs.

A kubelet that has not reached the API since its start stops no pod, and starts no other pod of that name. So
containers are stopped through the runtime, and such a kubelet is restarted, which does not affect running
containers. Any other kubelet is quicker without a restart.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import starmap
from typing import Final

from etcdtui.advice_text import Advice, ShellCommand, attach_command
from etcdtui.errors import TimedOut, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.host.static_pod_state import (
    MAX_GRACE_SECONDS,
    HostPods,
    StaticContainer,
    build_registration_command,
    build_start_kubelet_command,
    build_state_command,
    build_stop_command,
    parse_host_pods,
)
from etcdtui.openshift.paths import Layout
from etcdtui.parallel import Failure, Value, call_for_each
from etcdtui.procedures.container_runtime import LATE_RUNTIME_ADVICE
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import ClusterAccess, Reporter, StepContext, pass_with_warnings
from etcdtui.procedures.host_query import query_host_state
from etcdtui.remote.runner import CommandResult
from etcdtui.text import format_count, join_with_and, sanitize

QUERY_TIMEOUT = 30.0
KUBELET_RESTART_TIMEOUT = 120.0
# A new kubelet starts its pods after about 22 s without an API, and after 120 s if an API server hangs.
# An older one then needs 34 s for each request, so an earlier restart would only delay it.
KUBELET_START_SECONDS = 135.0
MAX_STOP_ROUNDS = 3  # the kubelet may have been starting a container as its manifest was moved
CONTAINER_START_SECONDS = 5.0
POLL_INTERVAL = 1.0
MANUAL_STOP_ARGV: Final = ("sudo", "crictl", "stop", "--timeout=GRACE_PERIOD", "CONTAINER_ID")
NOT_RESTARTED_FACT: Final = "found_started"
_HOSTS_FACT: Final = "kubelet_hosts"


@dataclass(frozen=True, slots=True)
class PodTarget:
    host: str
    layout: Layout
    pods: tuple[str, ...] = ("etcd",)


def read_pods(context: ClusterAccess, target: PodTarget) -> HostPods:
    """Raises Unreachable and its subclasses, also if the container runtime does not answer."""
    lines = query_host_state(
        context, target.host, build_state_command(target.layout, target.pods), timeout=QUERY_TIMEOUT
    )
    sections = group_by_keyword(lines or ())
    if "late-runtime" in sections:
        raise TimedOut(
            f"The container runtime on {target.host} has not answered in time.", LATE_RUNTIME_ADVICE
        )
    state = parse_host_pods(sections)
    if state is None:
        raise Unreachable(
            f"The containers on {target.host} could not be listed.",
            Advice("Check there that CRI-O is running:", ShellCommand("sudo systemctl status crio")),
        )
    return state


@deferred_work
def stop_pods(context: StepContext, report: Reporter, targets: Sequence[PodTarget]) -> CheckResult:
    """Stop the containers that have outlived their manifest, on all hosts at the same time.

    If the kubelet is stopping one too, the runtime sends it no second signal.
    """
    outdated = _find_outdated_containers(context, targets)
    results: dict[PodTarget, CommandResult] = {}
    for _ in range(MAX_STOP_ROUNDS):
        if not outdated:
            break
        report.check_before_change()
        graces = [container.grace_seconds for containers in outdated.values() for container in containers]
        count = format_count(len(graces), "container")
        report.log(f"Stopping {count} on {_format_hosts(outdated)}, which takes up to {max(graces)} s")
        commands = {
            target: build_stop_command(target.layout, containers) for target, containers in outdated.items()
        }
        results = _run_commands(context, commands, MAX_GRACE_SECONDS + QUERY_TIMEOUT)
        outdated = _find_outdated_containers(context, outdated)
    for target, containers in outdated.items():
        error = f": {sanitize(results[target].reason, 200)}" if results[target].stderr else ""
        return CheckResult(
            False,
            f"{_format_names(containers)} could not be stopped on {target.host}{error}. "
            "Try again. If that does not help, reboot the host first.",
        )
    return CheckResult(True, f"The pods have stopped on {_format_hosts(targets)}.")


@deferred_work
def start_pods(
    context: StepContext,
    report: Reporter,
    targets: Sequence[PodTarget],
    restart_after_seconds: float = KUBELET_START_SECONDS,
) -> CheckResult:
    """Restart each kubelet that is not starting its pods. The caller then waits until they work."""
    started_at, restarted_at = context.runtime.monotonic(), dict[PodTarget, float]()
    waiting = _find_unstarted(context, targets)
    is_registered = _call_for_targets(context, partial(_is_kubelet_registered, context), waiting)

    def needs_restart(target: PodTarget, state: HostPods) -> bool:
        # A restart would make a new one begin again. An interrupted attempt or a reboot may have started it.
        if target in restarted_at or state.has_new_kubelet(target.pods, KUBELET_START_SECONDS):
            return False
        is_overdue = context.runtime.monotonic() - started_at > restart_after_seconds
        return is_overdue or state.is_kubelet_stopped or not is_registered.get(target)

    def is_given_up(target: PodTarget) -> bool:
        since = restarted_at.get(target, started_at + KUBELET_START_SECONDS)  # it may keep restarting itself
        return context.runtime.monotonic() - since > KUBELET_START_SECONDS

    if waiting:
        report.log(f"Waiting for the kubelet on {_format_hosts(waiting)} to start the pods")
    while not all(map(is_given_up, waiting)):
        if any(starmap(needs_restart, waiting.items())) or report.cancelled.wait(POLL_INTERVAL):
            report.check_before_change()
            waiting = _find_unstarted(context, waiting)  # the checks may have taken long
            if due := [target for target, state in waiting.items() if needs_restart(target, state)]:
                result = start_kubelets(context, due, running=True)
                if not result.allowed:
                    return result
                report.log(Advice(result.reason, "It first tries to reach the API, for 20 s to 2 min."))
                restarted_at |= dict.fromkeys(due, context.runtime.monotonic())
        waiting = _find_unstarted(context, waiting)
    hosts = _format_hosts(restarted_at or targets)
    result = pass_with_warnings(
        f"The kubelet on {hosts} was {'restarted' if restarted_at else 'not restarted'}.",
        f"The pods have not started on {_format_hosts(waiting)} yet." if waiting else "",
    )
    facts = {**result.facts, **_make_host_facts(restarted_at), NOT_RESTARTED_FACT: not restarted_at}
    return replace(result, facts=facts)


@deferred_work
def replace_pods(context: StepContext, report: Reporter, targets: Sequence[PodTarget]) -> CheckResult:
    """Stop what is left of the former pods first, because their sidecars hold ports."""
    result = stop_pods(targets)(context, report)
    return start_pods(targets)(context, report) if result.allowed else result


@deferred
def check_pods_started(context: StepContext, targets: Sequence[PodTarget]) -> CheckResult:
    if waiting := _find_unstarted(context, targets):
        return CheckResult(False, f"The kubelet on {_format_hosts(waiting)} has not started the pods yet.")
    return CheckResult(True, "the kubelet has already started the pods.")


@deferred
def check_no_kubelet_stopped(context: StepContext, targets: Sequence[PodTarget]) -> CheckResult:
    if stopped := _find_stopped_kubelets(context, targets):
        return CheckResult(False, f"The kubelet on {_format_hosts(stopped)} is stopped.")
    return CheckResult(True, "no kubelet is stopped.")


@deferred_work
def start_stopped_kubelets(
    context: StepContext, report: Reporter, targets: Sequence[PodTarget]
) -> CheckResult:
    stopped = _find_stopped_kubelets(context, targets)
    if not stopped:
        return CheckResult(True, "No kubelet is stopped.")
    report.check_before_change()
    return start_kubelets(context, stopped, running=False)


def list_kubelet_changes(history: StepHistory) -> list[StepChange]:
    return [StepChange("its kubelet was started", host=host) for host in history.facts.get(_HOSTS_FACT, ())]


def _make_host_facts(targets: Iterable[PodTarget]) -> dict[str, list[str]]:
    return {_HOSTS_FACT: sorted({target.host for target in targets})}


def _is_kubelet_registered(context: StepContext, target: PodTarget) -> bool:
    """Return whether its journal can be read, and does not show that it has yet to reach the API."""
    command = build_registration_command(target.layout)
    lines = query_host_state(context, target.host, command, timeout=QUERY_TIMEOUT)
    return lines is not None and {"unregistered", "not-watching"}.isdisjoint(lines)


def start_kubelets(context: StepContext, targets: Sequence[PodTarget], *, running: bool) -> CheckResult:
    commands = {target: build_start_kubelet_command(target.layout, running=running) for target in targets}
    for target, result in _run_commands(context, commands, KUBELET_RESTART_TIMEOUT).items():
        if not result.ok:
            return CheckResult(
                False,
                attach_command(
                    f"The kubelet on {target.host} failed to start: {result.reason}. "
                    "Fix that, then try again. To see why, run there",
                    "sudo journalctl -u kubelet",
                ),
            )
    return CheckResult(
        True,
        f"The kubelet on {_format_hosts(targets)} was {'restarted' if running else 'started'}.",
        _make_host_facts(targets),
    )


def _find_outdated_containers(
    context: StepContext, targets: Iterable[PodTarget]
) -> dict[PodTarget, list[StaticContainer]]:
    states = _read_all_pods(context, targets)
    if any(state.is_starting_removed_pod(target.pods) for target, state in states.items()):
        context.runtime.sleep(CONTAINER_START_SECONDS)  # only a running container can be stopped
        states = _read_all_pods(context, states)
    return {
        target: containers
        for target, state in states.items()
        if (containers := state.list_outdated_containers(target.pods))
    }


def _find_unstarted(context: StepContext, targets: Iterable[PodTarget]) -> dict[PodTarget, HostPods]:
    states = _read_all_pods(context, targets)
    return {target: state for target, state in states.items() if state.list_unstarted_pods(target.pods)}


def _find_stopped_kubelets(context: StepContext, targets: Iterable[PodTarget]) -> list[PodTarget]:
    return [target for target, state in _read_all_pods(context, targets).items() if state.is_kubelet_stopped]


def _read_all_pods(context: StepContext, targets: Iterable[PodTarget]) -> dict[PodTarget, HostPods]:
    return _call_for_targets(context, partial(read_pods, context), targets)


def _run_commands(
    context: StepContext, commands: Mapping[PodTarget, tuple[str, ...]], timeout: float
) -> dict[PodTarget, CommandResult]:
    return _call_for_targets(
        context, lambda target: context.runner(target.host).run(commands[target], timeout=timeout), commands
    )


def _call_for_targets[T](
    context: StepContext, function: Callable[[PodTarget], T], targets: Iterable[PodTarget]
) -> dict[PodTarget, T]:
    """Raises the first error, once all calls have ended."""
    outcomes = call_for_each("controlling static pods", function, targets, runtime=context.runtime)
    for outcome in outcomes.values():
        if isinstance(outcome, Failure):
            raise outcome.error
    return {target: outcome.value for target, outcome in outcomes.items() if isinstance(outcome, Value)}


def _format_hosts(targets: Iterable[PodTarget]) -> str:
    return join_with_and(list(dict.fromkeys(target.host for target in targets)))


def _format_names(containers: Iterable[StaticContainer]) -> str:
    return join_with_and(sorted({sanitize(container.pod, 100) for container in containers}))
