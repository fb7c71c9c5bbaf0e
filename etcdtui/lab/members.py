"""Queries the etcd members through the JSON gateway, with mutual TLS."""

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
_FRESH = 3.5


def encode(data: bytes) -> str:
    """Encode a key or value as base64, as the gateway's JSON requires."""
    return base64.b64encode(data).decode()


def access(node: Node) -> ssl.SSLContext:
    """Return a TLS context with the host's client certificate and CA. Raises OSError."""
    context = ssl.create_default_context(cafile=str(node.ca))
    context.load_cert_chain(*map(str, node.certificate("peer")))
    return context


def connect(node: Node, timeout: float) -> socket.socket:
    """Connect to the HTTP port of a host's etcd. Raises OSError.

    Fall back to the client port, which an etcd uses if it is too old for the configured separate port.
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
        """Send a request and return the response. Every error is raised as OSError."""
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
            # newer releases send only "message"
            told = document.get("error") or document.get("message")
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
    """The result of the last poll of a member.

    ``at`` is the time of its last successful linearizable read, or 0 if there was none.
    """

    at: float = 0.0
    error: str = "not queried yet"
    members: tuple[Member, ...] = ()


class Monitor:
    """Polls all members continuously. Other parts of the lab read its results."""

    def __init__(self) -> None:
        self._seen: dict[str, Seen] = {}
        self._nodes: dict[str, Node] = {}
        self._changed = threading.Condition()
        self._stopping = threading.Event()

    def watch(self, node: Node) -> None:
        """Start polling the member on this host, in place of any earlier member with that name."""
        with self._changed:
            if self._nodes.get(node.name) == node:
                return
            self._nodes[node.name] = node
            self._seen[node.name] = Seen()
        name = f"monitor-{node.name}"
        threading.Thread(target=self._ask, args=(node,), name=name, daemon=True).start()

    def forget(self, name: str) -> None:
        """Stop polling the member with this name."""
        with self._changed:
            self._nodes.pop(name, None)
            self._seen.pop(name, None)

    def close(self) -> None:
        """Stop polling all members."""
        self._stopping.set()

    def seen(self, name: str) -> Seen:
        """Return the result of the last poll of the member on that host."""
        return self._seen.get(name, Seen())

    def healthy(self, name: str) -> bool:
        """Return whether the member on that host is serving linearizable reads."""
        seen = self.seen(name)
        return not seen.error and time.monotonic() - seen.at < _FRESH

    def well(self, member: Member) -> bool:
        """Return whether this very member is healthy, and not just another one with the same name."""
        node = self._nodes.get(member.name)
        return node is not None and node.peer_url == member.peer_url and self.healthy(member.name)

    def wait_for_quorum(self, patience: float, freshness: float = 1.2) -> bool:
        """Return whether any member serves linearizable reads, waiting up to ``timeout`` seconds."""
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
        """Send a one-off request to the member on that host. Raises OSError with etcd's message."""
        node = self._nodes.get(name)
        if node is None:
            raise OSError(f"there is no member named {name}")
        gateway = Gateway(node, 5.0)
        try:
            return gateway.post(path, body)
        finally:
            gateway.close()

    def members(self) -> tuple[Member, ...]:
        """Return the member list from a member that has quorum, or nothing if there is none."""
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
    """The readiness probe of etcd's containers. A response from the previous container does not count."""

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
