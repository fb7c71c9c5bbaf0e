"""etcd's watch through the JSON gateway of one member: changes since a revision."""

from __future__ import annotations

import base64
import json
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from etcdtui.lab import paths as places
from etcdtui.lab.members import access, connect, encode
from etcdtui.lab.paths import Node

_DEADLINE = 2.0  # seconds to connect


@dataclass(frozen=True, slots=True)
class Change:
    """A changed key; ``value`` is None for a deletion."""

    key: bytes
    value: bytes | None
    revision: int


@dataclass(frozen=True, slots=True)
class WatchEvents:
    """A watch response. ``cancelled``: why etcd ended the watch, for example
    because the revision is compacted."""

    changes: tuple[Change, ...]
    cancelled: str = ""


def parse_events(line: bytes) -> WatchEvents:
    """Parse a line from the gateway. Raises OSError if it is invalid."""
    try:
        document = json.loads(line)
        if "error" in document:
            raise OSError(str(document["error"]))
        result = document["result"]
        changes = tuple(_change(event) for event in result.get("events", []))
    except (ValueError, KeyError, TypeError) as exc:
        raise OSError(f"etcd's watch said what is not understood: {exc!r}") from exc
    if not result.get("canceled"):
        return WatchEvents(changes)
    compacted = result.get("compact_revision", "0")
    return WatchEvents(changes, result.get("cancel_reason") or f"compacted at revision {compacted}")


def _change(event: dict[str, Any]) -> Change:
    kv = event["kv"]
    deleted = event.get("type") == "DELETE"  # PUT is the default and omitted
    value = None if deleted else base64.b64decode(kv.get("value", ""))
    return Change(base64.b64decode(kv["key"]), value, int(kv["mod_revision"]))


def watch(node: Node, key: bytes, end: bytes, start: int, silence: float) -> Iterator[WatchEvents | None]:
    """Changes of keys in [``key``, ``end``) from revision ``start`` on; a future revision is waited for.

    Returns None after each ``silence`` seconds without a change. Raises OSError when the connection ends.
    """
    wanted = {"key": encode(key), "range_end": encode(end), "start_revision": str(start)}
    body = json.dumps({"create_request": wanted}).encode()
    # HTTP/1.0 has no chunked encoding: the body is lines until the end.
    head = f"POST /v3/watch HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    plain = connect(node, _DEADLINE)
    with plain, access(node).wrap_socket(plain, server_hostname=places.LOOPBACK) as connection:
        connection.sendall(head.encode() + body)
        connection.settimeout(silence)
        lines = _lines(connection)
        status = next((line for line in lines if line is not None), b"")
        if status.split()[1:2] != [b"200"]:
            raise OSError(f"etcd of {node.name} gives no watch: {status.decode(errors='replace')}")
        for line in lines:
            if line == b"":
                break  # end of the header
        for line in lines:
            if line is None:
                yield None
            elif line:
                yield parse_events(line)


def _lines(connection: socket.socket) -> Iterator[bytes | None]:
    rest = b""
    while True:
        try:
            data = connection.recv(65536)
        except TimeoutError:
            yield None
            continue
        if not data:
            raise OSError("etcd ended the connection of the watch")
        *lines, rest = (rest + data).split(b"\n")
        yield from (line.rstrip(b"\r") for line in lines)
