"""Selects the query host, a reachable host through which etcd is queried, and replaces it when it fails."""

from __future__ import annotations

import threading
from collections.abc import Callable, Container
from dataclasses import dataclass

from etcdtui.errors import Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.health import judge
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.remote.runner import Runner


@dataclass(frozen=True, slots=True)
class QueryHost:
    """The selected host. ``generation`` increases with each change, which identifies pipes of an earlier
    host.
    """

    host: str
    runner: Runner
    access: HostAccess
    sudo: tuple[str, ...]
    turn: int


class QueryHostSelector:
    """Keeps the same query host for as long as it responds. ``on_change`` is called after each change."""

    def __init__(self, state: ClusterState, on_change: Callable[[], None]) -> None:
        self._state = state
        self._on_change = on_change
        self._preferred = ""
        self._lock = threading.Lock()
        self._able: dict[str, tuple[Runner, HostAccess, tuple[str, ...]]] = {}
        self._chosen: QueryHost | None = None
        self._turn = 0

    def prefer(self, host: str) -> None:
        """Prefer this host, normally the one from the last run, whenever it is usable."""
        with self._lock:
            self._preferred = host

    def chosen(self) -> QueryHost:
        """Return the selected host. Raises Unreachable if there is none."""
        with self._lock:
            if self._chosen is None:
                raise Unreachable(
                    "No control plane host can be used to query etcd.", "See the findings for each host."
                )
            return self._chosen

    def usable(self) -> tuple[QueryHost, ...]:
        """Return every host that can query etcd now."""
        with self._lock:
            return tuple(QueryHost(host, *self._able[host], self._turn) for host in self._ranked())

    def etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        """Return a host other than ``avoid`` that has etcdctl, and the command prefix for it.

        Hosts with a healthy member are preferred, because etcdctl runs in the member's container. After that,
        the selected host is preferred.

        The commands are shown now but run later, so they contain no container ID, which a rollout would
        change. Raises Unreachable if there is no such host.
        """
        well = {row.host.name for row in judge(self._state.view()).members if row.well and row.host}
        with self._lock:
            chosen = self._chosen.host if self._chosen else ""
            for host in sorted(self._ranked(), key=lambda name: (name not in well, name != chosen)):
                _, access, sudo = self._able[host]
                if access.can_etcdctl and host != avoid:
                    return host, access.client(sudo).lasting
        raise Unreachable(
            "No control plane host with etcdctl can be reached.", "See the findings for each host."
        )

    def http_port(self, url: str) -> int | None:
        """Return the HTTP-only port of the etcd at ``url``, according to the manifest on its own host."""
        view = self._state.view()
        members = view.members.value.members if view.members.value else ()
        own = next((view.host_of(member) for member in members if url in member.client_urls), None)
        with self._lock:
            return self._able[own.name][1].http_port if own and own.name in self._able else None

    def able(self, host: str, runner: Runner, access: HostAccess, sudo: tuple[str, ...]) -> None:
        """Add a host that responds and can query etcd."""
        with self._lock:
            self._able[host] = (runner, access, sudo)
            stays = self._chosen is not None and not (
                self._chosen.host == host and self._chosen.access != access
            )
            if stays and self._chosen is not None:
                self._state.query_host(self._chosen.host, len(self._able))
        if not stays:
            self._choose()

    def unable(self, host: str) -> None:
        """Remove a host that is unreachable or cannot query etcd."""
        with self._lock:
            if self._able.pop(host, None) is None:
                return
            query_host = self._chosen
            if query_host is not None and query_host.host != host:
                self._state.query_host(query_host.host, len(self._able))
                return
        self._choose()

    def another(self, seen: Container[str]) -> bool:
        """Select a host that is not in ``tried``. Return False if there is none."""
        with self._lock:
            unseen = [host for host in self._ranked() if host not in seen]
            if not unseen:
                return False
            self._preferred = unseen[0]
        self._choose()
        return True

    def _ranked(self) -> list[str]:
        """Return the usable hosts. Those that can keep a pipe open come before etcdctl-only hosts."""
        return sorted(self._able, key=lambda host: (not self._able[host][1].can_pipe, host))

    def _choose(self) -> None:
        with self._lock:
            if not self._able:
                self._chosen = None
            else:
                host = self._preferred if self._preferred in self._able else self._ranked()[0]
                self._turn += 1
                self._chosen = QueryHost(host, *self._able[host], self._turn)
            # Do this under the lock, so that an older choice never overwrites a newer one.
            self._state.query_host(self._chosen.host if self._chosen else "", len(self._able))
        self._on_change()
