"""Decides whether an API belongs to the same cluster as the hosts.

It compares OpenShift's cluster ID, which a restore keeps, and not etcd's, which a restore changes.

The comparison is made for every route to the API.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from etcdtui.errors import ClusterMismatch, ConfigError, EtcdTuiError, Forbidden, NotFound, RequestTimedOut
from etcdtui.etcd.cluster_version import parse_resource
from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.cluster_version import ClusterVersion
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.readiness import has_lost_quorum, is_reached_over_ssh
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, INFRASTRUCTURE_PATH
from etcdtui.openshift.json_values import text_at
from etcdtui.remote.kubernetes.api_errors import ApiBusy, ServerError
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.remote.kubernetes.base_client import BaseApiClient

# Seconds to connect and to answer. Unlike the default timeouts, these allow no retries.
TIMEOUTS_FOR_READ, TIMEOUTS_FOR_WRITE = (3.0, 3.0), (3.0, 12.0)
MAX_AGE_FOR_COMMAND_SECONDS = 1.0
POLL_MARGIN_SECONDS = 15.0  # more than the time between two readings of the API, or of a member
_NO_QUORUM_CONFLICT = "the hosts' etcd has no quorum, so their own API could not have answered"
_MISMATCH_HINT = (
    "Open the cluster with its own kubeconfig or with none, or correct the hosts "
    "(--kubeconfig, --context, --ssh or clusters.toml)."
)


@dataclass(frozen=True, slots=True)
class _LoginAnswer:
    server: str
    cluster_id: str  # empty if the API reports none
    kubeconfig_version: object
    at: float


class ClusterIdentity:
    """An ID that cannot be read is never a mismatch. Any thread may call the methods, which may block.

    ``read_hosts`` returns what the hosts' etcd holds, without using the API. It is empty if unknown.
    ``get_kubeconfig_version`` returns a value that changes with the file. ``on_misled`` is called if a login
    that was in use turns out to have been another cluster's all along. ``has_better_host`` says whether the
    last result of ``read_hosts`` came from hosts that the API may have named, and can now be checked.
    """

    def __init__(
        self,
        state: ClusterState,
        read_hosts: Callable[[], ClusterVersion] = ClusterVersion,
        get_kubeconfig_version: Callable[[], object] = tuple,
        on_misled: Callable[[], None] = lambda: None,
        has_better_host: Callable[[], bool] = lambda: False,
    ) -> None:
        self._has_better_host = has_better_host
        self._state, self._read_hosts, self._on_misled = state, read_hosts, on_misled
        self._get_kubeconfig_version = get_kubeconfig_version
        self._hosts_id = ""
        self._assumed_id = ""  # from the login, for as long as the hosts cannot be read
        self._planned_id = ""  # of a resumed run, until the login has shown it
        self._impossible_id: str | None = None  # of an API that answered while the hosts had no quorum
        self._login: _LoginAnswer | None = None
        self._asked_version: object = None  # of the kubeconfig, or None if its API has to be asked again
        self._asked_at = 0.0
        self._mismatch: ClusterMismatch | None = None
        self._ids_by_host: dict[str, str] = {}

    def expect_cluster(self, cluster_id: str) -> None:
        """Accept no login to another cluster than that of a resumed run. An empty ID ends that."""
        self._planned_id = cluster_id

    # the login

    def check_login(self, api: BaseApiClient) -> None:
        """Raise ClusterMismatch, or the error of an API that cannot be reached.

        The API is asked once, and again after an outage or a change of the kubeconfig.
        """
        version = self._get_kubeconfig_version()
        has_reference = self._assumed_id or self._planned_id or self._state.list_hosts()
        if has_reference and version != self._asked_version:
            # One object that is slow or fails must not hide the others.
            with suppress(RequestTimedOut, ServerError, ApiBusy):
                self._ask_login(api, TIMEOUTS_FOR_READ)
            self._asked_version, self._asked_at = version, self._state.clock()
        self.require_match()

    def check_login_before_command(self, api: BaseApiClient) -> None:
        """Like ``check_login``, for pods and their commands. Those that start together share one answer."""
        if not 0 <= self._state.clock() - self._asked_at < MAX_AGE_FOR_COMMAND_SECONDS:
            self._asked_version = None
        self.check_login(api)

    def check_login_before_write(self, api: BaseApiClient) -> None:
        """Like ``check_login``, but always ask, because a tunnel can be redirected unnoticed."""
        self._ask_login(api, TIMEOUTS_FOR_WRITE)
        self.require_match()

    def check_login_facts(self, server: str, facts: PlatformFacts) -> None:
        """Raise ClusterMismatch if these facts must stay out of the view."""
        read_at = facts.readings[ApiPart.VERSION].read_at or 0.0
        if not isinstance(facts.version, Unknown) and (self._login is None or read_at >= self._login.at):
            cluster_id = facts.version.cluster_id if facts.version else ""
            self._login = _LoginAnswer(server, cluster_id, self._get_kubeconfig_version(), read_at)
        self.require_match()

    def note_login_failure(self, error: EtcdTuiError) -> None:
        self._asked_version, login = None, self._login
        # A server that is starting may lack the object, and a login that has expired cannot correct that.
        if login is not None and not login.cluster_id and not isinstance(error, ClusterMismatch):
            self._login = None

    def _ask_login(self, api: BaseApiClient, timeouts: tuple[float, float]) -> None:
        version, last = self._get_kubeconfig_version(), self._login
        try:
            cluster_id = _read_cluster_id(api, timeouts)
        except Forbidden:
            if last is not None and last.server == api.server:
                self._login = replace(last, kubeconfig_version=version)
        else:
            self._login = _LoginAnswer(api.server, cluster_id, version, self._state.clock())

    def require_match(self) -> None:
        """Raise ClusterMismatch if the login's last answer came from another cluster."""
        login = self._login
        if login is None or login.kubeconfig_version != self._get_kubeconfig_version():
            self._mismatch = None
            return
        if not self._hosts_id or login.cluster_id != self._hosts_id or self._has_better_host():
            self._refresh_hosts_id(login.cluster_id)
        if not self._hosts_id and _is_answer_from_other_etcd(self._state.view(), login):
            self._impossible_id = login.cluster_id
        is_impossible = not self._hosts_id and login.cluster_id == self._impossible_id
        conflict = _NO_QUORUM_CONFLICT if is_impossible else self._describe_conflict(login.cluster_id)
        if conflict:
            actual = (
                f"cluster {sanitize(login.cluster_id, 60)}" if login.cluster_id else "no OpenShift cluster"
            )
            error = self._mismatch = ClusterMismatch(
                f"The kubeconfig leads to {actual} at {sanitize(login.server, 100)}, but {conflict}.",
                _MISMATCH_HINT,
            )
            self._state.record_api_failure(make_problem(error))
            if is_impossible:
                self._forget_id(login.cluster_id)
            raise error
        self._assumed_id, self._planned_id, self._mismatch = login.cluster_id, "", None

    def raise_known_mismatch(self) -> None:
        """Repeat the last result of ``require_match`` without blocking."""
        if mismatch := self._mismatch:
            raise mismatch.with_traceback(None)

    def _refresh_hosts_id(self, api_id: str) -> None:
        """The hosts are read again before each refusal, because an administrator can change the ID."""
        was_unconfirmed = not self._hosts_id or self._has_better_host()
        stored = self._read_hosts()
        if stored.cluster_id in ("", self._hosts_id):
            return
        trusted_id = self._assumed_id or self._state.view().stored_openshift.cluster_id
        was_misled = was_unconfirmed and stored.cluster_id != api_id == trusted_id != ""
        self._hosts_id = stored.cluster_id
        self._state.set_stored_openshift(stored)
        if was_misled:
            self._on_misled()

    def _forget_id(self, cluster_id: str) -> None:
        """The hosts' own backups would seem foreign beside an ID that the login has left behind."""
        is_saved = self._state.view().stored_openshift.cluster_id == cluster_id
        if is_saved:
            self._state.set_stored_openshift(ClusterVersion())
        if is_saved or self._assumed_id == cluster_id:
            self._assumed_id = ""
            self._on_misled()

    def _describe_conflict(self, actual: str) -> str:
        """Return a clause about the expected cluster, or "". A saved ID may be outdated."""
        references = {
            "the hosts belong to": self._hosts_id,
            "the run was planned for": self._planned_id,
            "etcdtui was opened on": "" if self._hosts_id else self._assumed_id,
        }
        for subject, expected in references.items():
            if expected not in ("", actual):
                return f"{subject} cluster {sanitize(expected, 60)}"
        return ""

    # the oc of a host

    def find_id_for_hosts(self, view: ClusterView) -> str:
        """Return the ID that a host's API must have, or "". One that an earlier run saved may be outdated."""
        stored, version = view.stored_openshift, get_seen(view.last_platform.version, None)
        from_etcd = stored.cluster_id if stored.version else ""
        return from_etcd or (version.cluster_id if version else "") or self._planned_id

    def check_host(self, name: str, api: BaseApiClient, view: ClusterView) -> None:
        """Raise ConfigError unless the host's API is that of etcd and of the login, as far as is known."""
        self.require_match()
        expected = self.find_id_for_hosts(view)
        if not expected or self._ids_by_host.get(name) == expected:
            return
        actual = self._ids_by_host[name] = _read_cluster_id(api, TIMEOUTS_FOR_WRITE)
        if actual != expected:
            self._refresh_hosts_id(actual)
        if actual != expected and actual != self.find_id_for_hosts(self._state.view()):
            raise ConfigError(
                f"The oc of {name} is not used, because it serves the cluster "
                f"{actual or 'without an ID'} and not {sanitize(expected, 60)}.",
                "Check that all hosts, and the kubeconfig if there is one, belong to the same cluster.",
            )

    def note_host_failure(self, name: str) -> None:
        self._ids_by_host.pop(name, None)

    def check_server_name(self, api: BaseApiClient, login_server: str) -> None:
        """Until the login has given an ID, only the name of its server ties it to a host's API."""
        # Any other name may be a tunnel or an alias.
        if self._login is not None or not login_server.startswith("api."):
            return
        with suppress(NotFound):
            server = urlsplit(text_at(api.get(INFRASTRUCTURE_PATH), "status", "apiServerURL")).hostname
            if server and server != login_server:
                raise ClusterMismatch(
                    f"The hosts belong to {sanitize(server)} and not {sanitize(login_server)}, "
                    "which the kubeconfig names.",
                    f"{_MISMATCH_HINT} If both are names of one cluster, log in again.",
                )


def _is_answer_from_other_etcd(view: ClusterView, login: _LoginAnswer) -> bool:
    """An API cannot read an object without quorum. This tells clusters apart even if no host has data."""
    stored, members = view.stored_openshift, view.members.value.members if view.members.value else ()
    if not login.cluster_id or (stored.version and stored.cluster_id == login.cluster_id):
        return False
    hosts = filter(None, map(view.find_member_host, members))
    sees_majority = 2 * sum(map(is_reached_over_ssh, hosts)) > len(members)
    last_quorum_at = max((endpoint.reads.read_at or 0.0 for endpoint in view.endpoints), default=0.0)
    is_during_outage = view.now - login.at < POLL_MARGIN_SECONDS < login.at - last_quorum_at
    return sees_majority and is_during_outage and has_lost_quorum(view)


def _read_cluster_id(api: BaseApiClient, timeouts: tuple[float, float]) -> str:
    try:
        return parse_resource(api.get(CLUSTER_VERSION_PATH, (), timeouts)).cluster_id
    except NotFound:
        return ""
