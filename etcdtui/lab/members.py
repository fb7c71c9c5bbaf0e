"""Queries the etcd members through the JSON gateway, with mutual TLS."""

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

from etcdtui.lab.paths import LabNode

POLL_INTERVAL = 0.5
POLL_TIMEOUT = 2.0
_STARTUP_POLL_INTERVAL = 0.1  # until the first response
_MAX_RESPONSE_AGE_SECONDS = 3.5
_REQUEST_TIMEOUT = 5.0  # seconds for a one-off request
_MAX_IDLE_SECONDS = 1.0  # shorter than a restart of etcd, which would leave a dead connection


def encode_base64(data: bytes) -> str:
    """Encode a key or value as base64, as the gateway's JSON requires."""
    return base64.b64encode(data).decode()


def make_ssl_context(node: LabNode) -> ssl.SSLContext:
    """Return a TLS context with the host's client certificate and CA. Raises OSError."""
    context = ssl.create_default_context(cafile=str(node.ca_file))
    context.load_cert_chain(*map(str, node.get_certificate_paths("peer")))
    return context


def connect_to_etcd(node: LabNode, timeout: float) -> socket.socket:
    """Connect to the HTTP port of a host's etcd. Raises OSError.

    Fall back to the client port, which an etcd uses if it is too old for the configured separate port.
    """
    try:
        connection = socket.create_connection((node.address, node.http_port), timeout)
    except ConnectionRefusedError:
        connection = socket.create_connection((node.address, node.client_port), timeout)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


