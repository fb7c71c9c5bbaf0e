"""Checks from time to time that the cache of every API server agrees with etcd."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.invariants.api_caches import (
    CacheCheck,
    CacheState,
    CacheSurvey,
    ObjectVersions,
    compare_cache,
)
from etcdtui.model.cluster.invariants.checks import find_cache_survey, list_accessible_hosts
from etcdtui.model.cluster.member_state import build_member_rows
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.monitoring.api_servers import (
    ApiReader,
    ApiServerAccess,
    ApiServerResult,
    query_api_servers,
    sample_api_server,
)
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.readiness import are_members_queried, has_tried_ssh
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift import api_cache
from etcdtui.parallel import BackgroundCall
from etcdtui.remote.etcdctl_client import EtcdctlClient

ROUTINE_CHECK_INTERVAL = 300.0  # seconds; each check starts oc on every host, and etcdctl on one
REPEATED_CHECK_INTERVAL = 30.0  # after a refresh, and while a host's API server does not answer
STALE_CHECK_INTERVAL, LAGGING_CHECK_INTERVAL = 10.0, 4.0
STARTUP_POLL_INTERVAL, POLL_INTERVAL = 0.3, 2.0


class ApiCacheWatcher(Watcher):
    """Starts a check when one is due. A poll does not wait for it, so it never delays a refresh."""

    period = STARTUP_POLL_INTERVAL
    is_aligned = True

    def __init__(self, state: ClusterState, selector: QueryHostSelector, access: ApiServerAccess) -> None:
        super().__init__("API caches", state)
        self._selector, self._access = selector, access
        self._call: BackgroundCall[None] | None = None
        self._was_refreshed = False

    def poll(self) -> None:
        self._was_refreshed |= self.poll_was_requested
        view = self.read_view()
        if (self._call is not None and self._call.is_running) or not are_members_queried(view):
            return
        rows = build_member_rows(view)
        voters = sorted((row for row in rows if row.is_voting), key=lambda row: not row.is_healthy)
        url = next((row.endpoint.url for row in voters if row.endpoint), None)
        if url and self._is_due(find_cache_survey(view, rows), view):
            self._was_refreshed = False
            self._call = BackgroundCall(
                "checking the API caches", partial(self._check, self.state.view(), url)
            )
        elif has_tried_ssh(view):
            self.period = POLL_INTERVAL

    def record_error(self, error: EtcdTuiError) -> None:
        """Do nothing, because a check records its own errors."""

    def _is_due(self, previous: CacheSurvey | None, view: ClusterView) -> bool:
        if previous is None or previous.skipped_hosts & list_accessible_hosts(view):
            return True
        unchecked_hosts = {check.host for check in previous.select(CacheState.NOT_CHECKED)}
        interval = ROUTINE_CHECK_INTERVAL
        if previous.select(CacheState.LAGGING):
            interval = LAGGING_CHECK_INTERVAL
        elif previous.select(CacheState.STALE):
            interval = STALE_CHECK_INTERVAL
        elif self._was_refreshed or unchecked_hosts & list_accessible_hosts(view):
            interval = REPEATED_CHECK_INTERVAL
        return view.now - previous.started_at >= interval

    def _check(self, view: ClusterView, url: str) -> None:
        def read_etcd(revision: int) -> ObjectVersions:
            host, client_access = self._selector.find_etcdctl()
            return read_stored_versions(
                EtcdctlClient(self._access.runner(host), client_access), url, revision
            )

        self.state.set_api_caches(survey_caches(view, self._access, read_etcd))


def survey_caches(
    view: ClusterView, access: ApiServerAccess, read_etcd: Callable[[int], ObjectVersions]
) -> CacheSurvey:
    """Compare the caches with etcd. A silent host is skipped, because its timeout would delay the result."""
    rows, accessible = build_member_rows(view), list_accessible_hosts(view)
    hosts = [row.host for row in rows if row.host]
    servers = [host for host in hosts if not (host.facts.value and host.facts.value.is_arbiter)]
    skipped = [host for host in servers if host.name not in accessible]
    queried_names = [host.name for host in servers if host.name in accessible]
    # Only if a host is reached through the API is it certain that this API belongs to this etcd.
    may_sample = any(not host.access_method.has_host_access and not host.link.problem for host in skipped)
    results = list(query_api_servers(access, queried_names, read_cached_versions, may_sample=False))
    if may_sample:
        results += sample_api_server(access, read_cached_versions)
    results += (ApiServerResult(host.name, error=_explain_skipped_host(host)) for host in skipped)
    results += (
        ApiServerResult(row.member.label, error=f"The host of {row.member.label} is not known.")
        for row in rows
        if row.host is None
    )
    survey = compare_caches(results, read_etcd, find_cache_survey(view, rows), view.now)
    return replace(survey, skipped_hosts=frozenset(host.name for host in skipped))


def _explain_skipped_host(host: HostView) -> str:
    return host.link.problem.message if host.link.problem else f"There is no SSH connection to {host.name}."


def read_cached_versions(api: ApiReader) -> ObjectVersions:
    return api_cache.parse_cached_versions(api.get(api_cache.COMPARED_OBJECTS_PATH))


def read_stored_versions(etcdctl: EtcdctlClient, url: str, revision: int) -> ObjectVersions:
    """Read the compared objects' keys with quorum, as of ``revision``, or the latest ones if that is 0."""
    arguments = ("get", api_cache.COMPARED_KEY_PREFIX, "--prefix", "--keys-only", f"--rev={revision}")
    response = etcdctl.request_json("list ConfigMaps", *arguments, url=url, command_timeout="5s")
    return api_cache.parse_stored_versions(response, revision)


def compare_caches(
    results: Sequence[ApiServerResult[ObjectVersions]],
    read_etcd: Callable[[int], ObjectVersions],
    previous: CacheSurvey | None,
    now: float,
) -> CacheSurvey:
    """Read etcd, which must happen after the caches were read, and compare each cache with it."""
    read_once = cache(read_etcd)

    def check_server(result: ApiServerResult[ObjectVersions]) -> CacheCheck:
        host, cached = result.host, result.value
        if cached is None:
            return CacheCheck(host, CacheState.NOT_CHECKED, result.error.rstrip("."))
        earlier = previous.find(host) if previous else None
        check = compare_cache(host, cached, read_once(0), earlier, now)
        if check.state is CacheState.LAGGING:
            with suppress(EtcdTuiError):  # that revision may be compacted
                exact_check = compare_cache(host, cached, read_once(cached.revision), None, now)
                if exact_check.state is CacheState.STALE:
                    return exact_check
        return check

    try:
        return CacheSurvey(now, tuple(map(check_server, results)))
    except EtcdTuiError as error:
        reason = error.message.rstrip(".")
        return CacheSurvey(
            now, tuple(CacheCheck(result.host, CacheState.NOT_CHECKED, reason) for result in results)
        )
