"""Makes a wait for a pod or a member also look for failure. Every such step uses ``watch_pods``.

A host's runtime is asked where possible, because the API may be down, or have the statuses of a backup.

``tests/scenarios/runs/test_watched_waits.py`` fails for a new goal that neither watches the pods nor sets
``needs_pod=False``.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.probes.container_exits import describe_exit, explain_usual_exit, is_failed_run
from etcdtui.model.cluster.probes.probe import ContainerInfo, StartupPhase
from etcdtui.model.cluster.probes.restart_loop import CLEAN_EXIT_CODES
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.openshift.api_objects import NAMESPACE, PODS_PATH
from etcdtui.openshift.host.probe_output import parse_containers
from etcdtui.openshift.host.static_pod_state import StaticContainer, build_container_command
from etcdtui.openshift.pod_containers import list_latest_runs
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.conditions import evaluate_check
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, Check, Goal, StepContext
from etcdtui.procedures.host_query import query_host_state
from etcdtui.procedures.static_pods import PodTarget, read_pods
from etcdtui.text import sanitize

CRASH_LOOP_EXITS = 3  # the kubelet's next start often succeeds, and a question ends an unattended run
READ_INTERVAL = 5.0
READ_TIMEOUT = 35.0  # three calls of crictl
STARTUP_SECONDS = 30.0  # by then, the log of a container shows what it waits for


def is_any_node(name: str) -> bool:
    return True


@dataclass(frozen=True, slots=True)
class WatchedPods:
    """Every exit is shown at once. The user is also asked if ``is_needed`` names its node, and it goes on.

    Without ``hosts``, those are watched whose etcd is not voting, or all for another pod than etcd.
    """

    is_needed: Callable[[str], bool] = lambda node: False
    pod: str = "etcd"
    hosts: tuple[str, ...] = ()
    ends_outage: bool = False  # the first failure is asked about, and no exit is usual


@dataclass(frozen=True, slots=True)
class _PodRuns:
    """The latest runs of a pod's container, newest first."""

    name: str  # of that container
    runs: Sequence[ContainerInfo]
    wait_started_at: float  # by the clock of those runs
    read_log: Callable[[ContainerInfo], ShellCommand]


@dataclass(frozen=True, slots=True)
class _Report:
    message: str = ""
    is_failure: bool = False
    log_command: ShellCommand | None = None  # only if the user is asked


def watch_pods(goal: Goal, watched: WatchedPods = WatchedPods()) -> Goal:
    return replace(goal, check=PodWatch(goal.check, watched))


