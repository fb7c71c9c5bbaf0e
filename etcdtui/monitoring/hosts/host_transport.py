"""The transport to one host. It uses SSH if possible and the Kubernetes API otherwise, and fails over between
them.
"""

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Protocol

from etcdtui.awaited import waiting_for
from etcdtui.errors import (
    ClusterMismatch,
    ConnectionDropped,
    ConnectionRefused,
    EtcdTuiError,
    HostKeyUnknown,
    NameNotResolved,
    NotFound,
    RequestTimedOut,
    TimedOut,
    Unreachable,
)
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.monitoring.hosts.probe_queue import ProbeQueue
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.link import Link, LinkLoad
from etcdtui.remote.ping import RESTART_TIMEOUT, Ping
from etcdtui.remote.runner import CommandResult, LoginStatus, Runner, Stream
from etcdtui.runtime import THREADED_RUNTIME, Flag, Runtime

SSH_HEAD_START_SECONDS = 0.8  # after this, the API is tried too
SSH_RETRY_INTERVAL = 30.0  # seconds, while the API is in use
# Seconds, while neither works. Single API requests fail when etcd is unhealthy.
API_RETRY_INTERVAL = 2.0
DEBUG_POD_START_TIMEOUT = 90.0  # seconds to start and run a first command
CONNECT_TIMEOUT = 8.0  # seconds; the SSH runner adds the time that ConnectTimeout allows

log = logging.getLogger(__name__)


class ApiHostRunner(Runner, Protocol):
    """A runner for a host that is reached through the API, as in ``remote.kubernetes.node_runner``."""

    def allow_debug_pod(self) -> None: ...
    def remove_debug_pod(self) -> None: ...


