"""How long a command waits for the sources of a cluster that it has just opened.

A source that is merely late is waited for within a limit. After that, the view says that it was not read.

doctor and a restore wait for the whole ConnectTimeout of every host whose last login has not failed, and
other commands until etcd can be queried. status --timeout keeps its own limit.
"""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Protocol

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.measurements.slowness import has_any_slow_read, needs_profiling
from etcdtui.model.cluster.unread_sources import (
    SourceKind,
    has_late_source,
    list_late_locks,
    list_unread_sources,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.sources.wait_limits import (
    DIAGNOSIS_TIMEOUT,
    ETCD_CONNECT_TIMEOUT,
    LATE_API_TIMEOUT,
    MANIFESTS_TIMEOUT,
    SOURCES_TIMEOUT,
    SSH_GRACE_SECONDS,
    STORES_GRACE_SECONDS,
)
from etcdtui.monitoring.diagnoses import ProbeProvider, diagnose_members
from etcdtui.monitoring.readiness import (
    CONFIRMATION_SECONDS,
    ELECTION_WAIT_TIMEOUT,
    INVARIANTS_WAIT_TIMEOUT,
    METRICS_WAIT_TIMEOUT,
    are_hosts_inspected,
    are_invariants_checked,
    has_enough_metrics,
    has_tried_ssh,
    has_verdict,
    is_api_awaited,
    is_verdict_confirmed,
    is_view_complete,
)
from etcdtui.parallel import BackgroundCall, Value


class WatchedCluster(ProbeProvider, Protocol):
    def wait(self, condition: Callable[[ClusterView], bool], timeout: float) -> ClusterView: ...
    def collect_profile(self) -> None: ...


def wait_for_sources(
    cluster: WatchedCluster, timeout: float = SOURCES_TIMEOUT, etcd_timeout: float = ETCD_CONNECT_TIMEOUT
) -> None:
    """Wait ``timeout`` seconds for all sources, and up to ``etcd_timeout`` for etcd.

    Also wait for SSH where it works, so that the view does not depend on which transport happened to be
    faster.
    """
    view = cluster.wait(is_view_complete, timeout)
    if not has_verdict(view):
        cluster.wait(has_verdict, etcd_timeout - timeout)
        view = cluster.wait(is_view_complete, min(timeout, etcd_timeout - timeout))
    if is_view_complete(view):  # otherwise the timeout has already been used up
        cluster.wait(has_tried_ssh, min(SSH_GRACE_SECONDS, timeout))
        cluster.wait(are_hosts_inspected, timeout)


def wait_before_deciding(cluster: WatchedCluster) -> ClusterView:
    """Wait for what a plan or the maintenance check rests on."""
    cluster.wait(lambda view: not is_api_awaited(view), LATE_API_TIMEOUT)
    wait_for_sources(cluster)
    cluster.wait(lambda view: not list_late_locks(view), ETCD_CONNECT_TIMEOUT)  # SSH may still be logging in
    cluster.wait(are_invariants_checked, INVARIANTS_WAIT_TIMEOUT)
    cluster.wait(_are_host_manifests_read, MANIFESTS_TIMEOUT)
    return _wait_for_verdict(cluster, is_verdict_confirmed)


def collect_status_view(
    cluster: WatchedCluster,
    limit: float | None = None,
    has_logged_delays: Callable[[], bool] | None = None,
    on_probe_error: Callable[[EtcdTuiError], None] = lambda error: None,
) -> ClusterView:
    """Return a view with a confirmed verdict and the diagnoses of unhealthy members.

    ``limit`` replaces the default time of each wait. ``has_logged_delays`` reads the members' logs, which
    remember a fault that comes and goes.
    """
    timeout, etcd_timeout = (SOURCES_TIMEOUT, ETCD_CONNECT_TIMEOUT) if limit is None else (limit, limit)
    wait_for_sources(cluster, timeout, etcd_timeout)
    log_check = None
    if has_logged_delays is not None:
        log_check = BackgroundCall("reading the logs", has_logged_delays, runtime=cluster.runtime)
    stores_timeout = min(STORES_GRACE_SECONDS, limit or STORES_GRACE_SECONDS)
    cluster.wait(lambda view: not has_late_source(view, SourceKind.LOCATION), stores_timeout)
    cluster.wait(has_enough_metrics, min(METRICS_WAIT_TIMEOUT, timeout))
    cluster.wait(are_invariants_checked, min(INVARIANTS_WAIT_TIMEOUT, etcd_timeout))
    cluster.wait(_are_host_manifests_read, min(MANIFESTS_TIMEOUT, timeout))
    wait_for_verdict = partial(_wait_for_verdict, cluster, _is_verdict_final)
    view = wait_for_verdict()
    # For an unhealthy cluster, the probes take the profile.
    if (
        log_check is not None
        and assess_cluster(view).health.level is HealthLevel.HEALTHY
        and (needs_profiling(view) or has_any_slow_read(view) or log_check.wait() == Value(True))
    ):
        cluster.collect_profile()
        view = wait_for_verdict()  # the reads that were made meanwhile show whether the slowness lasts
    latest = diagnose_members(
        cluster, limit or DIAGNOSIS_TIMEOUT, on_error=on_probe_error, extends_timeout=limit is None
    )
    if limit is None and any((probe.duration or 0.0) > DIAGNOSIS_TIMEOUT for probe in latest.probes.values()):
        view = wait_for_verdict()  # the earlier one is too old by now
    view = _add_late_answers(replace(view, probes=latest.probes, profile=latest.profile), latest)
    if limit is None and any(
        problem.step.problem == Cause.NOT_READ for problem in assess_cluster(view).problems
    ):
        # SSH was only given a short time beside the API, but now a step depends on the hosts' locks.
        view = _add_late_answers(view, cluster.wait(lambda later: not list_late_locks(later), timeout))
    return view


def _are_host_manifests_read(view: ClusterView) -> bool:
    locations = (source for source in list_unread_sources(view) if source.kind is SourceKind.LOCATION)
    return not any(view.find_host(source.name) for source in locations)


def _add_late_answers(view: ClusterView, later: ClusterView) -> ClusterView:
    """Add what a late API or host has answered since. The members' readings stay those of the verdict."""
    if any(unknown.is_late for _, unknown in view.platform.iter_unknown_parts()):
        view = replace(view, api=later.api)
    return replace(view, hosts=later.hosts) if list_late_locks(view) else view


def _wait_for_verdict(cluster: WatchedCluster, is_final: Callable[[ClusterView], bool]) -> ClusterView:
    view = cluster.wait(is_final, CONFIRMATION_SECONDS)
    return cluster.wait(is_final, ELECTION_WAIT_TIMEOUT) if assess_cluster(view).health.is_electing else view


def _is_verdict_final(view: ClusterView) -> bool:
    return is_verdict_confirmed(view) and not assess_cluster(view).health.needs_second_opinion
