"""Polls the Kubernetes API to see whether it responds, and reads its facts: with the login, or via a host."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from etcdtui.errors import AuthFailed, ClusterMismatch, EtcdTuiError, Forbidden, NotFound, TimedOut
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.api_reader import ApiReadings
from etcdtui.monitoring.api_router import ApiRouter, is_route_failure
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.readiness import has_lost_quorum
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.api_objects import NODES_PATH, parse_nodes
from etcdtui.openshift.api_parts import READ_SEQUENCES, list_first_requests
from etcdtui.parallel import BackgroundCall, Failure, Timeout
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.kubernetes.api_errors import AnonymousForbidden

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

FACTS_INTERVAL = 10.0  # seconds
# Through a host, each request starts oc there. After a failure, it is one request for each host.
HOST_FACTS_INTERVAL, HOST_RETRY_INTERVAL = 30.0, 10.0
LOGIN_RETRY_INTERVAL = 5.0  # while a host stands in
PROBE_TIMEOUT = 3.0  # seconds, unless the API is known to be slow; a busy server takes longer than one
# For this long, the parts wait for each other, so that a prompt API changes the view only once.
PROMPT_ANSWER_SECONDS = 0.5
# For this long, one part is read after the other, because a nearby API answers faster than TLS connects.
ONE_CONNECTION_SECONDS = 0.25
# A poll waits this long for a part. One that takes longer must not let the others become outdated.
PARTS_TIMEOUT = 25.0
# Served from the API server's cache, so it does not depend on etcd.
FROM_CACHE_QUERY = (("resourceVersion", "0"),)
# The delay between two logins doubles after each failure.
INITIAL_LOGIN_BACKOFF_SECONDS, MAX_LOGIN_BACKOFF_SECONDS = 5.0, 120.0
_ORDERED_PARTS = tuple(part for sequence in READ_SEQUENCES for part in sequence)


class ApiWatcher(Watcher):
    """Polls the Kubernetes API.

    ``on_nodes`` receives the control plane nodes. At startup they are fetched before anything else, because
    they may be the only route to etcd. ``on_response`` is called after every reading of the parts.
    """

    period = 1.5

    def __init__(
        self,
        kubeconfig: str | None,
        context: str | None,
        state: ClusterState,
        router: ApiRouter,
        on_nodes: Callable[[Sequence[NodeFacts]], None],
        on_response: Callable[[], None],
    ) -> None:
        super().__init__("api", state)
        self._kubeconfig = kubeconfig
        self._context = context
        self._router = router
        self._on_nodes, self._on_response = on_nodes, on_response
        self._api: ApiClient | None = None
        self._login_problem: EtcdTuiError | None = None
        self._login_backoff, self._next_login_at = INITIAL_LOGIN_BACKOFF_SECONDS, 0.0
        self._is_healthy = self._has_listed_nodes = False
        self._next_facts_at = 0.0
        self._readings = ApiReadings(state.clock)
        self._calls: dict[tuple[ApiPart, ...], BackgroundCall[None]] = {}
        self._publish_lock = threading.Lock()
        self._is_collecting = False  # answers are held back for the prompt ones among the others
        self._has_answer = False  # to a request of the latest poll
        self._answer_seconds = 0.0  # how long the last answer took
        self._login_check: BackgroundCall[None] | None = None
        self._next_login_check_at = self._next_host_read_at = 0.0
        self._had_quorum = True

    def poll(self) -> None:
        router = self._router
        if router.has_login and router.is_using_hosts:
            self._check_login_in_background()
        is_checking_login = self._login_check is not None and self._login_check.is_running
        if router.has_login and not router.is_using_hosts and not is_checking_login:
            try:
                self._use_login(self._query_api)
            except EtcdTuiError as error:
                self._is_healthy = False
                if is_route_failure(error) and self._is_awaiting_hosts():
                    return
                if not router.can_stand_in(error):
                    raise
                self._has_listed_nodes &= not isinstance(error, AuthFailed)
            else:
                self._next_host_read_at = 0.0
                return
        if not self._is_awaiting_hosts():
            self._poll_hosts()

    # the hosts

    def _is_awaiting_hosts(self) -> bool:
        """Return whether the API is still late after a short wait for the hosts."""
        if self._router.is_awaiting_hosts():
            self.state.wait(
                lambda _: self.closed.is_set() or not self._router.is_awaiting_hosts(), self.period
            )
        return self._router.is_awaiting_hosts()

    def _poll_hosts(self) -> None:
        view = self.read_view()
        if not view.api_configured:
            return
        has_quorum = not has_lost_quorum(view)
        is_due = time.monotonic() >= self._next_host_read_at or has_quorum != self._had_quorum
        if not (is_due or self.poll_was_requested):
            return
        self._is_healthy, self._had_quorum = False, has_quorum
        try:
            has_errors = self._router.call_hosts(self._read_parts_via_host)
        except EtcdTuiError:
            self._next_host_read_at = time.monotonic() + HOST_RETRY_INTERVAL
            raise
        self._next_host_read_at = time.monotonic() + (
            HOST_RETRY_INTERVAL if has_errors else HOST_FACTS_INTERVAL
        )
        self._has_answer = True
        self._publish(None)
        self._on_response()

    def _read_parts_via_host(self, api: HostApiClient) -> bool:
        """Return whether a part has failed. Raises an error if all have."""
        api.prefetch(list_first_requests())
        errors = [self._readings.read(part, api.get_list, api.get) for part in _ORDERED_PARTS]
        failures = [error for error in errors if error is not None]
        if len(failures) >= len(READ_SEQUENCES):
            raise failures[0]
        return bool(failures)

    # the login

    def _check_login_in_background(self) -> None:
        """A dead load balancer takes seconds to fail, which must not delay the reading through a host."""
        is_running = self._login_check is not None and self._login_check.is_running
        if is_running or not (self.poll_was_requested or time.monotonic() >= self._next_login_check_at):
            return
        self._next_login_check_at = time.monotonic() + LOGIN_RETRY_INTERVAL

        def probe(api: ApiClient) -> None:
            # /version would not do, because it needs neither credentials nor etcd.
            self._get(api.get, NODES_PATH, (("limit", "1"),), (PROBE_TIMEOUT, PROBE_TIMEOUT))
            self._router.identity.check_login(api)

        self._login_check = BackgroundCall("trying the login", partial(self._use_login, probe))
        self._login_check.wait_at_most(PROMPT_ANSWER_SECONDS)

    def _use_login(self, query: Callable[[ApiClient], None]) -> None:
        try:
            self._log_in_and_query(query)
        except EtcdTuiError as error:
            if isinstance(error, ClusterMismatch):
                self._readings.clear()
            self._router.record_login_result(error)
            raise
        self._router.record_login_result(None)

    def _log_in_and_query(self, query: Callable[[ApiClient], None]) -> None:
        if self._api is None:
            from etcdtui.remote.kubernetes.api_client import ApiClient

            self._api = ApiClient(self._kubeconfig, self._context)
            if self.closed.is_set():
                self._api.close()
        if self._login_problem is not None or not self._api.server or self._api.is_kubeconfig_changed:
            self._log_in(self._api)
        try:
            query(self._api)
        except (AuthFailed, AnonymousForbidden) as error:
            # Tokens and certificates expire: load the credentials again.
            self._log_in(self._api, error)
            query(self._api)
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
        self._router.identity.check_login(api)
        is_due = time.monotonic() >= self._next_facts_at or self.poll_was_requested
        if self._is_healthy and not is_due:
            # The cheapest request is enough to see that the API responds.
            seconds = max(PROBE_TIMEOUT, 2 * self._answer_seconds)
            api.get("/version", timeout=(PROBE_TIMEOUT, seconds))
            return
        self._is_healthy = False
        if not self._has_listed_nodes:
            listing = BackgroundCall("listing nodes", partial(self._list_nodes, api), PROMPT_ANSWER_SECONDS)
            if isinstance(outcome := listing.wait(), Failure):
                raise outcome.error
        self._next_facts_at = time.monotonic() + FACTS_INTERVAL
        self._read_parts(api)
        self._is_healthy = True
        self._on_response()

    def _list_nodes(self, api: ApiClient) -> None:
        with suppress(Forbidden, NotFound):
            nodes = parse_nodes(api.get_list(NODES_PATH, FROM_CACHE_QUERY))
            with self._publish_lock:
                self._on_nodes(nodes)
        self._has_listed_nodes = True

    def _read_parts(self, api: ApiClient) -> None:
        """Read all parts side by side. Raises an error if none of them could be read."""
        started_at = time.monotonic()
        self._is_collecting, self._has_answer = True, False
        for sequence in READ_SEQUENCES:
            if sequence not in self._calls or not self._calls[sequence].is_running:
                read = partial(self._read_sequence, api, sequence)
                self._calls[sequence] = BackgroundCall(f"reading {sequence[0].subject}", read)
                self._calls[sequence].wait_at_most(started_at + ONE_CONNECTION_SECONDS - time.monotonic())
        for seconds in (PROMPT_ANSWER_SECONDS, PARTS_TIMEOUT):
            outcomes = [
                call.wait_at_most(started_at + seconds - time.monotonic()) for call in self._calls.values()
            ]
            self._is_collecting = False
            self._publish(api)
            if Timeout() not in outcomes:
                break
        errors = [outcome.error for outcome in outcomes if isinstance(outcome, Failure)]
        is_login_lost = bool(errors) and isinstance(errors[0], AuthFailed)
        if not self._has_answer or is_login_lost:
            raise errors[0] if errors else TimedOut(f"The API {api.server} has not responded.")

    def _read_sequence(self, api: ApiClient, sequence: tuple[ApiPart, ...]) -> None:
        for part in sequence:
            started_at = time.monotonic()
            error = self._readings.read(part, partial(self._get, api.get_list), partial(self._get, api.get))
            if error is None:
                self._has_answer, self._answer_seconds = True, time.monotonic() - started_at
            if not self._is_collecting:
                self._publish(api)
            if error is not None:
                raise error

    def _get(self, get: Callable[..., Any], path: str, *arguments: Any) -> Any:
        return self._router.watch_for_refusal(("get", path), partial(get, path, *arguments))

    def _publish(self, login: ApiClient | None) -> None:
        """Put the readings into the view, once the API has shown that it responds. Raises ClusterMismatch."""
        with self._publish_lock:
            if not self._has_answer or self.closed.is_set():
                return
            facts = self._readings.combine(authenticated=login is None or login.is_server_verified)
            if login is not None:
                self._router.identity.check_login_facts(login.server, facts)
            self.state.set_api_facts(facts)
            if not isinstance(facts.nodes, Unknown):
                self._on_nodes(facts.nodes)

    def record_error(self, error: EtcdTuiError) -> None:
        self._is_healthy = False
        if isinstance(error, AuthFailed):
            self._has_listed_nodes = False  # the next poll tries the login with one request, not with all
        self._readings.forget_problems()
        self.state.record_api_failure(make_problem(error))

    def release(self) -> None:
        if self._api is not None:
            self._api.close()
