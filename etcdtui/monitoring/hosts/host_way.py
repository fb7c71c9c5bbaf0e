"""The transport to one host. It uses SSH if possible and the Kubernetes API otherwise, and fails over between
them.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Protocol

from etcdtui.errors import (
    ConnectionRefused,
    Dropped,
    EtcdTuiError,
    HostKeyUnknown,
    NameUnknown,
    NotFound,
    TimedOut,
    Unanswered,
)
from etcdtui.model.cluster.reach import Reach
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.remote.ping import RESTART, Ping
from etcdtui.remote.runner import Completed, Runner, Stream

PREFER = 0.8  # after this, the API is tried too
AGAIN = 30.0  # seconds, while the API is in use
# Seconds, while neither works. Single API requests fail when etcd is unhealthy.
API_AGAIN = 2.0
OPEN = 90.0  # seconds to start and run a first command
CONNECT = 8.0  # seconds

log = logging.getLogger(__name__)


class Node(Runner, Protocol):
    """A runner for a host that is reached through the API, as in ``remote.kubernetes.node_runner``."""

    def allow(self) -> None: ...
    def withdraw(self) -> None: ...


class HostWay:
    """A Runner that uses SSH or the API. ``ssh`` or ``api`` is None if that method must not be used.

    Commands for the etcd pod (``oc exec``) always go through the API. Only one thread may call ``ping``.
    """

    def __init__(self, layout: Layout, pod: Callable[[], str], ssh: Runner | None, api: Node | None) -> None:
        """Set up the transport. ``get_pod_name`` returns the name of the etcd pod on the host."""
        first = ssh or api
        assert first is not None
        self.host = first.host
        self._in_use = Reach.API if ssh is None else Reach.SSH
        self._opened = False
        self._podless = False
        self._podless_until = 0.0  # monotonic
        self.layout, self._pod = layout, pod
        self._ssh, self._api = ssh, api
        self._news = threading.Event()
        self._tries: dict[Reach, _Attempt] = {}
        self._echo: Ping | None = None
        self._worked = False
        self._try_again = False
        self._renew = False
        # Set once it is known which access method commands should use.
        self.chosen = threading.Event()
        if ssh is None or api is None:
            self.chosen.set()

    @property
    def reach(self) -> Reach:
        return Reach.DEBUG_POD if self._opened and self._in_use is Reach.API else self._in_use

    @property
    def ssh(self) -> Runner | None:
        """The SSH runner, whichever access method is in use."""
        return self._ssh

    @property
    def awaits_ssh(self) -> bool:
        """Whether SSH may soon take over from the API, because its attempt has not failed so far."""
        tried = self._tries.get(Reach.SSH)
        return self._in_use is Reach.API and tried is not None and tried.error is None

    @property
    def asking(self) -> Layout:
        """The layout for commands that query etcd."""
        host = self._in_use is Reach.SSH or self._podless
        return self.layout if host else etcd_pod.inside(self._pod())

    @property
    def looking(self) -> Layout:
        """The layout for commands that read the host, or as much of it as is visible from the etcd pod."""
        return self.layout if self.reach.whole else self.asking

    def open(self) -> None:
        """Give commands access to the host itself, using a debug pod if SSH cannot reach it. Blocks."""
        if self._in_use is Reach.API and self._api is not None:
            self._api.allow()
            try:
                self._api.run(("true",), timeout=OPEN)
            except EtcdTuiError:
                with suppress(EtcdTuiError):
                    self._api.withdraw()
                raise
            self._opened = True

    def shut(self) -> None:
        """Delete the debug pod that ``open_host_access`` created. Raises the API's errors."""
        if self._api is not None and self._opened:
            self._opened = self._podless = False
            self._renew = True
            self._api.withdraw()

    @property
    def unknown_key(self) -> HostKeyUnknown | None:
        """An unknown key that SSH presented while the host is reached through the API."""
        tried = self._tries.get(Reach.SSH)
        return tried.error if tried is not None and isinstance(tried.error, HostKeyUnknown) else None

    def ping(self, timeout: float) -> float:
        """Time one round trip in seconds, and switch to the other access method if the active one fails.

        Raises the errors of ``Ping.ping``. If both methods fail, it raises the error that says more about the
        host.
        """
        if self._ssh is None or self._api is None:
            return self._beat(timeout)
        if self._try_again:
            self._try_again = False
            self._forget_tries()
        if self.reach is Reach.API and self._echo is not None and self._attempt(Reach.SSH).good:
            self._take(Reach.SSH)
        if self._echo is not None or self.reach is Reach.DEBUG_POD:
            try:
                return self._beat(timeout)
            except EtcdTuiError as error:
                log.info("lost %s %s: %s", self.host, self.reach.by, error, extra={"about": self.host})
                self._let_go()
                self._forget_tries()
        try:
            return self._take(self._first(timeout)).ping(timeout)
        finally:
            self.chosen.set()

    def _beat(self, timeout: float) -> float:
        if self._in_use is Reach.SSH:
            self._echo = self._echo or self._new_echo(Reach.SSH)
            return self._echo.ping(timeout)
        if self._podless and time.monotonic() > self._podless_until:
            self._podless, self._renew = False, True
        if self._renew:
            self._renew = False
            self._let_go()
        echo = self._echo or self._hold(self._new_echo(Reach.API))
        try:
            return echo.ping(timeout)
        except Dropped:
            # Rollouts and load balancers regularly end streams, so only a new stream shows whether the host
            # responds.
            pass
        except NotFound:
            if not self._opened:
                raise
        try:
            return echo.ping(max(timeout, RESTART))
        except NotFound:
            if not self._opened or self._podless:
                raise
        # The etcd pod is missing, perhaps because of a replacement, but the debug pod still works.
        self._podless, self._podless_until = True, time.monotonic() + AGAIN
        return self._hold(self._new_echo(Reach.API)).ping(max(timeout, RESTART))

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> Completed:
        return self._runner(argv).run(argv, timeout=timeout, stdin=stdin)

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        return self._runner(argv).stream(argv, timeout=timeout, bulk=bulk)

    def reconnect(self) -> None:
        self._try_again = True
        for runner in (self._ssh, self._api):
            if runner is not None:
                runner.reconnect()

    def hang_up(self) -> None:
        """Interrupt a ping in progress. Both connections stay open."""
        for echo in (self._echo, *(tried.echo for tried in tuple(self._tries.values()))):
            if echo is not None:
                echo.close()

    def close(self) -> None:
        self.chosen.set()
        for runner in (self._ssh, self._api):
            if runner is not None:
                runner.close()

    def _runner(self, argv: Sequence[str]) -> Runner:
        through_api = etcd_pod.is_exec(argv) or self._in_use is not Reach.SSH
        runner = (self._api if through_api else self._ssh) or self._ssh or self._api
        assert runner is not None
        return runner

    def _first(self, timeout: float) -> Reach:
        """Return the first access method that works. The API is tried if SSH fails or is slow.

        If neither works, raise one of their errors.
        """
        began = time.monotonic()
        ssh, api = self._attempt(Reach.SSH), None
        while True:
            self._news.clear()
            waited = time.monotonic() - began
            if ssh.good:
                return Reach.SSH
            if api is None and (ssh.over or waited >= PREFER):
                api = self._attempt(Reach.API)
            if api is not None and api.good:
                return Reach.API
            if waited >= timeout or (api is not None and ssh.error and api.error):
                raise self._choose_error(ssh.error, api.error if api else None).with_traceback(None)
            self._news.wait(min(timeout, PREFER if api is None else timeout) - waited)

    def _choose_error(self, ssh: EtcdTuiError | None, api: EtcdTuiError | None) -> EtcdTuiError:
        """Return the error that says more about the host. None means that an attempt is still running."""
        # An API server that is down says nothing about the host, and neither does SSH if it has never worked.
        down = isinstance(api, ConnectionRefused | NameUnknown | TimedOut) and not isinstance(api, Unanswered)
        by_ssh = self._worked or down or not (ssh or api)
        self._in_use = Reach.SSH if by_ssh else Reach.API
        if not by_ssh and ssh is not None and (api is None or isinstance(api, Unanswered)):
            # Without quorum the API hangs indefinitely, so SSH is what needs to be repaired.
            return Unanswered(f"The API timed out starting a command on {self.host}. {ssh.message}", ssh.hint)
        silence = TimedOut(f"{self.host} is not responding over SSH or through the API.")
        return (ssh if by_ssh else api) or silence

    def _attempt(self, reach: Reach) -> _Attempt:
        """Return the running attempt or a recent one, or else start a new attempt."""
        tried = self._tries.get(reach)
        again = AGAIN if reach is Reach.SSH else API_AGAIN
        if tried is not None and tried.over and time.monotonic() - tried.ended > again:
            tried.echo.close()
            tried = None
        if tried is None:
            tried = self._tries[reach] = _Attempt(self._new_echo(reach), self._news)
        return tried

    def _take(self, reach: Reach) -> Ping:
        """Switch to the connection of a successful attempt."""
        taken = self._tries.pop(reach).echo
        instead = " instead of SSH" if reach is Reach.API else ""
        log.info("connected to %s %s%s", self.host, reach.by, instead, extra={"about": self.host})
        self._in_use = reach
        if reach is Reach.SSH:
            self._worked = True
            self._forget_tries()

        return self._hold(taken)

    def _hold(self, echo: Ping) -> Ping:
        """Ping over this connection from now on, and close the previous one."""
        self._let_go()
        self._echo = echo
        return echo

    def _let_go(self) -> None:
        old, self._echo = self._echo, None
        if old is not None:
            old.close()

    def _forget_tries(self) -> None:
        """Drop finished attempts, so that the next ping starts new ones."""
        for reach in [reach for reach, tried in self._tries.items() if tried.over]:
            self._tries.pop(reach).echo.close()

    def _new_echo(self, reach: Reach) -> Ping:
        runner = self._ssh if reach is Reach.SSH else self._api
        assert runner is not None
        pod = reach is Reach.API and not self._podless
        return Ping(runner, etcd_pod.exec_words(self._pod()) if pod else ())


class _Attempt:
    """One attempt to reach a host by one access method. It sets ``finished_event`` when it is done."""

    def __init__(self, echo: Ping, news: threading.Event) -> None:
        self.echo, self._news = echo, news
        self.error: EtcdTuiError | None = None
        self.over = False
        self.ended = 0.0
        threading.Thread(target=self._try, name="way to a host", daemon=True).start()

    @property
    def good(self) -> bool:
        return self.over and self.error is None

    def _try(self) -> None:
        try:
            self.echo.ping(CONNECT)
        except EtcdTuiError as exc:
            self.error = exc
        finally:
            self.ended, self.over = time.monotonic(), True
            self._news.set()
