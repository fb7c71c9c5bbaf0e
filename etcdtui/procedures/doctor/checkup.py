"""Run all checks in parallel, each with a deadline."""

import threading
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import Cancelled, ConfigError, InternalError, TimedOut
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import is_host_outside_cluster
from etcdtui.model.cluster.unread_sources import SourceKind, has_late_source
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import (
    are_hosts_inspected,
    are_locations_listed,
    are_logins_finished,
    is_awaiting_login,
    is_view_complete,
)
from etcdtui.parallel import BackgroundCall, Failure, Timeout, Value
from etcdtui.procedures.doctor import hosts
from etcdtui.procedures.doctor.api import check_api, check_host_api
from etcdtui.procedures.doctor.backups import check_backups
from etcdtui.procedures.doctor.results import (
    Checkup,
    DoctorCode,
    DoctorResult,
    Topic,
    assign_subject,
    fold_into_api_failure,
    merge_results,
)
from etcdtui.procedures.doctor.storage import check_local_directories, check_store

FIRST_VIEW_TIMEOUT = 30.0  # seconds to discover and read the hosts, and to list the stores
CHECK_TIMEOUT = 25.0  # seconds for each check after that
MANIFEST_READ_TIMEOUT = 5.0  # seconds to read the manifests on hosts
STOP_POLL_INTERVAL = 0.1  # seconds
_DEPENDENT_TOPICS = {
    Topic.API: (Topic.PERMISSIONS,),
    Topic.SSH: (Topic.SUDO, *hosts.ROOT_TOPICS),
    Topic.STORE: (Topic.KEY,),
}


class CheckTask:
    """Runs a check in a daemon thread, because an unreachable network share can block forever."""

    def __init__(
        self, topic: Topic, check: Callable[[], list[DoctorResult]], timeout: float = CHECK_TIMEOUT
    ) -> None:
        self._timeout_result = DoctorResult(
            topic,
            DoctorCode.NO_ANSWER,
            f"No answer within {timeout:g} s.",
            blocked=_DEPENDENT_TOPICS.get(topic, ()),
        )
        self._call = BackgroundCall(f"checking {topic}", check, timeout)

    def wait(self) -> list[DoctorResult]:
        """Return the check's results, or raise its exception.

        A defect is raised as it occurred, so that the doctor's exit code is not mistaken for a verdict.
        """
        outcome = self._call.wait()
        if isinstance(outcome, Timeout):
            return [self._timeout_result]
        if isinstance(outcome, Failure):
            if isinstance(outcome.error, TimedOut):
                return [self._timeout_result]
            raise outcome.error.defect if isinstance(outcome.error, InternalError) else outcome.error
        return outcome.value


class _CheckupProgress:
    """Collects the results of checks as they finish in their threads, and reports each new state."""

    def __init__(self, store_count: int, on_progress: Callable[[Checkup], None]) -> None:
        self._on_progress = on_progress
        self._lock = threading.Lock()
        self._results: list[DoctorResult] = []
        self._unfinished = dict.fromkeys(Checkup.before_start().pending, 1)
        self._unfinished |= {Topic.API: 2, Topic.STORE: store_count}  # the login, and the hosts' oc

    def start(
        self,
        topic: Topic,
        check: Callable[[], list[DoctorResult]],
        timeout: float = CHECK_TIMEOUT,
        subject: str = "",
    ) -> CheckTask:
        def check_and_report() -> list[DoctorResult]:
            results = check()
            self.add(topic, assign_subject(subject, results) if subject else results)
            return results

        return CheckTask(topic, check_and_report, timeout)

    def add(self, topic: Topic, results: list[DoctorResult]) -> None:
        with self._lock:
            self._results += results
            self._unfinished[topic] -= 1
            pending = tuple(topic for topic, count in self._unfinished.items() if count > 0)
            self._on_progress(Checkup(merge_results(fold_into_api_failure(self._results)), pending))


def check_with_own_connections(
    config: ClusterConfig,
    state_directory: Path,
    on_progress: Callable[[Checkup], None],
    cancelled: Callable[[], bool],
) -> Checkup:
    """Run every check while the cluster is also open elsewhere in this process. Raises Cancelled.

    New connections leave the open ones alone, and they test the logins, which an open connection does not.
    """
    cluster = Cluster(replace(config, read_only=True), state_directory)

    def report_with_hosts(checkup: Checkup) -> None:
        on_progress(replace(checkup, hosts=list_all_hosts(cluster.view())))

    cluster.start()
    try:
        call = BackgroundCall(
            "running the checks", partial(run_all_checks, cluster, config, state_directory, report_with_hosts)
        )
        while call.is_running and not cancelled():
            time.sleep(STOP_POLL_INTERVAL)
        if cancelled():
            raise Cancelled("The checks were stopped.")
        outcome = call.wait()
        if isinstance(outcome, Failure):
            raise outcome.error
        assert isinstance(outcome, Value)  # the call has no deadline
        return Checkup(outcome.value, hosts=list_all_hosts(cluster.view()))
    finally:
        cluster.close()


def list_all_hosts(view: ClusterView) -> frozenset[str]:
    """Return the names of the hosts, or none if the host of some member is unknown."""
    return (
        frozenset()
        if hosts.explain_members_without_host(view)
        else frozenset(host.name for host in view.hosts)
    )


