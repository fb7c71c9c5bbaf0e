"""Watches etcd for changes since a revision, through the JSON gateway of one member."""

import base64
import json
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from etcdtui.lab import paths
from etcdtui.lab.members import connect_to_etcd, encode_base64, make_ssl_context
from etcdtui.lab.paths import LabNode

_CONNECT_TIMEOUT = 2.0  # seconds


@dataclass(frozen=True, slots=True)
class KeyChange:
    """A changed key; ``value`` is None for a deletion."""

    key: bytes
    value: bytes | None
    revision: int


@dataclass(frozen=True, slots=True)
class WatchEvents:
    """A watch response.

    ``cancel_reason`` says why etcd ended the watch, for example because the revision has been compacted.
    """

    changes: tuple[KeyChange, ...]
    cancel_reason: str = ""


def parse_events(line: bytes) -> WatchEvents:
    """Parse a line from the gateway. Raises OSError if it is invalid."""
    try:
        document = json.loads(line)
        if "error" in document:
            raise OSError(str(document["error"]))
        result = document["result"]
        changes = tuple(_parse_change(event) for event in result.get("events", []))
    except (ValueError, KeyError, TypeError) as exc:
        raise OSError(f"cannot parse etcd's watch response: {exc!r}") from exc
    if not result.get("canceled"):
        return WatchEvents(changes)
    compacted = result.get("compact_revision", "0")
    return WatchEvents(changes, result.get("cancel_reason") or f"compacted at revision {compacted}")


def _parse_change(event: dict[str, Any]) -> KeyChange:
    kv = event["kv"]
    deleted = event.get("type") == "DELETE"  # PUT is the default and omitted
    value = None if deleted else base64.b64decode(kv.get("value", ""))
    return KeyChange(base64.b64decode(kv["key"]), value, int(kv["mod_revision"]))


def watch_range(
    node: LabNode, key: bytes, range_end: bytes, start_revision: int, idle_seconds: float
) -> Iterator[WatchEvents | None]:
    """Yield the changes to keys in [``key``, ``range_end``), starting at ``start_revision``.

    If that revision is in the future, wait for it. Yield None whenever ``idle_seconds`` pass without a
    change. Raises OSError when the connection ends.
    """
    create_request = {
        "key": encode_base64(key),
        "range_end": encode_base64(range_end),
        "start_revision": str(start_revision),
    }
    body = json.dumps({"create_request": create_request}).encode()
    # HTTP/1.0 has no chunked encoding, so the body is plain lines until the connection closes.
    head = f"POST /v3/watch HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    tcp_socket = connect_to_etcd(node, _CONNECT_TIMEOUT)
    with (
        tcp_socket,
        make_ssl_context(node).wrap_socket(tcp_socket, server_hostname=paths.LOOPBACK) as connection,
    ):
        connection.sendall(head.encode() + body)
        connection.settimeout(idle_seconds)
        lines = _read_lines(connection)
        status_line = next((line for line in lines if line is not None), b"")
        status_fields = status_line.split()  # as in "HTTP/1.0 200 OK"
        if len(status_fields) < 2 or status_fields[1] != b"200":
            raise OSError(f"etcd on {node.name} refused the watch: {status_line.decode(errors='replace')}")
        for line in lines:
            if line == b"":
                break  # end of the header
        for line in lines:
            if line is None:
                yield None
            elif line:
                yield parse_events(line)


def _read_lines(connection: socket.socket) -> Iterator[bytes | None]:
    """Yield each line that arrives, and None whenever a read times out. Raises OSError at the end."""
    partial_line = b""
    while True:
        try:
            data = connection.recv(65536)
        except TimeoutError:
            yield None
            continue
        if not data:
            raise OSError("etcd closed the watch connection")
        *lines, partial_line = (partial_line + data).split(b"\n")
        yield from (line.rstrip(b"\r") for line in lines)