class MemberGateway:
    """A persistent connection to one member."""

    def __init__(self, node: LabNode, timeout: float) -> None:
        self._node = node
        self._timeout = timeout
        self._connection: http.client.HTTPSConnection | None = None

    def post(self, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Send a request and return the response. Every error is raised as OSError."""
        try:
            if self._connection is None:
                ssl_context = make_ssl_context(self._node)
                tcp_socket = connect_to_etcd(self._node, self._timeout)
                self._connection = http.client.HTTPSConnection(self._node.address, self._node.client_port)
                self._connection.sock = ssl_context.wrap_socket(
                    tcp_socket, server_hostname=self._node.address
                )
            self._connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            response = self._connection.getresponse()
            document = json.loads(response.read())
        except (OSError, http.client.HTTPException, ValueError) as exc:
            self.close()
            raise exc if isinstance(exc, OSError) else OSError(str(exc)) from exc
        if response.status != 200:
            # Newer etcd releases send only "message".
            error = document.get("error") or document.get("message")
            raise OSError(str(error or f"HTTP {response.status}"))
        return dict(document)

    def close(self) -> None:
        """Close the connection."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None


class GatewayPool:
    """Reuses connections during a burst of requests, because a TLS handshake costs more than a request."""

    def __init__(self) -> None:
        self._idle: dict[LabNode, tuple[MemberGateway, float]] = {}  # with the time of the last use
        self._lock = threading.Lock()

    def post(self, node: LabNode, path: str, body: dict[str, Any]) -> dict[str, Any]:
        """Send a request to the member on that host. Raises OSError with etcd's message."""
        with self._lock:
            gateway, used_at = self._idle.pop(node, (MemberGateway(node, _REQUEST_TIMEOUT), 0.0))
        if time.monotonic() - used_at > _MAX_IDLE_SECONDS:
            gateway.close()  # it reconnects
        try:
            return gateway.post(path, body)
        finally:
            with self._lock:
                if node in self._idle:
                    gateway.close()
                else:
                    self._idle[node] = gateway, time.monotonic()


@dataclass(frozen=True, slots=True)
class LabMember:
    """An entry of the member list. A member that never started has no name."""

    id: str  # hexadecimal, as in etcdctl
    name: str
    peer_url: str
    learner: bool


@dataclass(frozen=True, slots=True)
class MemberPollResult:
    """The result of the last poll of a member.

    ``at`` is the time of its last successful linearizable read, or 0 if there was none.
    """

    at: float = 0.0
    error: str = "not queried yet"
    members: tuple[LabMember, ...] = ()


class LabMemberMonitor:
    """Polls all members continuously. Other parts of the lab read its results."""

    def __init__(self) -> None:
        self._results: dict[str, MemberPollResult] = {}
        self._nodes: dict[str, LabNode] = {}
        self._changed = threading.Condition()
        self._stopping = threading.Event()

    def watch(self, node: LabNode) -> None:
        """Start polling the member on this host, in place of any earlier member with that name."""
        with self._changed:
            if self._nodes.get(node.name) == node:
                return
            self._nodes[node.name] = node
            self._results[node.name] = MemberPollResult()
        name = f"monitor-{node.name}"
        threading.Thread(target=self._poll_loop, args=(node,), name=name, daemon=True).start()

    def forget(self, name: str) -> None:
        """Stop polling the member with this name."""
        with self._changed:
            self._nodes.pop(name, None)
            self._results.pop(name, None)

    def close(self) -> None:
        """Stop polling all members."""
        self._stopping.set()

    def get_last_result(self, name: str) -> MemberPollResult:
        """Return the result of the last poll of the member on that host."""
        return self._results.get(name, MemberPollResult())

    def is_healthy(self, name: str) -> bool:
        """Return whether the member on that host is serving linearizable reads."""
        result = self.get_last_result(name)
        return not result.error and time.monotonic() - result.at < _MAX_RESPONSE_AGE_SECONDS

    def is_member_healthy(self, member: LabMember) -> bool:
        """Return whether this very member is healthy, and not just another one with the same name."""
        node = self._nodes.get(member.name)
        return node is not None and node.peer_url == member.peer_url and self.is_healthy(member.name)

    def wait_for_quorum(self, timeout: float, max_age_seconds: float = 1.2) -> bool:
        """Return whether any member serves linearizable reads, waiting up to ``timeout`` seconds.

        Only a read that succeeded within the last ``max_age_seconds`` counts.
        """
        deadline = time.monotonic() + timeout
        with self._changed:
            while True:
                now = time.monotonic()
                recent = (result for result in self._results.values() if now - result.at < max_age_seconds)
                if any(not result.error for result in recent):
                    return True
                if now >= deadline or self._stopping.is_set():
                    return False
                self._changed.wait(deadline - now)

    def post(
        self, name: str, path: str, body: dict[str, Any], timeout: float = _REQUEST_TIMEOUT
    ) -> dict[str, Any]:
        """Send a one-off request to the member on that host. Raises OSError with etcd's message."""
        node = self._nodes.get(name)
        if node is None:
            raise OSError(f"there is no member named {name}")
        gateway = MemberGateway(node, timeout)
        try:
            return gateway.post(path, body)
        finally:
            gateway.close()

    def list_members(self) -> tuple[LabMember, ...]:
        """Return the member list from a member that has quorum, or nothing if there is none."""
        results = [self.get_last_result(name) for name in list(self._results) if self.is_healthy(name)]
        if not results:
            return ()
        newest_result = max(results, key=lambda result: result.at)
        return newest_result.members

    def _poll_loop(self, node: LabNode) -> None:
        """Poll a member's health and member list for as long as the monitor watches that member."""
        gateway = MemberGateway(node, POLL_TIMEOUT)
        while not self._stopping.is_set() and self._nodes.get(node.name) is node:
            try:
                # A linearizable read succeeds only with quorum.
                gateway.post("/v3/kv/range", {"key": encode_base64(b"health")})
                response = gateway.post("/v3/cluster/member/list", {})
                members = tuple(_parse_member(entry) for entry in response.get("members", []))
                result = MemberPollResult(at=time.monotonic(), error="", members=members)
            except OSError as exc:
                last_success_at = self.get_last_result(node.name).at
                result = MemberPollResult(at=last_success_at, error=str(exc) or type(exc).__name__)
            with self._changed:
                if self._nodes.get(node.name) is node:
                    self._results[node.name] = result
                self._changed.notify_all()
            self._stopping.wait(POLL_INTERVAL if result.at else _STARTUP_POLL_INTERVAL)
        with contextlib.suppress(OSError):
            gateway.close()


class ReadinessProbe:
    """The readiness probe of etcd's containers. A response from the previous container does not count."""

    def __init__(self, monitor: LabMemberMonitor) -> None:
        self._monitor = monitor
        self._containers: dict[str, tuple[str, float]] = {}  # by node: the ID, and when it was first seen

    def is_ready(self, name: str, container_id: str) -> bool:
        """Return whether the member is healthy and has responded since this container was first seen."""
        known_id, first_seen_at = self._containers.get(name, ("", 0.0))
        if known_id != container_id:
            first_seen_at = time.monotonic()
            self._containers[name] = (container_id, first_seen_at)
        return self._monitor.is_healthy(name) and self._monitor.get_last_result(name).at > first_seen_at


def _parse_member(document: dict[str, Any]) -> LabMember:
    peers = document.get("peerURLs") or [""]
    return LabMember(
        id=format(int(document.get("ID", "0")), "x"),
        name=document.get("name", ""),
        peer_url=peers[0],
        learner=bool(document.get("isLearner")),
    )
