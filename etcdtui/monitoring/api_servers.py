"""Queries each API server on its own, because a load balancer shows only one of their caches."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Protocol

from etcdtui.errors import EtcdTuiError, RequestTimedOut, UnexpectedOutput
from etcdtui.openshift import api_cache, watches
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.watches import WatchResult
from etcdtui.parallel import Failure, Value, call_for_each
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.runner import Runner
from etcdtui.runtime import Runtime

TEST_WATCH_SECONDS = 3
CACHE_TIMEOUTS = (3.0, 4.0)  # seconds; a cache answers at once or not at all
QUERY_TIMEOUT = 30.0  # seconds for all hosts together


class ApiReader(Protocol):
    """Reads from one API server, or from whichever the load balancer chooses."""

    def get(self, path: str, *, timeout: tuple[float, float] = ...) -> dict[str, Any]: ...
    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]: ...


class ApiServerAccess(Protocol):
    """The part of a cluster that leads to its API servers."""

    @property
    def runtime(self) -> Runtime: ...
    def get_layout(self, host: str) -> Layout: ...
    def runner(self, host: str) -> Runner: ...
    def get_api_client(self) -> ApiReader: ...


@dataclass(frozen=True, slots=True)
class ApiServerResult[T]:
    """The answer of one API server. If ``value`` is None, ``error`` says why it was not checked."""

    host: str
    value: T | None = None
    error: str = ""

    @property
    def is_sample(self) -> bool:
        """Whether the load balancer chose the server, so that the result vouches for no particular host."""
        return not self.host


def read_cached_revisions(
    access: ApiServerAccess, hosts: Sequence[str], *, may_sample: bool = True
) -> tuple[ApiServerResult[int], ...]:
    """Return the highest revision in each server's cache. This works while etcd is stopped.

    It is a lower bound, because the caches of other kinds may be ahead by the most recent writes.
    """
    return query_api_servers(access, hosts, read_cached_revision, may_sample=may_sample)


def probe_watches(
    access: ApiServerAccess, hosts: Sequence[str], revision: int
) -> tuple[ApiServerResult[WatchResult], ...]:
    """Return how each server answers a watch from ``revision``: GONE, SILENT or CHANGES."""

    def probe_watch(api: ApiReader) -> WatchResult:
        events = api.watch(watches.TEST_WATCH_PATH, revision, TEST_WATCH_SECONDS)
        result, detail = watches.classify_watch_events(events)
        if result is WatchResult.ERROR:
            raise UnexpectedOutput(f"The API server answered a watch with an error ({detail}).")
        return result

    return query_api_servers(access, hosts, probe_watch)


def query_api_servers[T](
    access: ApiServerAccess, hosts: Sequence[str], query: Callable[[ApiReader], T], *, may_sample: bool = True
) -> tuple[ApiServerResult[T], ...]:
    """Run ``query`` against the API server of each host, and return the results in the order of ``hosts``.

    If a host was not checked, a sample through the load balancer follows, provided that it succeeds.
    """

    def query_host(host: str) -> T:
        return query(HostApiClient(access.runner(host), access.get_layout(host), read_only=True))

    outcomes = call_for_each("querying an API server", query_host, hosts, QUERY_TIMEOUT, access.runtime)
    results: list[ApiServerResult[T]] = []
    for host, outcome in outcomes.items():
        if isinstance(outcome, Value):
            results.append(ApiServerResult(host, outcome.value))
        elif isinstance(outcome, Failure):
            results.append(ApiServerResult(host, error=outcome.error.message))
        else:
            results.append(ApiServerResult(host, error=f"The API server on {host} did not respond in time."))
    # The load balancer leads to the same servers, so it would only add another timeout to an outage.
    do_all_hang = all(
        isinstance(outcome, Failure) and isinstance(outcome.error, RequestTimedOut)
        for outcome in outcomes.values()
    )
    is_incomplete = any(result.value is None for result in results) and not do_all_hang
    if may_sample and (not results or is_incomplete):
        results += sample_api_server(access, query)
    return tuple(results)


def sample_api_server[T](
    access: ApiServerAccess, query: Callable[[ApiReader], T]
) -> tuple[ApiServerResult[T], ...]:
    """Run ``query`` through the load balancer. Return its result, or nothing if it fails."""
    try:
        return (ApiServerResult("", query(access.get_api_client())),)
    except EtcdTuiError:
        return ()


def read_cached_revision(api: ApiReader) -> int:
    """Return the highest revision in the caches of ConfigMaps and Leases."""
    configmaps_path, leases_path = api_cache.REVISION_PATHS
    revision = api_cache.parse_resource_version(api.get(configmaps_path, timeout=CACHE_TIMEOUTS))
    with suppress(EtcdTuiError):  # the Leases only refine the result
        revision = max(
            revision, api_cache.parse_resource_version(api.get(leases_path, timeout=CACHE_TIMEOUTS))
        )
    return revision
