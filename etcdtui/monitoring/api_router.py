"""Chooses for each request to the API between the user's login and the oc of a host.

A 403 counts until the same request is allowed or etcdtui ends, even if the login expires meanwhile. One for a
quota or a terminating namespace does not count, nor does one for exec, a debug pod or the audit log.

A host must have the cluster ID that the API or etcd reported. Before the first answer, its address for the
API must also be the api. name in the user's kubeconfig, if there is one.
"""

import copy
import logging
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from etcdtui.errors import (
    AuthFailed,
    ClusterMismatch,
    ConfigError,
    EtcdTuiError,
    Forbidden,
    NotFound,
    RequestTimedOut,
    TlsFailed,
    Unreachable,
    WriteUnconfirmed,
)
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.monitoring.cluster_identity import ClusterIdentity
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.readiness import has_lost_quorum
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.kubernetes.api_errors import (
    AnonymousForbidden,
    ApiBusy,
    ListExpired,
    ServerError,
    StateForbidden,
)
from etcdtui.remote.kubernetes.base_client import READ_TIMEOUTS, BaseApiClient, Query

# An API server reports that it is not ready for longer than this before it restarts.
READY_VALID_SECONDS = 60.0
# Without quorum the API cannot answer, so oc is only started in case the verdict is wrong.
NO_QUORUM_RETRY_INTERVAL = 120.0
MAX_WRITE_DELAY_SECONDS = 3.0  # for finding a route
_WRITE_VERBS = ("create", "patch", "update", "delete")

Request = tuple[str, str]  # verb and path

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Login:
    """The user's login. ``server_name`` is the host name in its kubeconfig."""

    get_client: Callable[[], BaseApiClient]
    server_name: str = ""
    is_impersonating: Callable[[], bool] = lambda: False  # reads the kubeconfig
    uses_token: bool = False


class WritePostponed(Unreachable):
    """A route was found, but so late that the caller has to repeat its checks before it writes."""


def is_route_failure(error: EtcdTuiError) -> bool:
    """Return whether the request had no effect, and was not answered for the identity that sent it."""
    if isinstance(error, WriteUnconfirmed | ApiBusy | WritePostponed):
        return False
    return isinstance(error, Unreachable | TlsFailed | AuthFailed | AnonymousForbidden | ConfigError)


