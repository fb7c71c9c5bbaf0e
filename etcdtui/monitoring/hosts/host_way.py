"""Transport to one host: SSH where it answers, else the Kubernetes API; switches when one fails."""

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

PREFER = 0.8  # seconds that SSH has before the API is tried as well
AGAIN = 30.0  # seconds between retries of SSH while the API is in use
API_AGAIN = 2.0  # the same for the API while neither works: single requests fail when etcd is unhealthy
OPEN = 90.0  # seconds for a debug pod to start and run a first command
CONNECT = 8.0  # seconds for a new connection to be made

log = logging.getLogger(__name__)


class Node(Runner, Protocol):
    """A host reached through the API, as in ``remote.kubernetes.node_runner``."""

    def allow(self) -> None: ...
    def withdraw(self) -> None: ...


class HostWay:
    """A Runner over both transports. ``ssh`` or ``api`` is None where that one is not to be used.

    Commands for etcd's pod (``oc exec``) always go through the API. Only one thread may call ``ping``.
    """

    def __init__(self, layout: Layout, pod: Callable[[], str], ssh: Runner | None, api: Node | None) -> None:
        """``pod`` gives the name of etcd's pod on the host."""
        first = ssh or api
        assert first is not None
        self.host = first.host
        self._in_use = Reach.API if ssh is None else Reach.SSH
        self._opened = False
        self._podless = False  # etcd's own pod is missing
        self._podless_until = 0.0  # monotonic time of the next look for it
        self.layout, self._pod = layout, pod
        self._ssh, self._api = ssh, api
        self._news = threading.Event()  # set when an attempt ends
        self._tries: dict[Reach, _Attempt] = {}
        self._echo: Ping | None = None
        self._worked = False  # SSH has worked in this run
        self._try_again = False  # a reconnection was requested
        self._renew = False  # the next ping needs a new connection
        self.chosen = threading.Event()  # set once it is known which transport commands should take
        if ssh is None or api is None:
            self.chosen.set()

    @property
    def reach(self) -> Reach:
        return Reach.DEBUG_POD if self._opened and self._in_use is Reach.API else self._in_use

    @property
    def ssh(self) -> Runner | None:
        """SSH alone, whichever transport is in use."""
        return self._ssh

    @property
    def awaits_ssh(self) -> bool:
        """Whether SSH may take over from the API soon: its attempt has not failed so far."""
        tried = self._tries.get(Reach.SSH)
        return self._in_use is Reach.API and tried is not None and tried.error is None

    @property
    def asking(self) -> Layout:
        """The layout for commands that query etcd."""
        host = self._in_use is Reach.SSH or self._podless
        return self.layout if host else etcd_pod.inside(self._pod())

    @property
    def looking(self) -> Layout:
        """The layout for commands that read the host, or as much of it as the pod shows."""
        return self.layout if self.reach.whole else self.asking

    def open(self) -> None:
        """Give commands access to the host itself, by a debug pod where SSH does not reach it. Blocks."""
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
        """Delete the debug pod that ``open`` created. Raises as the API does."""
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
        """Time one round trip, in seconds; switches the transport when the one in use fails.

        Raises as ``Ping.ping``; where both fail, the error that says more about the host.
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
                log.info("%s is lost %s: %s", self.host, self.reach.by, error, extra={"about": self.host})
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
            # rollouts and load balancers end streams regularly: only a new one shows whether the host answers
            pass
        except NotFound:
            if not self._opened:
                raise
        try:
            return echo.ping(max(timeout, RESTART))
        except NotFound:
            if not self._opened or self._podless:
                raise
        # etcd's pod is missing, perhaps during a replacement: the debug pod still works.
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
        """End a ping under way; both connections stay open."""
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
        """The first transport that answers; the API is tried when SSH is slow. Raises one of their errors."""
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
        """The error that says more about the host; None stands for silence so far."""
        # An API server that is down says nothing about it, and neither does SSH where that never worked.
        down = isinstance(api, ConnectionRefused | NameUnknown | TimedOut) and not isinstance(api, Unanswered)
        by_ssh = self._worked or down or not (ssh or api)
        self._in_use = Reach.SSH if by_ssh else Reach.API
        if not by_ssh and ssh is not None and (api is None or isinstance(api, Unanswered)):
            # Without a quorum the API hangs for good, and SSH is what has to be repaired.
            return Unanswered(f"The API starts no command on {self.host} in time. {ssh.message}", ssh.hint)
        silence = TimedOut(f"{self.host} answers neither over SSH nor through the API.")
        return (ssh if by_ssh else api) or silence

    def _attempt(self, reach: Reach) -> _Attempt:
        """The attempt under way, or the last one if it is recent enough."""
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
        log.info("%s is reached %s%s", self.host, reach.by, instead, extra={"about": self.host})
        self._in_use, self._worked = reach, self._worked or reach is Reach.SSH
        if reach is Reach.SSH:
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
    """One attempt to reach a host over one transport. Sets ``news`` when it ends."""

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
