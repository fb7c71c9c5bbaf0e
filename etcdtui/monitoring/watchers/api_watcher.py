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
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.api_objects import NODES, collect, parse_nodes

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api import Api

FACTS_EVERY = 10.0  # seconds
PROBE = 3.0  # seconds; a busy server takes longer than one
# Served from the API server's cache, so it does not depend on etcd.
CACHED = (("resourceVersion", "0"),)
# The delay between two logins doubles after each failure.
FIRST_PAUSE, LONGEST_PAUSE = 5.0, 120.0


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
        on_answer: Callable[[], None],
    ) -> None:
        super().__init__("api", state)
        self._kubeconfig = kubeconfig
        self._context = context
        self._on_nodes, self._on_answer = on_nodes, on_answer
        self._api: Api | None = None
        self._login_problem: EtcdTuiError | None = None
        self._login_pause, self._login_due = FIRST_PAUSE, 0.0
        self._well = self._named = False
        self._due = 0.0

    def round(self) -> None:
        if self._api is None:
            from etcdtui.remote.kubernetes.api import Api

            self._api = Api(self._kubeconfig, self._context)
            if self.closed.is_set():
                self._api.close()
        if self._login_problem is not None or not self._api.server:
            self._log_in(self._api)
        try:
            self._ask(self._api)
        except AuthFailed as error:
            # Tokens and certificates expire: load the credentials again.
            self._log_in(self._api, error)
            self._ask(self._api)
        self._login_pause = FIRST_PAUSE

    def _log_in(self, api: Api, refused: EtcdTuiError | None = None) -> None:
        """Reload the credentials, backing off while that keeps failing.

        During the backoff, this raises ``auth_error`` or the last error, unless a poll was requested or the
        kubeconfig has changed.
        """
        problem = refused or self._login_problem
        if problem and not (self.poked or api.changed) and time.monotonic() < self._login_due:
            raise problem
        try:
            api.load()
            self._login_problem = None
        except EtcdTuiError as error:
            self._login_problem = error
            raise
        finally:
            self._login_due = time.monotonic() + self._login_pause
            self._login_pause = min(LONGEST_PAUSE, self._login_pause * 2)

    def _ask(self, api: Api) -> None:
        if time.monotonic() < self._due and self._well and not self.poked:
            # The cheapest request is enough to see that the API responds.
            api.get("/version", timeout=(PROBE, PROBE))
            return
        self._well = False
        if not self._named:
            with suppress(Forbidden, NotFound):
                self._on_nodes(parse_nodes(api.get_list(NODES, CACHED)))
            self._named = True
        from etcdtui.openshift.csrs import pending_count  # imported late to speed up startup

        facts = collect(api.get_list, api.get)
        pending = pending_count(api.get_list, facts, self.state.clock())
        facts = replace(facts, pending_csrs=pending, authenticated=api.authenticated)
        self._well, self._due = True, time.monotonic() + FACTS_EVERY
        self.state.api(facts)
        self._on_nodes(facts.nodes)
        self._on_answer()

    def failed(self, error: EtcdTuiError) -> None:
        self._well = False
        self.state.api_failed(problem_of(error))

    def release(self) -> None:
        if self._api is not None:
            self._api.close()
