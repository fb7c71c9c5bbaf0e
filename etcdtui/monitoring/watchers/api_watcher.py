"""Polls the Kubernetes API to see whether it responds, and reads its facts: with the login, or via a host."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any

from etcdtui.errors import AuthFailed, ClusterMismatch, EtcdTuiError, Forbidden, NotFound, TimedOut
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.api_needs import ApiNeeds
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.monitoring.api_reader import ApiReadings
from etcdtui.monitoring.api_router import ApiRouter, is_route_failure
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.readiness import has_lost_quorum
from etcdtui.monitoring.watchers.watcher import Watcher
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.api_parts import READ_SEQUENCES
from etcdtui.openshift.node_lists import fetch_cached_nodes
from etcdtui.parallel import BackgroundCall, Failure, Timeout
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.kubernetes.api_errors import AnonymousForbidden

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.api_client import ApiClient

FACTS_INTERVAL = 10.0  # seconds
DISTANT_FACTS_INTERVAL = 27.0  # while etcd is healthy; just often enough for the parts to stay current
# Through a host, each request starts curl or oc. After a failure, it is one request for each host.
HOST_FACTS_INTERVAL, HOST_RETRY_INTERVAL = 30.0, 10.0
LOGIN_RETRY_INTERVAL = 5.0  # while a host stands in
PROBE_TIMEOUT = 3.0  # seconds, unless the API is known to be slow; a busy server takes longer than one
# For this long, the parts wait for each other, so that a prompt API changes the view only once.
PROMPT_ANSWER_SECONDS = 0.5
# For this long, one part is read after the other, because a nearby API answers faster than TLS connects.
ONE_CONNECTION_SECONDS = 0.25
# A poll waits this long for a part. One that takes longer must not let the others become outdated.
PARTS_TIMEOUT = 25.0
MAX_READ_ROUNDS = 3  # the Nodes may call for all certificate requests, and those for another Node
# The delay between two logins doubles after each failure.
INITIAL_LOGIN_BACKOFF_SECONDS, MAX_LOGIN_BACKOFF_SECONDS = 5.0, 120.0

Sequences = Sequence[tuple[ApiPart, ...]]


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
        super().__init__("api", state, "the API")
        self._kubeconfig = kubeconfig
        self._context = context
        self._router = router
        self._on_nodes, self._on_response = on_nodes, on_response
        self._api: ApiClient | None = None
        self._login_problem: EtcdTuiError | None = None
        self._login_backoff, self._next_login_at = INITIAL_LOGIN_BACKOFF_SECONDS, 0.0
        self._is_healthy = self._has_listed_nodes = False
        self._asked_at: dict[ApiPart, float] = {}  # monotonic
        self._parts_to_request: set[ApiPart] = set()  # by the next poll
        self._requested_parts: Collection[ApiPart] = tuple(ApiPart)  # of this poll, if it was requested
        self._readings = ApiReadings(state.clock)
        self._calls: dict[tuple[ApiPart, ...], BackgroundCall[None]] = {}
        self._publish_lock = threading.Lock()
        self._is_collecting = False  # answers are held back for the prompt ones among the others
        self._has_answer = False  # to a request of the latest poll
        self._answer_seconds = 0.0  # how long the last answer took
        self._login_check: BackgroundCall[None] | None = None
        self._next_login_check_at = self._next_host_read_at = 0.0
        self._had_quorum = True

    def request_poll(self) -> float:
        return self.request_parts(tuple(ApiPart))

    def request_parts(self, parts: Collection[ApiPart]) -> float:
        """Like ``request_poll``, but the other parts are read only if they are due."""
        with self._poll_start_lock:
            self._parts_to_request.update(parts)
            return super().request_poll()

    def prepare_poll(self) -> None:
        self._requested_parts, self._parts_to_request = self._parts_to_request, set()
        if len(self._requested_parts) == len(ApiPart):
            self._readings.expire_caches()
        elif self._readings.has_many_csrs:  # too costly for each poll of a wait, so they are read when due
            self._requested_parts = set(self._requested_parts) - {ApiPart.CSR_NODES}

    def _select_sequences(self, view: ClusterView, get_interval: Callable[[ApiPart], float]) -> Sequences:
        """Return what is due, was requested, or was read with less than the rules now need."""
        now = time.monotonic()
        parts = {part for part in ApiPart if now - self._asked_at.get(part, -math.inf) >= get_interval(part)}
        parts.update(self._requested_parts if self.poll_was_requested else ())
        parts.update(_list_unmet_parts(view))
        return _list_sequences(parts)

    def _read_needed(self, sequences: Sequences, read: Callable[[Sequences, ApiNeeds], None]) -> None:
        """Read these, and then whatever their answers have made necessary."""
        view = self.state.view()
        for _ in range(MAX_READ_ROUNDS):
            self._asked_at |= dict.fromkeys(chain(*sequences), time.monotonic())
            read(sequences, view.api_needs)
            view = self.state.view()
            if not (sequences := _list_sequences(_list_unmet_parts(view))):
                break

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
        if has_quorum != self._had_quorum or time.monotonic() >= self._next_host_read_at:
            sequences: Sequences = READ_SEQUENCES
        elif view.api.problem is not None:
            sequences = READ_SEQUENCES if self.poll_was_requested else ()
        else:
            sequences = self._select_sequences(view, lambda _: math.inf)
        if sequences:
            self._is_healthy, self._had_quorum = False, has_quorum
            self._read_needed(sequences, self._read_parts_via_hosts)
            self._on_response()

    def _read_parts_via_hosts(self, sequences: Sequences, needs: ApiNeeds) -> None:
        try:
            has_errors = self._router.call_hosts(partial(self._read_parts_via_host, sequences, needs))
        except EtcdTuiError:
            self._next_host_read_at = time.monotonic() + HOST_RETRY_INTERVAL
            raise
        if len(sequences) == len(READ_SEQUENCES):
            self._next_host_read_at = time.monotonic() + HOST_FACTS_INTERVAL
        if has_errors:
            self._next_host_read_at = min(self._next_host_read_at, time.monotonic() + HOST_RETRY_INTERVAL)
        self._has_answer = True
        self._publish(None)

    def _read_parts_via_host(self, sequences: Sequences, needs: ApiNeeds, api: HostApiClient) -> bool:
        """Return whether a part has failed. Raises an error if the whole API has."""
        parts = list(chain(*sequences))
        if requests := self._readings.list_first_requests(parts, needs):
            api.prefetch(requests)
        results = [self._read_part(part, api.get_list, api.get, needs) for part in parts]
        errors = [error for _, error in results if error is not None]
        if errors and not any(was_answered for was_answered, _ in results):
            if len(sequences) == len(READ_SEQUENCES):
                raise errors[0]
            return self._read_parts_via_host(READ_SEQUENCES, needs, api)  # the others tell what has failed
        return bool(errors)

    def _read_part(
        self, part: ApiPart, get_list: Callable[..., Any], get: Callable[..., Any], needs: ApiNeeds
    ) -> tuple[bool, EtcdTuiError | None]:
        """Return whether the API has given an answer that needed etcd, and the error.

        A remembered value is none. Nor is a 404, which a server without etcd sends for a kind that it lacks.
        """
        paths = []

        def send(request: Callable[..., Any], path: str, *query: Any) -> Any:
            response = request(path, *query)
            paths.append(path)
            return response

        error = self._readings.read(part, partial(send, get_list), partial(send, get), needs)
        return bool(paths) and error is None, error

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
        sequences: Sequences = READ_SEQUENCES
        if self._is_healthy:
            view = self.read_view()
            sequences = self._select_sequences(view, partial(self._choose_interval, view))
        if not sequences:
            # The cheapest request is enough to see that the API responds.
            seconds = max(PROBE_TIMEOUT, 2 * self._answer_seconds)
            api.get("/version", timeout=(PROBE_TIMEOUT, seconds))
            return
        self._is_healthy = False
        if not self._has_listed_nodes:
            listing = BackgroundCall("listing nodes", partial(self._list_nodes, api), PROMPT_ANSWER_SECONDS)
            if isinstance(outcome := listing.wait(), Failure):
                raise outcome.error
        self._read_needed(sequences, partial(self._read_parts, api))
        self._is_healthy = True
        self._on_response()

    def _choose_interval(self, view: ClusterView, part: ApiPart) -> float:
        # The version is also what shows that the login still leads to this cluster.
        may_wait = part is not ApiPart.VERSION and self.state.is_distant()
        if may_wait and assess_cluster(view).health.level is HealthLevel.HEALTHY:
            return max(FACTS_INTERVAL, DISTANT_FACTS_INTERVAL - self._answer_seconds)
        return FACTS_INTERVAL

    def _list_nodes(self, api: ApiClient) -> None:
        with suppress(Forbidden, NotFound):
            nodes = fetch_cached_nodes(api.get_list)
            with self._publish_lock:
                self._on_nodes(nodes)
        self._has_listed_nodes = True

    def _read_parts(self, api: ApiClient, sequences: Sequences, needs: ApiNeeds) -> None:
        """Read parts side by side. Raises an error if the whole API has failed."""
        started_at = time.monotonic()
        self._is_collecting, self._has_answer = True, False
        for sequence in sequences:
            if sequence not in self._calls or not self._calls[sequence].is_running:
                read = partial(self._read_sequence, api, sequence, needs)
                self._calls[sequence] = BackgroundCall(f"reading {sequence[0].subject}", read)
                self._calls[sequence].wait_at_most(started_at + ONE_CONNECTION_SECONDS - time.monotonic())
        for seconds in (PROMPT_ANSWER_SECONDS, PARTS_TIMEOUT):
            outcomes = [
                self._calls[sequence].wait_at_most(started_at + seconds - time.monotonic())
                for sequence in sequences
            ]
            self._is_collecting = False
            self._publish(api)
            if Timeout() not in outcomes:
                break
        errors = [outcome.error for outcome in outcomes if isinstance(outcome, Failure)]
        is_login_lost = bool(errors) and isinstance(errors[0], AuthFailed)
        if not (self._has_answer or is_login_lost) and len(sequences) < len(READ_SEQUENCES):
            if errors or Timeout() in outcomes:
                self._read_parts(api, READ_SEQUENCES, needs)  # the others tell what has failed
        elif not self._has_answer or is_login_lost:
            raise errors[0] if errors else TimedOut(f"The API {api.server} has not responded.")

    def _read_sequence(self, api: ApiClient, sequence: tuple[ApiPart, ...], needs: ApiNeeds) -> None:
        get_list, get = partial(self._get, api.get_list), partial(self._get, api.get)
        for part in sequence:
            started_at = time.monotonic()
            was_answered, error = self._read_part(part, get_list, get, needs)
            if was_answered:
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


def _list_sequences(parts: Collection[ApiPart]) -> Sequences:
    return [sequence for sequence in READ_SEQUENCES if any(part in parts for part in sequence)]


def _list_unmet_parts(view: ClusterView) -> list[ApiPart]:
    """One that has failed waits for its turn."""
    facts = view.last_platform
    return [part for part in view.api_needs.list_unmet_parts(facts) if facts.readings[part].problem is None]
