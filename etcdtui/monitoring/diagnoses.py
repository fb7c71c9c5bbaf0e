"""Probes unhealthy members and profiles a slow cluster, so that views contain diagnoses."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.measurements.slowness import needs_profiling
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.probes.api_outage import list_members_to_ask_about_api
from etcdtui.model.cluster.probes.restart_loop import MAX_LOOP_RUN_SECONDS, may_be_in_restart_loop
from etcdtui.model.cluster.probes.stray_process import may_run_outside_pod
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.readiness import are_hosts_inspected
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.parallel import BackgroundCall, Failure, Value
from etcdtui.runtime import Runtime

if TYPE_CHECKING:
    from etcdtui.model.cluster.probes.probe import MemberProbeResult

PROBE_WAIT_TIMEOUT = 55.0  # seconds; a probe times out by itself before this
# An etcd that is shutting down looks hung, so the first probe waits a little after a failure.
FIRST_PROBE_DELAY_SECONDS = 3.0
REPROBE_INTERVAL = 20.0  # the most seconds between two probes of a member, unless they are slow
HEALTHY_REPROBE_INTERVAL = 60.0  # the same for a healthy member
# The most seconds to wait after a profile that found nothing: with strong signs of slowness, and with mild
# signs, which a large cluster always shows.
MAX_SLOW_PROFILE_INTERVAL, MAX_BUSY_PROFILE_INTERVAL = 120.0, 3600.0
RECENT_CRASH_SECONDS = 300.0
FRESH_DELAY_SECONDS = 2.5


class ProbeProvider(Protocol):
    @property
    def runtime(self) -> Runtime: ...

    def view(self) -> ClusterView: ...
    def probe_member(
        self, member_id: int, on_progress: Callable[[MemberProbeResult], None], /
    ) -> MemberProbeResult: ...


def diagnose_members(
    cluster: ProbeProvider,
    timeout: float = PROBE_WAIT_TIMEOUT,
    extra_ids: Iterable[int] = (),
    on_error: Callable[[EtcdTuiError], None] = lambda error: None,
    *,
    extends_timeout: bool = False,
) -> ClusterView:
    """Probe the unhealthy and the suspect members and ``extra_ids``, and return the view with the results.

    A probe that fails, or has not inspected its host within ``timeout``, is left out. ``on_error`` receives
    each failure. With ``extends_timeout``, a probe gets its full time if a step depends on the rest of it.
    """
    progress: dict[int, MemberProbeResult] = {}

    def run_probe(member_id: int) -> MemberProbeResult:
        return cluster.probe_member(member_id, partial(progress.__setitem__, member_id))

    member_ids = {*list_members_to_diagnose(cluster.view()), *extra_ids}
    runtime = cluster.runtime
    started_at = runtime.monotonic()
    calls = {
        member_id: BackgroundCall("probing a member", partial(run_probe, member_id), timeout, runtime=runtime)
        for member_id in member_ids
    }
    for call in calls.values():
        call.wait()

    def is_needed(member_id: int) -> bool:
        probe = progress.get(member_id)
        return calls[member_id].is_running and _awaits_reversible_causes(cluster.view(), member_id, probe)

    deadline = started_at + PROBE_WAIT_TIMEOUT
    while extends_timeout and runtime.monotonic() < deadline and (needed := list(filter(is_needed, calls))):
        calls[needed[0]].wait_at_most(deadline - runtime.monotonic())
        timeout = runtime.monotonic() - started_at
    probes: dict[int, MemberProbeResult] = {}
    for member_id, call in calls.items():
        outcome = call.wait()
        if isinstance(outcome, Value):
            probes[member_id] = outcome.value
        elif isinstance(outcome, Failure):
            on_error(outcome.error)
        elif (unfinished := progress.get(member_id)) and unfinished.own_host:
            from etcdtui.monitoring.member_probe import complete_probe  # keeps startup fast

            probes[member_id] = complete_probe(unfinished, timeout)
    return replace(cluster.view(), probes=probes)


def _awaits_reversible_causes(view: ClusterView, member_id: int, probe: MemberProbeResult | None) -> bool:
    """Return whether ending the probe now would ask the user for the checks that its host is running."""
    from etcdtui.model.diagnosis.check_names import EVIDENCE_CHECK  # keeps startup fast
    from etcdtui.monitoring.member_probe import complete_probe

    if probe is None or probe.own_host is None or EVIDENCE_CHECK not in probe.pending:
        return False
    diagnosis = assess_cluster(view).diagnose(member_id, complete_probe(probe, view.now - probe.started_at))
    return diagnosis.may_need_replacement and diagnosis.based_on_timeout


def list_members_to_diagnose(view: ClusterView) -> set[int]:
    return {*_find_unhealthy_members(view), *_find_suspect_members(view)}


def _find_suspect_members(view: ClusterView) -> set[int]:
    """Return the voting members that may be between two restarts or outside their pod, or whose hosts may
    show why the API is down.

    A single recent crash matters only if the advice would otherwise be a renewal, which it holds back.
    """
    voters = [row for row in assess_cluster(view).health.members if row.is_voting]
    ids = {row.member.id for row in voters if may_be_in_restart_loop(view, row) or may_run_outside_pod(row)}
    restarted = {row.member.id for row in voters if row.pod and _has_restarted_recently(row.pod, view.now)}
    if restarted and _is_renewal_due(view):
        ids |= restarted
    return ids | list_members_to_ask_about_api(view)


def _find_unhealthy_members(view: ClusterView) -> dict[int, bool]:
    """Return whether each member responds that is unhealthy, or whose node, pod or peer port is."""
    assessment = assess_cluster(view)
    closed_ports = assessment.health.find_violation(Invariant.PEERS_REACHABLE)
    unready_names = {node.name for node in get_seen(view.platform.nodes, ()) if not node.ready}
    are_pods_current = not isinstance(view.platform.pods, Unknown)
    return {
        row.member.id: row.is_current
        for row in assessment.health.members
        if row.state is not MemberState.UNKNOWN
        # A learner needs no probe, unless its node may be why it is not promoted.
        and (row.state is not MemberState.LEARNER or row.member.name in unready_names)
        and (
            not row.is_healthy
            or row.member.name in unready_names
            or (are_pods_current and row.pod and _is_crashing(row.pod, view.now))
            or (closed_ports and row.member.id in closed_ports.member_ids)
        )
    }


def _is_renewal_due(view: ClusterView) -> bool:
    from etcdtui.model.diagnosis.causes import Cause  # not needed for the first verdict

    return any(problem.cause is Cause.CERTIFICATE_EXPIRING for problem in assess_cluster(view).problems)


def _has_restarted_recently(pod: PodFacts, now: float) -> bool:
    return pod.etcd_exits > 0 and now - pod.ready_changed_at < MAX_LOOP_RUN_SECONDS


def _is_crashing(pod: PodFacts, now: float) -> bool:
    return bool(pod.waiting or (pod.etcd_error and now - pod.ready_changed_at < RECENT_CRASH_SECONDS))


def _is_probe_outdated(view: ClusterView, member_id: int) -> bool:
    return _was_host_key_trusted(view, member_id) or _has_manifest_returned(view, member_id)


def _was_host_key_trusted(view: ClusterView, member_id: int) -> bool:
    problem, row = view.probes[member_id].own_host_problem, assess_cluster(view).health.find_member(member_id)
    if problem is None or problem.fault is not Fault.HOST_KEY or row is None or row.host is None:
        return False
    return row.host.link.problem is None and row.host.access_method is AccessMethod.SSH


def _has_manifest_returned(view: ClusterView, member_id: int) -> bool:
    """Return whether the manifest that the probe missed is back. Without quorum, etcd stays silent anyway."""
    probe, row = view.probes[member_id], assess_cluster(view).health.find_member(member_id)
    if probe.own_host is None or probe.own_host.has_manifest is not False or row is None or row.host is None:
        return False
    facts = row.host.facts
    is_newer = (facts.read_at or 0.0) > probe.started_at
    return is_newer and facts.value is not None and "etcd-pod.yaml" in facts.value.manifests


class DiagnosisWatcher(Watcher):
    """Keeps a current probe of each unhealthy member in the state. A poll does not wait for its probes."""

    is_aligned = True

    def __init__(self, state: ClusterState, cluster: ProbeProvider) -> None:
        super().__init__("diagnosis", state)
        self._cluster = cluster
        self._is_responding: dict[int, bool] = {}
        self._suspect_ids: set[int] = set()  # of members that are otherwise healthy
        self._api_ids: set[int] = set()  # of members whose probe includes the API server
        self._changed_at: dict[int, float] = {}  # monotonic
        self._next_probe_at: dict[int, float] = {}
        self._probe_calls: dict[int, BackgroundCall[None]] = {}

    def poll(self) -> None:
        """Start a probe of each unhealthy member that is due for one."""
        view = self.read_view()
        now = time.monotonic()
        previous, previous_suspects = self._is_responding, self._suspect_ids
        self._is_responding = _find_unhealthy_members(view)
        for row in assess_cluster(view).health.members:
            # A busy query host that misses a poll has not seen the member recover.
            if row.state is MemberState.UNKNOWN and previous.get(row.member.id) is False:
                self._is_responding[row.member.id] = False
        self._suspect_ids = _find_suspect_members(view) - self._is_responding.keys()
        # These members have failed, recovered, or started or stopped responding since the last poll.
        changed_ids = {member_id for member_id, _ in previous.items() ^ self._is_responding.items()}
        changed_ids |= previous_suspects ^ self._suspect_ids
        previous_api_ids, self._api_ids = self._api_ids, list_members_to_ask_about_api(view)
        stopped_ids = {member_id for member_id, responds in self._is_responding.items() if not responds}
        changed_ids |= (previous_api_ids ^ self._api_ids) - stopped_ids  # the API does not explain those
        for member_id in changed_ids.union(filter(partial(_is_probe_outdated, view), view.probes)):
            self._changed_at[member_id] = now
            self._next_probe_at[member_id] = now + FIRST_PROBE_DELAY_SECONDS
            self.state.set_probe(member_id, None)  # it explains an earlier state
        self._probe_calls = {
            probed_id: call for probed_id, call in self._probe_calls.items() if call.is_running
        }
        for member_id in {*self._is_responding, *self._suspect_ids} - self._probe_calls.keys():
            if now >= self._next_probe_at[member_id] and are_hosts_inspected(view):
                # A new failure may still be changing, so the interval grows with its age.
                failure_age = now - self._changed_at[member_id]
                self._next_probe_at[member_id] = now + min(REPROBE_INTERVAL, failure_age)
                if member_id in self._suspect_ids:  # another restart is a change, and is probed at once
                    self._next_probe_at[member_id] = now + HEALTHY_REPROBE_INTERVAL
                self._probe_calls[member_id] = BackgroundCall(
                    "probing a member", partial(self._run_probe, member_id, now)
                )

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing, because a probe records its own errors."""

    def _run_probe(self, member_id: int, started_at: float) -> None:
        from etcdtui.model.cluster.probes.kept_probe import choose_probe  # keeps startup fast

        probe = self._cluster.probe_member(member_id, lambda partial_result: None)
        if self._changed_at[member_id] <= started_at:  # otherwise the result is already outdated
            view, now = self.state.view(), time.monotonic()
            self.state.set_probe(member_id, choose_probe(view, member_id, view.probes.get(member_id), probe))
            if probe.own_host is not None:  # a slow host gets as long a rest as the probe took
                self._next_probe_at[member_id] = max(self._next_probe_at[member_id], now + (now - started_at))


