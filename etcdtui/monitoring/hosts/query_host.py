"""Selects the query host, a reachable host through which etcd is queried, and replaces it when it fails."""

from __future__ import annotations

import threading
from collections.abc import Callable, Container
from dataclasses import dataclass
from typing import TYPE_CHECKING, NamedTuple

from etcdtui.errors import Unreachable
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.remote.runner import Runner

if TYPE_CHECKING:
    from etcdtui.etcd.commands import ClientAccess
    from etcdtui.model.cluster.view import EndpointView
    from etcdtui.openshift.host.host_output import HostAccess


@dataclass(frozen=True, slots=True)
class QueryHost:
    """The selected host. ``generation`` increases with each change, which identifies pipes of an earlier
    host.
    """

    host: str
    runner: Runner
    access: HostAccess
    sudo: tuple[str, ...]
    generation: int


class _Candidate(NamedTuple):
    """What is needed to query etcd from a host."""

    runner: Runner
    access: HostAccess
    sudo: tuple[str, ...]


class QueryHostSelector:
    """Keeps the same query host for as long as it responds. ``on_change`` is called after each change."""

    def __init__(self, state: ClusterState, on_change: Callable[[], None]) -> None:
        self._state = state
        self._on_change = on_change
        self._preferred = ""
        self._lock = threading.Lock()
        self._candidates: dict[str, _Candidate] = {}
        self._selected: QueryHost | None = None
        self._generation = 0

    def set_preferred_host(self, host: str) -> None:
        """Prefer this host, normally the one from the last run, whenever it is usable."""
        with self._lock:
            self._preferred = host

    def get_selected_host(self) -> QueryHost:
        """Return the selected host. Raises Unreachable if there is none."""
        with self._lock:
            if self._selected is None:
                raise Unreachable(
                    "No control plane host can be used to query etcd.", "See the findings for each host."
                )
            return self._selected

    def list_usable_hosts(self) -> tuple[QueryHost, ...]:
        """Return every host that can query etcd now."""
        with self._lock:
            return tuple(
                QueryHost(host, *self._candidates[host], self._generation) for host in self._rank_candidates()
            )

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        """Return a host other than ``avoid`` that has etcdctl, and the command prefix for it.

        Hosts with a healthy member are preferred, because etcdctl runs in the member's container. After that,
        the selected host is preferred.

        The commands are shown now but run later, so they contain no container ID, which a rollout would
        change. Raises Unreachable if there is no such host.
        """
        healthy_hosts = {
            row.host.name
            for row in assess_cluster(self._state.view()).health.members
            if row.is_healthy and row.host
        }
        with self._lock:
            selected = self._selected.host if self._selected else ""
            for host in sorted(
                self._rank_candidates(), key=lambda name: (name not in healthy_hosts, name != selected)
            ):
                _, access, sudo = self._candidates[host]
                if access.can_run_etcdctl and host != avoid:
                    return host, access.make_client_access(sudo).with_container_lookup
        raise Unreachable(
            "No control plane host with etcdctl can be reached.", "See the findings for each host."
        )

    def find_own_host(self, url: str) -> QueryHost | None:
        """Return the host of the member at ``url``, if it is known and can query etcd now."""
        view = self._state.view()
        members = view.members.value.members if view.members.value else ()
        own_host = next(
            (view.find_member_host(member) for member in members if url in member.client_urls), None
        )
        with self._lock:
            if own_host is None or own_host.name not in self._candidates:
                return None
            return QueryHost(own_host.name, *self._candidates[own_host.name], self._generation)

    def find_http_port(self, url: str) -> int | None:
        """Return the HTTP-only port of the etcd at ``url``, according to the manifest on its own host."""
        own_host = self.find_own_host(url)
        return own_host.access.http_port if own_host else None

    def get_gateway_host(self, endpoint: EndpointView) -> QueryHost:
        """Return the host from which the endpoint's gateway is used. Raises Unreachable."""
        if not endpoint.gateway_host:
            return self.get_selected_host()
        own_host = self.find_own_host(endpoint.url)
        if own_host is None:
            raise Unreachable(
                f"{endpoint.gateway_host} is not responding, and its etcd could only be queried from there.",
                "Try again.",
            )
        return own_host

    def add_candidate(self, host: str, runner: Runner, access: HostAccess, sudo: tuple[str, ...]) -> None:
        """Add a host that responds and can query etcd."""
        with self._lock:
            self._candidates[host] = _Candidate(runner, access, sudo)
            selected = self._selected
            # Select again if there is no query host yet, or if its access details have changed.
            must_select = selected is None or (selected.host == host and selected.access != access)
            if selected is not None and not must_select:
                self._state.set_query_host(selected.host, len(self._candidates))
        if must_select:
            self._select_host()

    def remove_candidate(self, host: str) -> None:
        """Remove a host that is unreachable or cannot query etcd."""
        with self._lock:
            if self._candidates.pop(host, None) is None:
                return
            query_host = self._selected
            if query_host is not None and query_host.host != host:
                self._state.set_query_host(query_host.host, len(self._candidates))
                return
        self._select_host()

    def select_untried_host(self, tried: Container[str]) -> bool:
        """Select a host that is not in ``tried``. Return False if there is none."""
        with self._lock:
            untried = [host for host in self._rank_candidates() if host not in tried]
            if not untried:
                return False
            self._preferred = untried[0]
        self._select_host()
        return True

    def _rank_candidates(self) -> list[str]:
        """Return the usable hosts. Those that can keep a pipe open come before etcdctl-only hosts."""
        return sorted(
            self._candidates, key=lambda host: (not self._candidates[host].access.can_open_pipe, host)
        )

    def _select_host(self) -> None:
        """Select the preferred host if it is usable, and otherwise the best candidate."""
        with self._lock:
            if not self._candidates:
                self._selected = None
            else:
                host = self._preferred if self._preferred in self._candidates else self._rank_candidates()[0]
                self._generation += 1
                self._selected = QueryHost(host, *self._candidates[host], self._generation)
            # Do this under the lock, so that an older choice never overwrites a newer one.
            self._state.set_query_host(self._selected.host if self._selected else "", len(self._candidates))
        self._on_change()