class PodWatch:
    """A check that adds the state of the pods to the refusals of another. Use one instance for each step."""

    def __init__(self, check: Check, watched: WatchedPods) -> None:
        self._check, self.watched = check, watched
        self._started_at: float | None = None  # monotonic
        self._next_read_at = -math.inf
        self._reports: dict[str, _Report] = {}  # by node
        self._final_runs: dict[tuple[str, str], ContainerInfo] = {}  # by ID and state; they are read once

    def __call__(self, context: StepContext) -> CheckResult:
        if self._started_at is None:
            self._started_at = context.runtime.monotonic()
        result = evaluate_check(self._check, context)
        if result.allowed:
            return result
        view = context.view()
        reports = self._update_reports(context, view, context.runtime.monotonic() - self._started_at)
        commands = {node: report.log_command for node, report in reports.items() if report.log_command}
        copies = [problem for problem in assess_cluster(view).problems if problem.holds_up_rollout(view)]
        reason = Advice(
            *(Advice(f"{problem.summary}.", problem.step.message) for problem in copies),
            *(report.message for report in reports.values() if report.is_failure),
            result.reason,
            *(report.message for report in reports.values() if not report.is_failure),
            *(
                _describe_pod(pod)
                for pod in self._list_unready_pods(view)
                if self.watched.is_needed(pod.node)
            ),
            *(Advice(f"Read the log of {node}'s pod:", command) for node, command in commands.items()),
        )
        failed = [f"{self.watched.pod} on {node}" for node in commands]
        obstacles = [*result.facts.get(OBSTACLES_FACT, ()), *failed, *(copy.summary for copy in copies)]
        facts = {**result.facts, OBSTACLES_FACT: obstacles} if obstacles else result.facts
        return replace(result, reason=reason, facts=facts)

    def _update_reports(self, context: StepContext, view: ClusterView, waited: float) -> dict[str, _Report]:
        nodes = self._list_nodes(view)
        if nodes and context.runtime.monotonic() >= self._next_read_at:
            read = partial(self._read_runs, context, view, context.runtime.monotonic() - waited)
            outcomes = call_for_each("reading a pod", read, nodes, READ_TIMEOUT, context.runtime)
            self._reports = {
                node: self._judge(view, node, outcome.value)
                for node, outcome in outcomes.items()
                if isinstance(outcome, Value) and outcome.value
            }
            self._next_read_at = context.runtime.monotonic() + READ_INTERVAL
        return {node: report for node, report in self._reports.items() if node in nodes}

    def _list_nodes(self, view: ClusterView) -> list[str]:
        if self.watched.hosts:
            return list(self.watched.hosts)
        names = {host.node or host.name for host in view.hosts}
        if self.watched.pod != "etcd":
            return sorted(names)
        voters = [row for row in assess_cluster(view).health.members if row.is_voting and row.is_current]
        names |= {pod.node for pod in self._list_unready_pods(view)}
        return sorted(
            names - {row.host.node or row.host.name if row.host else row.member.name for row in voters}
        )

    def _list_unready_pods(self, view: ClusterView) -> list[PodFacts]:
        if self.watched.pod != "etcd" or self.watched.ends_outage:
            return []
        return [pod for pod in get_seen(view.platform.pods, ()) if pod.ready < pod.containers]

    def _read_runs(
        self, context: StepContext, view: ClusterView, started_at: float, node: str
    ) -> _PodRuns | None:
        host = view.find_host(node)
        if host and host.access_method.has_host_access and (self.watched.hosts or not host.link.problem):
            try:
                return self._read_from_host(context, host.name, started_at)
            except Unreachable:
                pass  # the API may still know
        pod = next((pod for pod in self._list_unready_pods(view) if pod.node == node), None)
        if pod is None or not (pod.etcd_exits or pod.waiting):
            return None
        name, runs = list_latest_runs(context.get_api_client().get(f"{PODS_PATH}/{pod.name}"), context.now())
        command = f"oc logs -n {NAMESPACE} {pod.name} -c {name} --previous"
        wait_started_at = context.now() - (context.runtime.monotonic() - started_at)
        return _PodRuns(name, runs, wait_started_at, lambda run: ShellCommand(command))

    def _read_from_host(self, context: StepContext, host: str, started_at: float) -> _PodRuns | None:
        pod = self.watched.pod
        state = read_pods(context, PodTarget(host, context.get_layout(host), (pod,)))
        wait_started_at = state.now - (context.runtime.monotonic() - started_at)
        containers = state.list_latest_runs(pod)
        if not containers:
            return None
        runs = [self._inspect(context, host, container, state.now) for container in containers]
        return _PodRuns(
            sanitize(containers[0].name, 63),
            runs,
            wait_started_at,
            lambda run: ShellCommand(f"sudo crictl logs {run.id[:13]}", host),
        )

    def _inspect(self, context: StepContext, host: str, listed: StaticContainer, now: float) -> ContainerInfo:
        key, pod = (listed.id, listed.state), self.watched.pod
        state = listed.state.removeprefix("CONTAINER_").lower()
        unread = ContainerInfo(listed.id, state, started=listed.created_at)
        if key in self._final_runs or (state != "exited" and pod != "etcd"):
            return self._final_runs.get(key, unread)
        command = build_container_command(context.get_layout(host), listed.id, pod)
        lines = query_host_state(context, host, command, timeout=READ_TIMEOUT)
        run = next((run for run in parse_containers(lines or (), now) if run.state), unread)
        has_started = run.startup is StartupPhase.FINISHED and now - listed.created_at > STARTUP_SECONDS
        if run.last_lines and run.state == state and (state == "exited" or has_started):
            self._final_runs[key] = run
        return run

    def _judge(self, view: ClusterView, node: str, pod: _PodRuns) -> _Report:
        watched, is_main = self.watched, pod.name == self.watched.pod
        subject = f"{watched.pod} on {node}"
        if not is_main:
            subject = f"The container {pod.name} of {subject}"
        newest = pod.runs[0] if pod.runs else None
        startup = _describe_startup(subject, newest) if newest and is_main else ""
        run = next((run for run in pod.runs if run.state == "exited"), None)
        if run is None or not (is_main or run.exit_code):  # an init container has to exit
            return _Report(startup)
        # An API server that started before etcd was back exits for that reason alone.
        happened_at = run.finished if watched.pod == "etcd" else run.started
        is_new = (happened_at or 0.0) >= math.floor(pod.wait_started_at)
        has_failed = is_failed_run(run) and run.exit_code is not None  # unread, it may only have been stopped
        is_fatal = (
            watched.ends_outage and has_failed and (is_new or (watched.pod == "etcd" and run is newest))
        )
        if not (is_new or is_fatal):
            return _Report(f"Earlier, {subject} {describe_exit(run)}" if run is newest else startup)
        message = f"{subject} {describe_exit(run)}"
        if not watched.ends_outage and not _has_vote(view, node):
            if usual := explain_usual_exit(run):
                return _Report(Advice(message, f"That is usual {usual}.", startup))
            has_failed = has_failed and (bool(run.last_lines) or run.reason == "OOMKilled")
        # The count includes the pod's earlier reboots, so this exit has to be a crash as well.
        is_crash = has_failed and run.exit_code not in CLEAN_EXIT_CODES
        is_loop = is_crash and run is newest and run.attempt + 1 >= CRASH_LOOP_EXITS
        if is_fatal or (is_loop and watched.is_needed(node)):
            return _Report(message, is_failure=True, log_command=pod.read_log(run))
        return _Report(Advice(message, startup), is_failure=True)


def _has_vote(view: ClusterView, node: str) -> bool:
    """Return whether the node may have a voting member, whether or not that is running."""
    if isinstance(view.member_list, Unknown):
        return True
    rows = (
        row for row in assess_cluster(view).health.members if row.member.listed and not row.member.learner
    )
    return any(node in (row.member.name, row.host and row.host.name) for row in rows)


def _describe_startup(subject: str, run: ContainerInfo) -> str:
    if not run.is_running or run.startup is StartupPhase.FINISHED:
        return ""
    message = f"{subject} is starting: {run.startup.value}."
    if run.startup is StartupPhase.WAITING_FOR_PORTS:
        return f"{message} That takes up to a minute after the previous etcd has stopped."
    return message


def _describe_pod(pod: PodFacts) -> str:
    waiting = f" ({pod.waiting})" if pod.waiting else ""
    return f"Pod {pod.name} has {pod.ready} of {pod.containers} containers ready{waiting}."