class ProfileWatcher(Watcher):
    """Keeps a current profile in the state while there are signs of slowness."""

    is_aligned = True

    def __init__(self, state: ClusterState, collect_profile: Callable[[], None]) -> None:
        super().__init__("profile", state)
        self._collect_profile = collect_profile
        self._last_finished_at = -math.inf  # monotonic
        self._profile_interval = REPROBE_INTERVAL
        self._found_bottleneck = False
        self._running = threading.Lock()

    def poll(self) -> None:
        """Start a profile if the cluster looks slow and the next one is due."""
        elapsed = time.monotonic() - self._last_finished_at
        view = self.read_view()
        if elapsed < REPROBE_INTERVAL or not are_hosts_inspected(view):
            return
        from etcdtui.model.cluster.measurements.harm import assess_harm  # keeps startup fast

        harms = [harm for harm in assess_harm(view).values() if harm.is_clear]
        if not (self._found_bottleneck or harms or needs_profiling(view, include_early_signs=True)):
            self._profile_interval = REPROBE_INTERVAL
            return
        # A fault that comes and goes can be measured only while it is there.
        is_delay_fresh = any(harm.is_recurring and harm.age <= FRESH_DELAY_SECONDS for harm in harms)
        is_due = (
            is_delay_fresh
            or elapsed >= self._profile_interval
            or (elapsed >= MAX_SLOW_PROFILE_INTERVAL and (bool(harms) or needs_profiling(view)))
        )
        if is_due and self._running.acquire(blocking=False):
            # Use a separate thread, because a refresh waits for the poll of every watcher.
            BackgroundCall("taking a profile", self._run_profile)

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing, because a profile records its own errors."""

    def _run_profile(self) -> None:
        """Take a profile, and triple the interval until the next one if it found no bottleneck."""
        from etcdtui.model.diagnosis.causes import Confidence
        from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks  # keeps startup fast

        try:
            self._collect_profile()
        finally:
            diagnoses = find_bottlenecks(self.state.view()).values()
            self._found_bottleneck = any(
                diagnosis.confidence is not Confidence.UNSURE for diagnosis in diagnoses
            )
            if self._found_bottleneck:
                self._profile_interval = REPROBE_INTERVAL
            else:
                self._profile_interval = min(MAX_BUSY_PROFILE_INTERVAL, 3 * self._profile_interval)
            self._last_finished_at = time.monotonic()
            self._running.release()