class HostTransport:
    """A Runner that uses SSH or the API. ``ssh`` or ``api`` is None if that method must not be used.

    Commands for the etcd pod (``oc exec``) always go through the API. Only one thread may call ``ping``.
    """

    def __init__(
        self,
        layout: Layout,
        get_pod_name: Callable[[], str],
        ssh: Runner | None,
        api: ApiHostRunner | None,
        runtime: Runtime = THREADED_RUNTIME,
        logins: LoginStatus | None = None,
        check_api: Callable[[], None] = lambda: None,
        load: LinkLoad | None = None,
    ) -> None:
        """Set up the transport. ``get_pod_name`` returns the name of the etcd pod on the host.

        ``check_api`` raises an error if even the open connections through the API must not be used any more.
        """
        self._check_api = check_api
        any_runner = ssh or api
        assert any_runner is not None
        self.host = any_runner.host
        self._runtime = runtime
        self.logins = logins
        self.probe_queue = ProbeQueue()
        self.link = Link(self, lambda: self.host_read_layout.sudo, runtime, load)
        self._active_method = AccessMethod.API if ssh is None else AccessMethod.SSH
        self._has_debug_pod = False
        self._etcd_pod_missing = False
        self._etcd_pod_recheck_at = 0.0  # monotonic
        self.layout, self._get_pod_name = layout, get_pod_name
        self._ssh, self._api = ssh, api
        self.runners = tuple(runner for runner in (ssh, api) if runner is not None)
        self._attempt_finished = runtime.make_flag()
        self._attempts: dict[AccessMethod, _ConnectAttempt] = {}
        self._pinger: Ping | None = None
        self._ssh_has_worked = False
        self.ssh_error: EtcdTuiError | None = None  # set while a failed ping is attributed to the API
        self._is_retrying_ssh = False  # its last attempt has failed
        self._reconnect_requested = False
        self._needs_new_pinger = False
        # Set once it is known which access method commands should use.
        self.method_selected = runtime.make_flag()
        if ssh is None or api is None:
            self.method_selected.set()

    @property
    def access_method(self) -> AccessMethod:
        if self._has_debug_pod and self._active_method is AccessMethod.API:
            return AccessMethod.DEBUG_POD
        return self._active_method

    @property
    def ssh(self) -> Runner | None:
        """The SSH runner, whichever access method is in use."""
        return self._ssh

    @property
    def awaits_ssh(self) -> bool:
        """Whether SSH may soon take over from the API, because it has not failed so far."""
        attempt = self._attempts.get(AccessMethod.SSH)
        is_promising = attempt is not None and attempt.error is None and not self._is_retrying_ssh
        return self._active_method is AccessMethod.API and is_promising

    @property
    def may_get_ssh(self) -> bool:
        """Whether SSH is allowed, and has not failed so far."""
        attempt = self._attempts.get(AccessMethod.SSH)
        return self._ssh is not None and not self._is_retrying_ssh and not (attempt and attempt.error)

    @property
    def etcd_query_layout(self) -> Layout:
        """The layout for commands that query etcd."""
        runs_on_host = self._active_method is AccessMethod.SSH or self._etcd_pod_missing
        return self.layout if runs_on_host else etcd_pod.build_pod_layout(self._get_pod_name())

    @property
    def host_read_layout(self) -> Layout:
        """The layout for commands that read the host, or as much of it as is visible from the etcd pod."""
        return self.layout if self.access_method.has_host_access else self.etcd_query_layout

    def open_host_access(self) -> None:
        """Give commands access to the host itself, using a debug pod if SSH cannot reach it. Blocks."""
        if self._active_method is AccessMethod.API and self._api is not None:
            self._api.allow_debug_pod()
            try:
                self._api.run(("true",), timeout=DEBUG_POD_START_TIMEOUT)
            except EtcdTuiError:
                with suppress(EtcdTuiError):
                    self._api.remove_debug_pod()
                raise
            self._has_debug_pod = True

    def delete_debug_pod(self) -> None:
        """Delete the debug pod that ``open_host_access`` created. Raises the API's errors."""
        if self._api is not None and self._has_debug_pod:
            self._has_debug_pod = self._etcd_pod_missing = False
            self._needs_new_pinger = True
            self._api.remove_debug_pod()

    @property
    def unknown_host_key(self) -> HostKeyUnknown | None:
        """An unknown key that SSH presented while the host is reached through the API."""
        attempt = self._attempts.get(AccessMethod.SSH)
        return attempt.error if attempt is not None and isinstance(attempt.error, HostKeyUnknown) else None

    def ping(self, timeout: float) -> float:
        """Time one round trip in seconds, and switch to the other access method if the active one fails.

        Raises the errors of ``Ping.ping``. If both methods fail, it raises the error that says more about the
        host.
        """
        seconds = self._ping_any_method(timeout + self.link.allowance)
        self.link.record_round_trip(seconds)
        return seconds

    def _ping_any_method(self, timeout: float) -> float:
        if self._ssh is None or self._api is None:
            return self._ping_active_method(timeout)
        if self._reconnect_requested:
            self._reconnect_requested = False
            self._drop_finished_attempts()
        # While the API is in use, keep trying SSH in the background, and switch back as soon as it works.
        if self.access_method is AccessMethod.API and self._pinger is not None:
            earlier = self._attempts.get(AccessMethod.SSH)  # its success counts even after a long pause
            if (earlier and earlier.succeeded) or self._get_or_start_attempt(AccessMethod.SSH).succeeded:
                self._switch_to(AccessMethod.SSH)
        if self._pinger is not None or self.access_method is AccessMethod.DEBUG_POD:
            try:
                return self._ping_active_method(timeout)
            except EtcdTuiError as error:
                log.info(
                    "lost %s %s: %s",
                    self.host,
                    self.access_method.via_phrase,
                    error,
                    extra={"about": self.host},
                )
                self._close_pinger()
                self._drop_finished_attempts()
        try:
            pinger = self._switch_to(self._wait_for_working_method(timeout))
            return pinger.ping(timeout)
        finally:
            self.method_selected.set()

    def _ping_active_method(self, timeout: float) -> float:
        """Time one round trip over the active method, in seconds.

        Through the API, it retries once on a new stream, and falls back to the debug pod if the etcd pod is
        missing.
        """
        if self._active_method is AccessMethod.SSH:
            self._pinger = self._pinger or self._make_pinger(AccessMethod.SSH)
            return self._pinger.ping(timeout)
        self._check_api()
        if self._etcd_pod_missing and self._runtime.monotonic() > self._etcd_pod_recheck_at:
            self._etcd_pod_missing = False
            self._needs_new_pinger = True
        if self._needs_new_pinger:
            self._needs_new_pinger = False
            self._close_pinger()
        pinger = self._pinger or self._set_pinger(self._make_pinger(AccessMethod.API))
        try:
            return pinger.ping(timeout)
        except ConnectionDropped:
            # Rollouts and load balancers regularly end streams, so only a new stream shows whether the host
            # responds.
            pass
        except NotFound:
            if not self._has_debug_pod:
                raise
        try:
            return pinger.ping(max(timeout, RESTART_TIMEOUT))
        except NotFound:
            if not self._has_debug_pod or self._etcd_pod_missing:
                raise
        # The etcd pod is missing, perhaps because of a replacement, but the debug pod still works.
        self._etcd_pod_missing = True
        self._etcd_pod_recheck_at = self._runtime.monotonic() + SSH_RETRY_INTERVAL
        return self._set_pinger(self._make_pinger(AccessMethod.API)).ping(max(timeout, RESTART_TIMEOUT))

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        with waiting_for(self.host):
            return self._choose_runner(argv).run(argv, timeout=timeout, stdin=stdin)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        timeout += self.link.allowance
        return self._choose_runner(argv).stream(argv, timeout=timeout, bulk=bulk)

    def reconnect(self) -> None:
        self._reconnect_requested = True
        for runner in (self._ssh, self._api):
            if runner is not None:
                runner.reconnect()

    def cancel_ping(self) -> None:
        """Interrupt a ping in progress. Both connections stay open."""
        attempt_pingers = [attempt.pinger for attempt in tuple(self._attempts.values())]
        for pinger in (self._pinger, *attempt_pingers):
            if pinger is not None:
                pinger.close()

    def close(self) -> None:
        self.method_selected.set()
        for runner in (self._ssh, self._api):
            if runner is not None:
                runner.close()

    def _choose_runner(self, argv: Sequence[str]) -> Runner:
        through_api = etcd_pod.has_exec_prefix(argv) or self._active_method is not AccessMethod.SSH
        if through_api and self._ssh and not (self._has_debug_pod or etcd_pod.has_exec_prefix(argv)):
            self._raise_if_ssh_has_failed()
        # Use the other runner if the preferred one is not configured.
        runner = (self._api or self._ssh) if through_api else (self._ssh or self._api)
        assert runner is not None
        return runner

    def _raise_if_ssh_has_failed(self) -> None:
        """The API's own refusal would advise setting up SSH, which is configured."""
        attempt = self._attempts.get(AccessMethod.SSH)
        if error := self.ssh_error or (attempt.error if attempt else None):
            raise Unreachable(error.message, error.hint)

    def _wait_for_working_method(self, timeout: float) -> AccessMethod:
        """Return the first access method that works. The API is tried if SSH fails or is slow.

        If neither works, raise one of their errors.
        """
        started_at = self._runtime.monotonic()
        awaits_first_login = not self._ssh_has_worked and self.logins and self.logins.login_allowance
        ssh_attempt = self._get_or_start_attempt(AccessMethod.SSH)
        api_attempt: _ConnectAttempt | None = None
        while True:
            self._attempt_finished.clear()
            elapsed = self._runtime.monotonic() - started_at
            if ssh_attempt.succeeded:
                return AccessMethod.SSH
            if api_attempt is None and (ssh_attempt.is_finished or elapsed >= SSH_HEAD_START_SECONDS):
                api_attempt = self._get_or_start_attempt(AccessMethod.API)
            if api_attempt is not None and api_attempt.succeeded:
                return AccessMethod.API
            api_error = api_attempt.error if api_attempt else None
            if elapsed >= timeout and awaits_first_login and not ssh_attempt.error:
                started_at, api_attempt = self._runtime.monotonic(), None  # also try the API again
                continue
            if elapsed >= timeout or (ssh_attempt.error and api_error):
                raise self._choose_error(ssh_attempt.error, api_error).with_traceback(None)
            # Until the API is being tried too, wake up when SSH's head start ends.
            wake_up_after = min(timeout, SSH_HEAD_START_SECONDS) if api_attempt is None else timeout
            self._attempt_finished.wait(wake_up_after - elapsed)

    def _choose_error(self, ssh_error: EtcdTuiError | None, api_error: EtcdTuiError | None) -> EtcdTuiError:
        """Return the error that says more about the host, and make its access method the active one.

        An argument of None means that the attempt is still running.
        """
        # An API server that is down says nothing about the host, and neither does SSH if it has never worked.
        api_did_not_answer = isinstance(api_error, ConnectionRefused | NameNotResolved | TimedOut)
        api_is_down = api_did_not_answer and not isinstance(api_error, RequestTimedOut)
        is_api_useless = api_is_down or isinstance(api_error, ClusterMismatch)
        prefer_ssh = self._ssh_has_worked or is_api_useless or not (ssh_error or api_error)
        self._active_method = AccessMethod.SSH if prefer_ssh else AccessMethod.API
        timeout_error = TimedOut(f"{self.host} is not responding over SSH or through the API.")
        self.ssh_error = None if prefer_ssh else ssh_error or timeout_error
        if (
            not prefer_ssh
            and ssh_error is not None
            and (api_error is None or isinstance(api_error, RequestTimedOut))
        ):
            # Without quorum the API hangs indefinitely, so SSH is what needs to be repaired.
            return RequestTimedOut(
                f"{ssh_error.message} The API timed out starting a command on {self.host}.", ssh_error.hint
            )
        if not prefer_ssh and isinstance(ssh_error, TimedOut) and type(api_error) is Unreachable:
            # The API server failed by itself, so only SSH says anything about the host.
            return Unreachable(f"{ssh_error.message} {api_error.message}", ssh_error.hint)
        return (ssh_error if prefer_ssh else api_error) or timeout_error

    def _get_or_start_attempt(self, method: AccessMethod) -> _ConnectAttempt:
        """Return the running attempt or a recent one, or else start a new attempt."""
        attempt = self._attempts.get(method)
        retry_interval = SSH_RETRY_INTERVAL if method is AccessMethod.SSH else API_RETRY_INTERVAL
        if (
            attempt is not None
            and attempt.is_finished
            and self._runtime.monotonic() - attempt.finished_at > retry_interval
        ):
            attempt.pinger.close()
            if method is AccessMethod.SSH:
                self._is_retrying_ssh = attempt.error is not None
            attempt = None
        if attempt is None:
            attempt = self._attempts[method] = _ConnectAttempt(
                self._make_pinger(method), self._attempt_finished, self._runtime
            )
        return attempt

    def _switch_to(self, method: AccessMethod) -> Ping:
        """Switch to the connection of a successful attempt."""
        pinger = self._attempts.pop(method).pinger
        fallback_note = " instead of SSH" if method is AccessMethod.API else ""
        log.info(
            "connected to %s %s%s", self.host, method.via_phrase, fallback_note, extra={"about": self.host}
        )
        self._active_method, self.ssh_error = method, None
        if method is AccessMethod.SSH:
            self._ssh_has_worked, self._is_retrying_ssh = True, False
            self._drop_finished_attempts()

        return self._set_pinger(pinger)

    def _set_pinger(self, pinger: Ping) -> Ping:
        """Ping over this connection from now on, and close the previous one."""
        self._close_pinger()
        self._pinger = pinger
        return pinger

    def _close_pinger(self) -> None:
        old_pinger, self._pinger = self._pinger, None
        if old_pinger is not None:
            old_pinger.close()

    def _drop_finished_attempts(self) -> None:
        """Drop finished attempts, so that the next ping starts new ones."""
        for method in [method for method, attempt in self._attempts.items() if attempt.is_finished]:
            self._attempts.pop(method).pinger.close()

    def _make_pinger(self, method: AccessMethod) -> Ping:
        runner = self._ssh if method is AccessMethod.SSH else self._api
        assert runner is not None
        in_etcd_pod = method is AccessMethod.API and not self._etcd_pod_missing
        prefix = etcd_pod.build_exec_prefix(self._get_pod_name()) if in_etcd_pod else ()
        return Ping(runner, prefix, self._runtime.monotonic)


class _ConnectAttempt:
    """One attempt to reach a host by one access method. It sets ``finished_event`` when it is done."""

    def __init__(self, pinger: Ping, finished_event: Flag, runtime: Runtime) -> None:
        self.pinger, self._finished_event, self._runtime = pinger, finished_event, runtime
        self.error: EtcdTuiError | None = None
        self.is_finished = False
        self.finished_at = 0.0
        runtime.start_thread("connecting to a host", self._connect)

    @property
    def succeeded(self) -> bool:
        return self.is_finished and self.error is None

    def _connect(self) -> None:
        try:
            self.pinger.ping(CONNECT_TIMEOUT)
        except EtcdTuiError as exc:
            self.error = exc
        finally:
            self.finished_at, self.is_finished = self._runtime.monotonic(), True
            self._finished_event.set()
