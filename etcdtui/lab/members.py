"""Queries the members through the JSON gateway with mutual TLS."""

from __future__ import annotations

import base64
import contextlib
import http.client
import json
import socket
import ssl
import threading
import time
from dataclasses import dataclass
from typing import Any

from etcdtui.lab.paths import Node

INTERVAL = 0.5
DEADLINE = 2.0
_IMPATIENT = 0.1  # until the first response
_FRESH = 3.5  # seconds after which a response is outdated


def encode(data: bytes) -> str:
    """Keys and values are base64 in the gateway's JSON."""
    return base64.b64encode(data).decode()


def access(node: Node) -> ssl.SSLContext:
    """TLS context with the host's client certificate and CA. Raises OSError."""
    context = ssl.create_default_context(cafile=str(node.ca))
    context.load_cert_chain(*map(str, node.certificate("peer")))
    return context


def connect(node: Node, timeout: float) -> socket.socket:
    """Connect to the HTTP port of a host's etcd. Raises OSError.

    If its etcd is too old for the configured separate port, that is the client port.
    """
    try:
        connection = socket.create_connection((node.address, node.http), timeout)
    except ConnectionRefusedError:
        connection = socket.create_connection((node.address, node.client), timeout)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


class Gateway:
    """A persistent connection to one member."""

    def __init__(self, node: Node, timeout: float) -> None:
        self._node = node
        self._timeout = timeout
        self._connection: http.client.HTTPSConnection | None = None

    def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Send a request. Raises OSError for all errors."""
        try:
            if self._connection is None:
                context, plain = access(self._node), connect(self._node, self._timeout)
                self._connection = http.client.HTTPSConnection(self._node.address, self._node.client)
                self._connection.sock = context.wrap_socket(plain, server_hostname=self._node.address)
            self._connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            answer = self._connection.getresponse()
            document = json.loads(answer.read())
        except (OSError, http.client.HTTPException, ValueError) as exc:
            self.close()
            raise exc if isinstance(exc, OSError) else OSError(str(exc)) from exc
        if answer.status != 200:
            told = document.get("error") or document.get("message")  # newer releases: the latter alone
            raise OSError(str(told or f"HTTP {answer.status}"))
        return dict(document)

    def close(self) -> None:
        """Close the connection."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None


@dataclass(frozen=True, slots=True)
class Member:
    """An entry of the member list. A member that never started has no name."""

    id: str  # hexadecimal, as in etcdctl
    name: str
    peer_url: str
    learner: bool


@dataclass(frozen=True, slots=True)
class Seen:
    """Last response of a member. ``at``: time of its last successful linearizable read, 0 if none."""

    at: float = 0.0
    error: str = "it was not asked yet"
    members: tuple[Member, ...] = ()


class Monitor:
    """Queries all members continuously; other parts of the lab read its results."""

    def __init__(self) -> None:
        self._seen: dict[str, Seen] = {}
        self._nodes: dict[str, Node] = {}
        self._changed = threading.Condition()
        self._stopping = threading.Event()

    def watch(self, node: Node) -> None:
        """Query the member on this host, instead of an earlier one with its name."""
        with self._changed:
            if self._nodes.get(node.name) == node:
                return
            self._nodes[node.name] = node
            self._seen[node.name] = Seen()
        name = f"monitor-{node.name}"
        threading.Thread(target=self._ask, args=(node,), name=name, daemon=True).start()

    def forget(self, name: str) -> None:
        """Stop querying this name."""
        with self._changed:
            self._nodes.pop(name, None)
            self._seen.pop(name, None)

    def close(self) -> None:
        """Stop all queries."""
        self._stopping.set()

    def seen(self, name: str) -> Seen:
        """Last response of the member on that host."""
        return self._seen.get(name, Seen())

    def healthy(self, name: str) -> bool:
        """Whether the member serves linearizable reads now."""
        seen = self.seen(name)
        return not seen.error and time.monotonic() - seen.at < _FRESH

    def well(self, member: Member) -> bool:
        """Whether this member is healthy, rather than another one with its name."""
        node = self._nodes.get(member.name)
        return node is not None and node.peer_url == member.peer_url and self.healthy(member.name)

    def wait_for_quorum(self, patience: float, freshness: float = 1.2) -> bool:
        """Whether any member serves linearizable reads now or within ``patience`` seconds."""
        deadline = time.monotonic() + patience
        with self._changed:
            while True:
                now = time.monotonic()
                fresh = (seen for seen in self._seen.values() if now - seen.at < freshness)
                if any(not seen.error for seen in fresh):
                    return True
                if now >= deadline or self._stopping.is_set():
                    return False
                self._changed.wait(deadline - now)

    def post(self, name: str, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Send another request to the member on that host. Raises OSError with its message."""
        node = self._nodes.get(name)
        if node is None:
            raise OSError(f"nobody is called {name}")
        gateway = Gateway(node, 5.0)
        try:
            return gateway.post(path, body)
        finally:
            gateway.close()

    def members(self) -> tuple[Member, ...]:
        """The member list from a member with a quorum; empty without one."""
        told = [self.seen(name) for name in list(self._seen) if self.healthy(name)]
        return max(told, key=lambda seen: seen.at).members if told else ()

    def _ask(self, node: Node) -> None:
        gateway = Gateway(node, DEADLINE)
        while not self._stopping.is_set() and self._nodes.get(node.name) is node:
            try:
                gateway.post("/v3/kv/range", {"key": "aGVhbHRo"})
                answer = gateway.post("/v3/cluster/member/list", {})
                seen = Seen(time.monotonic(), "", tuple(_member(m) for m in answer.get("members", [])))
            except OSError as exc:
                seen = Seen(self.seen(node.name).at, str(exc) or type(exc).__name__)
            with self._changed:
                if self._nodes.get(node.name) is node:
                    self._seen[node.name] = seen
                self._changed.notify_all()
            self._stopping.wait(INTERVAL if seen.at else _IMPATIENT)
        with contextlib.suppress(OSError):
            gateway.close()


class Readiness:
    """The readiness probe of etcd's containers. An answer of the container before does not count."""

    def __init__(self, monitor: Monitor) -> None:
        self._monitor = monitor
        self._containers: dict[str, tuple[str, float]] = {}  # by node: the ID, and when it was first seen

    def is_ready(self, name: str, container_id: str) -> bool:
        if self._containers.get(name, ("", 0.0))[0] != container_id:
            self._containers[name] = (container_id, time.monotonic())
        return self._monitor.healthy(name) and self._monitor.seen(name).at > self._containers[name][1]


def _member(document: dict[str, Any]) -> Member:
    peers = document.get("peerURLs") or [""]
    return Member(
        id=format(int(document.get("ID", "0")), "x"),
        name=document.get("name", ""),
        peer_url=peers[0],
        learner=bool(document.get("isLearner")),
    )
