"""Polls the optional Kubernetes API to see whether it responds, and reads its facts every ten seconds."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from etcdtui.errors import AuthFailed, EtcdTuiError, Forbidden, NotFound
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.api_objects import NODES_PATH, collect_api_facts, parse_nodes

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

FACTS_INTERVAL = 10.0  # seconds
PROBE_TIMEOUT = 3.0  # seconds; a busy server takes longer than one
# Served from the API server's cache, so it does not depend on etcd.
FROM_CACHE_QUERY = (("resourceVersion", "0"),)
# The delay between two logins doubles after each failure.
INITIAL_LOGIN_BACKOFF_SECONDS, MAX_LOGIN_BACKOFF_SECONDS = 5.0, 120.0


class ApiWatcher(Watcher):
    """Polls the Kubernetes API.

    ``on_nodes`` receives the control plane nodes. At startup they are fetched before anything else, because
    they may be the only route to etcd. ``on_response`` is called after every complete result.
    """

    period = 1.5

    def __init__(
        self,
        kubeconfig: str | None,
        context: str | None,
        state: ClusterState,
        on_nodes: Callable[[Sequence[NodeFacts]], None],
        on_response: Callable[[], None],
    ) -> None:
        super().__init__("api", state)
        self._kubeconfig = kubeconfig
        self._context = context
        self._on_nodes, self._on_response = on_nodes, on_response
        self._api: ApiClient | None = None
        self._login_problem: EtcdTuiError | None = None
        self._login_backoff, self._next_login_at = INITIAL_LOGIN_BACKOFF_SECONDS, 0.0
        self._is_healthy = self._has_listed_nodes = False
        self._next_facts_at = 0.0

    def poll(self) -> None:
        if self._api is None:
            from etcdtui.remote.kubernetes.api_client import ApiClient

            self._api = ApiClient(self._kubeconfig, self._context)
            if self.closed.is_set():
                self._api.close()
        if self._login_problem is not None or not self._api.server:
            self._log_in(self._api)
        try:
            self._query_api(self._api)
        except AuthFailed as error:
            # Tokens and certificates expire: load the credentials again.
            self._log_in(self._api, error)
            self._query_api(self._api)
        self._login_backoff = INITIAL_LOGIN_BACKOFF_SECONDS

    def _log_in(self, api: ApiClient, auth_error: EtcdTuiError | None = None) -> None:
        """Reload the credentials, backing off while that keeps failing.

        During the backoff, this raises ``auth_error`` or the last error, unless a poll was requested or the
        kubeconfig has changed.
        """
        problem = auth_error or self._login_problem
        if (
            problem
            and not (self.poll_was_requested or api.is_kubeconfig_changed)
            and time.monotonic() < self._next_login_at
        ):
            raise problem
        try:
            api.load()
            self._login_problem = None
        except EtcdTuiError as error:
            self._login_problem = error
            raise
        finally:
            self._next_login_at = time.monotonic() + self._login_backoff
            self._login_backoff = min(MAX_LOGIN_BACKOFF_SECONDS, self._login_backoff * 2)

    def _query_api(self, api: ApiClient) -> None:
        """Read the API's facts if they are due, and otherwise only check that it responds."""
        if time.monotonic() < self._next_facts_at and self._is_healthy and not self.poll_was_requested:
            # The cheapest request is enough to see that the API responds.
            api.get("/version", timeout=(PROBE_TIMEOUT, PROBE_TIMEOUT))
            return
        self._is_healthy = False
        if not self._has_listed_nodes:
            with suppress(Forbidden, NotFound):
                self._on_nodes(parse_nodes(api.get_list(NODES_PATH, FROM_CACHE_QUERY)))
            self._has_listed_nodes = True
        from etcdtui.openshift.csrs import list_pending_csr_nodes  # imported late to speed up startup

        facts = collect_api_facts(api.get_list, api.get)
        pending = list_pending_csr_nodes(api.get_list, facts, self.state.clock())
        facts = replace(facts, csr_nodes=pending, authenticated=api.is_server_verified)
        self._is_healthy = True
        self._next_facts_at = time.monotonic() + FACTS_INTERVAL
        self.state.set_api_facts(facts)
        self._on_nodes(facts.nodes)
        self._on_response()

    def record_error(self, error: EtcdTuiError) -> None:
        self._is_healthy = False
        self.state.record_api_failure(make_problem(error))

    def release(self) -> None:
        if self._api is not None:
            self._api.close()