class ApiRouter:
    """The API as procedures use it. The login comes first, and the hosts stand in while it fails.

    They never stand in for a login that the API has restricted, or that leads to another cluster, because
    the hosts may be what the user got wrong. Thread-safe.
    """

    def __init__(
        self,
        state: ClusterState,
        login: Login | None,
        open_host: Callable[[str], HostApiClient],
        get_view: Callable[[], ClusterView],
        monotonic: Callable[[], float],
        identity: ClusterIdentity | None = None,
    ) -> None:
        self.identity = identity or ClusterIdentity(state)
        self._state, self._login, self._open_host = state, login, open_host
        self._get_view, self._monotonic = get_view, monotonic
        self._lock = threading.Lock()
        self._login_error: EtcdTuiError | None = None
        self._refusals: dict[Request, str] = {}  # the login's requests whose last answer was 403
        self._has_login_lost_write = False  # while a host stood in, and since the login's last answer
        self._is_impersonating = login is not None and login.is_impersonating()
        self._host = ""
        self._ready_until: dict[str, float] = {}  # monotonic, by host
        self._no_quorum_retry_at: float | None = None
        self._publish()

    # requests

    def get(
        self, path: str, query: Query = (), timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> dict[str, Any]:
        return self._call(("get", path), lambda api: api.get(path, query, timeout))

    def get_list(
        self, path: str, query: Query = (), timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> list[dict[str, Any]]:
        return self._call(("get", path), lambda api: api.get_list(path, query, timeout))

    def get_text(self, path: str, query: Query, timeout: tuple[float, float] = READ_TIMEOUTS) -> str:
        return self._call(("get", path), lambda api: api.get_text(path, query, timeout))

    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]:
        return self._call(("watch", path), lambda api: api.watch(path, since, seconds))

    def create(
        self, path: str, body: Mapping[str, Any], *, dry_run: bool = False, strict: bool = False
    ) -> dict[str, Any]:
        return self._write(
            ("create", path),
            lambda api: api.create(path, body, dry_run=dry_run, strict=strict),
            dry_run=dry_run,
        )

    def patch(self, path: str, body: Mapping[str, Any], *, dry_run: bool = False) -> dict[str, Any]:
        return self._write(
            ("patch", path), lambda api: api.patch(path, body, dry_run=dry_run), dry_run=dry_run
        )

    def put(self, path: str, body: Mapping[str, Any]) -> dict[str, Any]:
        return self._write(("update", path), lambda api: api.put(path, body))

    def delete(
        self, path: str, body: Mapping[str, Any] | None = None, *, dry_run: bool = False
    ) -> dict[str, Any]:
        return self._write(
            ("delete", path), lambda api: api.delete(path, body, dry_run=dry_run), dry_run=dry_run
        )

    def _write[T](self, request: Request, send: Callable[[BaseApiClient], T], *, dry_run: bool = False) -> T:
        deadline = self._monotonic() + MAX_WRITE_DELAY_SECONDS

        def send_in_time(api: BaseApiClient) -> T:
            if not dry_run and isinstance(api, HostApiClient) and self._monotonic() > deadline:
                raise WritePostponed(f"It took a while to reach the API {api.server}.")
            return send(api)

        # A login whose read failed behind the load balancer may still work, and be refused this write.
        # If it loses a write too, the load balancer may accept connections that lead nowhere.
        has_connected = isinstance(self._login_error, RequestTimedOut | ServerError | ListExpired)
        retry_login = has_connected and not self._has_login_lost_write
        try:
            return self._call(request, send_in_time, retry_login=retry_login)
        except EtcdTuiError as error:
            if not is_route_failure(error) and not isinstance(error, ApiBusy | WritePostponed):
                raise
            write_error = copy.copy(error)  # the login's error is also reported for other requests
            write_error.message = f"{error.message} Nothing was written."
            raise write_error from error

    def _call[T](
        self, request: Request, send: Callable[[BaseApiClient], T], *, retry_login: bool = False
    ) -> T:
        if self._login is not None and (retry_login or not self.is_using_hosts):
            try:
                return self._call_login(self._login, request, send)
            except EtcdTuiError as error:
                if not self.can_stand_in(error):
                    raise
        return self.call_hosts(send)

    # the login

    @property
    def has_login(self) -> bool:
        return self._login is not None

    @property
    def is_using_hosts(self) -> bool:
        """Whether a host gave the last answer, so that the login need not be waited for."""
        return bool(self._host)

    def _call_login[T](self, login: Login, request: Request, send: Callable[[BaseApiClient], T]) -> T:
        def check_and_send() -> T:
            api = login.get_client()
            if request[0] in _WRITE_VERBS:
                self.identity.check_login_before_write(api)
            else:
                self.identity.check_login(api)
            return send(api)

        try:
            result = self.watch_for_refusal(request, check_and_send)
        except EtcdTuiError as error:
            self.record_login_result(error)
            raise
        self.record_login_result(None)
        return result

    def watch_for_refusal[T](self, request: Request, send: Callable[[], T]) -> T:
        """Send a request of the login. A 403 is remembered until the same request is allowed."""
        try:
            result = send()
        except Forbidden as error:
            if not isinstance(error, AnonymousForbidden | StateForbidden):
                self._set_refusal(request, error.permission or " ".join(request))
            raise
        except NotFound:
            self._set_refusal(request, "")
            raise
        self._set_refusal(request, "")
        return result

    def _set_refusal(self, request: Request, description: str) -> None:
        with self._lock:
            if description:
                self._refusals[request], self._host = description, ""
            else:
                self._refusals.pop(request, None)
        self._publish()

    def record_login_result(self, error: EtcdTuiError | None) -> None:
        """Record how a request of the login ended. Any answer for that login puts it back into use."""
        if self._login is not None and error is not None and is_route_failure(error):
            self._is_impersonating |= self._login.is_impersonating()  # the kubeconfig may have been edited
            self.identity.note_login_failure(error)
        with self._lock:
            if isinstance(error, ClusterMismatch):
                self._login_error, self._host = error, ""
            elif error is not None and is_route_failure(error):
                self._login_error = error
            elif isinstance(error, WriteUnconfirmed):
                self._has_login_lost_write = self.is_using_hosts
            else:
                self._login_error, self._host, self._has_login_lost_write = None, "", False
        self._publish()

    def can_stand_in(self, login_error: EtcdTuiError) -> bool:
        """Return whether a host is to be tried after this error of the login."""
        if isinstance(login_error, ClusterMismatch):
            return False
        return is_route_failure(login_error) and bool(self._list_hosts())

    def is_awaiting_hosts(self) -> bool:
        """Return whether no host can be used yet, but one may be about to offer its oc."""
        hosts = self._state.list_hosts()
        return self._may_use_hosts() and not self._list_hosts() and any(h.is_api_offer_pending for h in hosts)

    def _may_use_hosts(self) -> bool:
        route = self._state.get_api_route()
        return route.allows_hosts and not route.restriction

    def _publish(self) -> None:
        with self._lock:
            restriction = ""
            if self._is_impersonating:
                restriction = "your kubeconfig impersonates another user"
            elif self._refusals:
                restriction = f"the API has refused your login a request ({min(self._refusals.values())})"
            error = self._login_error if self._host else None
            route = replace(
                self._state.get_api_route(),
                host=self._host,
                login_problem=make_problem(error) if error else None,
                restriction=restriction,
                uses_token=self._login is not None and self._login.uses_token,
            )
            self._state.set_api_route(route)

    # the hosts

    def _list_hosts(self) -> list[HostView]:
        """Return the hosts to try, beginning with the one in use."""
        hosts = [host for host in self._state.list_hosts() if host.can_serve_api and self._may_use_hosts()]
        return sorted(hosts, key=lambda host: (host.name != self._host, host.name not in self._ready_until))

    def _list_candidates(self, view: ClusterView) -> list[HostView]:
        """Without a cluster ID to compare, a host that has no member may belong to another cluster."""
        hosts = self._list_hosts()
        if self.identity.find_id_for_hosts(view):
            return hosts
        members = view.members.value.members if view.members.value else ()
        names = {host.name for member in members if (host := view.find_member_host(member))}
        return [host for host in hosts if host.name in names] or hosts

    def find_working_host(self) -> str:
        """Return a host whose oc may read the cluster. Raises the errors of a request."""

        def try_host(api: HostApiClient) -> str:
            api.get(NODES_PATH, (("limit", "1"),))
            return api.host

        return self.call_hosts(try_host)

    def call_hosts[T](self, send: Callable[[HostApiClient], T]) -> T:
        """Send a request through the first host whose API server takes it."""
        errors: list[EtcdTuiError] = []
        view, login_error = self._get_view(), self._login_error
        if self._is_paused_without_quorum(view):
            errors.append(Unreachable("The API cannot answer while etcd has no quorum."))
        answering_host = ""
        for host in () if errors else self._list_candidates(view):
            try:
                api = self._open_checked_host(host.name, view)
            except EtcdTuiError as error:
                self.identity.note_host_failure(host.name)
                errors.append(error)
                continue
            try:
                result = send(api)
            except EtcdTuiError as error:
                if is_route_failure(error) or isinstance(error, WriteUnconfirmed):
                    self._ready_until.pop(host.name, None)
                    self.identity.note_host_failure(host.name)
                if not is_route_failure(error):
                    self._use_host(host.name)
                    raise
                if isinstance(error, ServerError):  # it may concern only this path
                    answering_host = answering_host or host.name
                errors.append(error)
            else:
                self._use_host(host.name)
                return result
        self._use_host(answering_host)
        # An outage is described best by the login. A rejected login must not hide one, which may pass.
        if isinstance(login_error, Unreachable | TlsFailed | ClusterMismatch):
            raise login_error.with_traceback(None)
        raise errors[0] if errors else Unreachable("No host with oc can be reached, so neither can the API.")

    def _is_paused_without_quorum(self, view: ClusterView) -> bool:
        """Return whether oc is not to be started now. Once in a while, it is despite the lost quorum."""
        now = self._monotonic()
        if not has_lost_quorum(view):
            self._no_quorum_retry_at = None
            return False
        retry_at = self._no_quorum_retry_at
        is_due = retry_at is not None and now >= retry_at
        if retry_at is None or is_due:
            self._no_quorum_retry_at = now + NO_QUORUM_RETRY_INTERVAL
        return not is_due

    def _use_host(self, name: str) -> None:
        with self._lock:
            # The login may have come back during the request.
            is_needed = self._login is None or self._login_error is not None
            self._host = name if is_needed and not self._refusals else ""
        log.info("the API is used through %s", self._host or "no host", extra={"about": "api route"})
        self._publish()

    def _open_checked_host(self, name: str, view: ClusterView) -> HostApiClient:
        api = self._open_host(name)
        if self._monotonic() >= self._ready_until.get(name, float("-inf")):
            self._ready_until.pop(name, None)
            api.require_ready()
            self.identity.check_server_name(api, self._login.server_name if self._login else "")
            self._ready_until[name] = self._monotonic() + READY_VALID_SECONDS
        self.identity.check_host(name, api, view)
        return api
