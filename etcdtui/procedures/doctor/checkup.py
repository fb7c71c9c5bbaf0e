"""Run all checks in parallel, each with a deadline."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from pathlib import Path

from etcdtui.config.clusters import ClusterConfig
from etcdtui.errors import ConfigError
from etcdtui.model.cluster.health import judge, not_in_cluster
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.problems import Fault
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import hosts_read, places_listed
from etcdtui.procedures.doctor import hosts
from etcdtui.procedures.doctor.api import check_api
from etcdtui.procedures.doctor.backups import find_verdict, judge_backups
from etcdtui.procedures.doctor.places import check_local, check_store
from etcdtui.procedures.doctor.results import Code, Result, Topic, attribute, blame_api, merge

FIRST_VIEW = 30.0  # seconds to discover and read the hosts, and to list the stores
CHECK = 25.0  # seconds for each check after that
MANIFESTS = 5.0  # seconds to read the manifests on hosts
_INCLUDED = {Topic.API: (Topic.RIGHTS,), Topic.SSH: (Topic.SUDO, *hosts.AS_ROOT), Topic.STORE: (Topic.KEY,)}


class Task:
    """Runs a check in a daemon thread, because an unreachable network share can block forever."""

    def __init__(self, topic: Topic, check: Callable[[], list[Result]], seconds: float = CHECK) -> None:
        self._late = Result(
            topic, Code.NO_ANSWER, f"No answer within {seconds:g} s.", blocked=_INCLUDED.get(topic, ())
        )
        self._end = time.monotonic() + seconds
        self._future: Future[list[Result]] = Future()
        threading.Thread(target=self._run, args=(check,), name=f"check {topic}", daemon=True).start()

    def _run(self, check: Callable[[], list[Result]]) -> None:
        try:
            self._future.set_result(check())
        except Exception as error:  # a bug; ``wait`` raises it again
            self._future.set_exception(error)

    def wait(self) -> list[Result]:
        try:
            return self._future.result(max(0.0, self._end - time.monotonic()))
        except TimeoutError:
            return [self._late]


def check_all(cluster: Cluster, config: ClusterConfig, state: Path) -> tuple[Result, ...]:
    """Run every check and return the merged results.

    ``cluster`` must be started, and is read-only whatever ``config`` says. ``state_directory`` is where the
    journal is kept.
    """
    api = Task(Topic.API, partial(check_api, config, cluster.objects), FIRST_VIEW + CHECK)
    end = time.monotonic() + FIRST_VIEW
    if config.hosts or config.kubeconfig is not None:
        cluster.wait(are_hosts_known, FIRST_VIEW)
    on_hosts = Task(Topic.SSH, partial(_check_hosts, cluster, config), CHECK + MANIFESTS)
    view = cluster.wait(places_listed, max(MANIFESTS, end - time.monotonic()))
    local = Task(Topic.LOCAL, partial(check_local, view, config.backups.directory, state))
    keys = {store.name: store.identity for store in cluster.backup_locations.stores}
    stores = {s.name: Task(Topic.STORE, partial(check_store, view, s, keys[s.name])) for s in config.stores}
    results = judge_backups(cluster.wait(lambda later: find_verdict(later) is not None, MANIFESTS))
    results += [*api.wait(), *on_hosts.wait(), *local.wait()]
    for name, task in stores.items():
        results += attribute(name, task.wait())
    if not stores:
        sentence = "No store: off the cluster, only this machine has backups."
        results.append(Result(Topic.STORE, Code.NOT_CONFIGURED, sentence))
    return merge(blame_api(results))


def are_hosts_known(view: ClusterView) -> bool:
    """Return whether every host has been read or has failed.

    A timeout is not final if the checks would take it from the view instead of querying the host themselves.
    It is retried, because the first command in a pod is slow on a busy cluster.
    """
    problems = [host.facts.problem for host in view.hosts if host.link.problem is None]
    if view.api.problem is None:
        problems += [host.link.problem for host in view.hosts if host.reach is Reach.API]
    return hosts_read(view) and not any(one and one.fault is Fault.SILENT for one in problems)


def _check_hosts(cluster: Cluster, config: ClusterConfig) -> list[Result]:
    view = cluster.view()
    health, named = judge(view), {host.name for host in config.hosts}
    current = [h for h in view.hosts if h.name in named or not not_in_cluster(view, health, h)]
    if not current:
        return [hosts.explain_no_host(config, view)]
    tasks = {host.name: Task(Topic.SSH, partial(_check_host, cluster, view, host)) for host in current}
    found = {name: task.wait() for name, task in tasks.items()}
    # SSH may only have been tried speculatively. It is not tried at all with reach = "api", or if a node has
    # this machine's address.
    only_tried = hosts.lacks_ssh(config, found) and any(found.values())
    without = {name: cluster.layout_of(name) for name, got in found.items() if only_tried or not got}
    results = [one for name, got in found.items() if name not in without for one in attribute(name, got)]
    if without:
        tried = [one for name in without for one in found[name]]
        results += hosts.judge_without_ssh(cluster.view(), without, tried)
    return [*results, *hosts.explain_hostless(cluster.view())]


def _check_host(cluster: Cluster, view: ClusterView, host: HostView) -> list[Result]:
    """Check one host over SSH. Return no results if it is not reached by SSH."""
    try:
        way = cluster.runner(host.name)
    except ConfigError as error:  # its settings do not allow any transport
        problem = host.link.problem or error
        return [hosts.explain_login(ConfigError(problem.message, problem.hint))]
    way.reconnect()  # an earlier failure may have been temporary
    return hosts.check_host(view, host, way.layout, way.ssh) if way.ssh else []
