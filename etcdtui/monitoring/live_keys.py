"""Listing of the running cluster's keys, in pages at one revision, from one member's own data.

It has its own connection, so that no watcher waits for it, and falls back to etcdctl. Only one page is in
memory.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from etcdtui.errors import Cancelled, CommandFailed, TimedOut, Unreachable
from etcdtui.etcd import key_pages as listing
from etcdtui.etcd.http1 import NoGateway
from etcdtui.etcd.key_pages import LiveKey, Page
from etcdtui.etcd.stderr_causes import explain
from etcdtui.model.cluster.view import ClusterView, Transport
from etcdtui.monitoring.gateway_connection import client_port, open_pipe
from etcdtui.monitoring.hosts.query_host import QueryHost
from etcdtui.remote.etcd_pipe import GatewayPipe

PAGE = 500  # keys, as in a list of oc: up to 3.6 etcd loads their values too, although none is sent
PATIENCE = 15.0  # seconds for one page through the pipe; a busy disk may need them
ETCDCTL = 30.0  # seconds for one page by etcdctl
TRIES = 3  # connections opened for one page before giving up


class LiveKeys:
    """Iterate once. ``total`` and ``revision`` are set with the first page.

    ``port`` is that of the HTTP gateway; None means etcdctl.
    """

    def __init__(
        self,
        query_host: QueryHost,
        url: str,
        port: int | None,
        cancelled: Callable[[], bool],
        page: int = PAGE,
    ) -> None:
        self.url = url
        self.revision = 0
        self.total = 0
        self.read = 0
        self._query_host, self._cancelled, self._page = query_host, cancelled, page
        self._port = port if query_host.access.can_pipe else None
        self._pipe: GatewayPipe | None = None

    def __iter__(self) -> Iterator[LiveKey]:
        """Raises Compacted, Cancelled, and the errors of the connection to etcd."""
        last = b""
        try:
            while True:
                page = self._next(last)
                if not self.revision:
                    self.revision, self.total = page.revision, page.count
                # etcdctl repeats the last key of the previous page.
                keys = page.keys[1:] if last and page.keys[:1] and page.keys[0].key == last else page.keys
                self.read += len(keys)
                yield from keys
                if not page.more or not keys:
                    return
                last = keys[-1].key
        finally:
            self.close()

    def close(self) -> None:
        """Close the connection; called from another thread it ends a wait for a page."""
        pipe, self._pipe = self._pipe, None
        if pipe is not None:
            pipe.close()

    def _next(self, last: bytes) -> Page:
        for attempt in range(1, TRIES + 1):
            if self._cancelled():
                raise Cancelled("The list of the keys was stopped.")
            try:
                return self._by_etcdctl(last) if self._port is None else self._by_pipe(last, self._port)
            except NoGateway:
                self.close()
                self._port = None
            except Unreachable as error:
                self.close()
                if self._cancelled():
                    raise
                if self._port not in (None, client_port(self.url)):
                    self._port = None  # a port for HTTP alone says nothing about etcd
                elif attempt == TRIES or isinstance(error, TimedOut):
                    raise
        return self._by_etcdctl(last)

    def _by_pipe(self, last: bytes, port: int) -> Page:
        if self._pipe is None or not self._pipe.usable:
            self.close()
            self._pipe = open_pipe(self._query_host, self.url, port)
        request = listing.page_request(
            listing.after(last) if last else listing.FIRST, self._page, self.revision
        )
        (answer,) = self._pipe.ask([request], PATIENCE)
        return listing.parse_page(answer.response, self.revision)

    def _by_etcdctl(self, last: bytes) -> Page:
        query_host = self._query_host
        access = query_host.access.client(query_host.sudo).lasting
        argv = listing.page_argv(access, self.url, last, self._page + 1, self.revision)
        done = query_host.runner.run(argv, timeout=ETCDCTL)
        stderr = done.err()
        if not done.ok:
            listing.compacted(stderr, self.revision)
            cause = explain(stderr)
            why = cause.message if cause else done.reason
            raise CommandFailed(
                f"etcdctl on {query_host.host} cannot list the keys of {self.url}: {why}.",
                cause.hint if cause else "",
                argv=argv,
                status=done.status,
                said=stderr[-2000:],
            )
        return listing.parse_printed(done.out())


def live_keys(query_host: QueryHost, view: ClusterView, cancelled: Callable[[], bool]) -> LiveKeys:
    """List the keys from the best member. Raises Unreachable when none answers."""
    endpoint = view.best_endpoint()
    if endpoint is None:
        raise Unreachable(
            f"No member of {view.name} answers now, so that its keys cannot be listed.",
            "See the members; a comparison of two backups needs none.",
        )
    port = None if endpoint.way is Transport.ETCDCTL else endpoint.port or client_port(endpoint.url)
    return LiveKeys(query_host, endpoint.url, port, cancelled)