def run_all_checks(
    cluster: Cluster,
    config: ClusterConfig,
    state_directory: Path,
    on_progress: Callable[[Checkup], None] = lambda checkup: None,
) -> tuple[DoctorResult, ...]:
    """Run every check and return the merged results.

    ``cluster`` must be started, and is read-only whatever ``config`` says. ``state_directory`` is where the
    journal is kept. ``on_progress`` is called from any thread.
    """
    progress = _CheckupProgress(len(config.stores), on_progress)
    api_task = progress.start(
        Topic.API, partial(check_api, config, cluster.get_login_client), FIRST_VIEW_TIMEOUT + CHECK_TIMEOUT
    )
    listing_deadline = time.monotonic() + FIRST_VIEW_TIMEOUT
    if config.hosts or config.kubeconfig is not None:
        view = cluster.wait(are_hosts_known, FIRST_VIEW_TIMEOUT)
        if is_awaiting_login(view):
            cluster.wait(are_logins_finished, view.login_allowance)
    host_api_task = progress.start(
        Topic.API, partial(check_host_api, cluster.view(), cluster.get_api_router().find_working_host)
    )
    host_timeout = CHECK_TIMEOUT + cluster.view().login_allowance
    hosts_task = progress.start(
        Topic.SSH, partial(_check_hosts, cluster, config, host_timeout), host_timeout + MANIFEST_READ_TIMEOUT
    )
    # Even if the hosts used up the time, leave enough to read the manifests.
    listing_timeout = max(MANIFEST_READ_TIMEOUT, listing_deadline - time.monotonic())
    view = cluster.wait(are_locations_listed, listing_timeout)
    local_task = progress.start(
        Topic.LOCAL, partial(check_local_directories, view, config.backups.directory, state_directory)
    )
    identities = {store.name: store.identity for store in cluster.backup_locations.stores}
    store_tasks = {
        store.name: progress.start(
            Topic.STORE, partial(check_store, view, store, identities[store.name]), subject=store.name
        )
        for store in config.stores
    }
    view_with_backups = cluster.wait(
        lambda later_view: not has_late_source(later_view, SourceKind.HOST, SourceKind.LOCATION),
        MANIFEST_READ_TIMEOUT,
    )
    results = check_backups(view_with_backups)
    progress.add(Topic.BACKUP, results)
    results += [*api_task.wait(), *host_api_task.wait(), *hosts_task.wait(), *local_task.wait()]
    for name, task in store_tasks.items():
        results += assign_subject(name, task.wait())
    if not store_tasks:
        message = "No store: only this machine has backups off the cluster."
        results.append(DoctorResult(Topic.STORE, DoctorCode.NOT_CONFIGURED, message))
    return merge_results(fold_into_api_failure(results))


def are_hosts_known(view: ClusterView) -> bool:
    """Return whether every host has been read or has failed.

    A timeout is not final if the checks would take it from the view instead of querying the host themselves.
    It is retried, because the first command in a pod is slow on a busy cluster.
    """
    problems = [host.facts.problem for host in view.hosts if host.link.problem is None]
    if view.api.problem is None:
        problems += [host.link.problem for host in view.hosts if host.access_method is AccessMethod.API]
    has_timed_out = any(problem and problem.fault is Fault.SILENT for problem in problems)
    return is_view_complete(view) and are_hosts_inspected(view) and not has_timed_out


def _check_hosts(cluster: Cluster, config: ClusterConfig, timeout: float) -> list[DoctorResult]:
    """Check all hosts in parallel over SSH. Those for which SSH is not set up are checked through the API."""
    view = cluster.view()
    health = assess_cluster(view).health
    configured_names = {view.resolve_host_name(host.name) for host in config.hosts}
    current_hosts = [
        host
        for host in view.hosts
        if host.name in configured_names or not is_host_outside_cluster(view, health, host)
    ]
    if not current_hosts:
        return [hosts.explain_no_host(config, view)]
    tasks = {
        host.name: CheckTask(Topic.SSH, partial(_check_host, cluster, view, host), timeout)
        for host in current_hosts
    }
    results_by_host = {name: task.wait() for name, task in tasks.items()}
    # SSH may only have been tried speculatively. It is not tried at all with reach = "api", or if a node has
    # this machine's address.
    ssh_unconfigured = hosts.is_ssh_unconfigured(config, results_by_host) and any(results_by_host.values())
    layouts_without_ssh = {
        name: cluster.get_layout(name)
        for name, host_results in results_by_host.items()
        if ssh_unconfigured or not host_results
    }
    results = [
        result
        for name, host_results in results_by_host.items()
        if name not in layouts_without_ssh
        for result in assign_subject(name, host_results)
    ]
    if layouts_without_ssh:
        ssh_results = [result for name in layouts_without_ssh for result in results_by_host[name]]
        results += hosts.check_hosts_without_ssh(cluster.view(), layouts_without_ssh, ssh_results)
    return [*results, *hosts.explain_members_without_host(cluster.view())]


def _check_host(cluster: Cluster, view: ClusterView, host: HostView) -> list[DoctorResult]:
    """Check one host over SSH. Return no results if it is not reached by SSH."""
    try:
        transport = cluster.runner(host.name)
    except ConfigError as error:  # its settings do not allow any transport
        problem = host.link.problem or error
        return [hosts.explain_ssh_error(ConfigError(problem.message, problem.hint))]
    transport.reconnect()  # an earlier failure may have been temporary
    ignored = transport.logins.ignored_keywords if transport.logins else ()
    return hosts.check_host(view, host, transport.layout, transport.ssh, ignored) if transport.ssh else []
